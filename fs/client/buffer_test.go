package client_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/client/internal/testcluster"
)

// TestBoundedBuffers: many files are written at once through little memory, while others hold some that nobody writes any more. All
// arrive whole, and all memory is free again.
func TestBoundedBuffers(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	w.Stripes.LimitBuffers(client.MinBuffers)
	rest := make([]*client.Handle, 6)
	for i := range rest { // more than the bound, were they to stay
		rest[i] = w.Create(fmt.Sprint("rest", i))
		if err := rest[i].WriteAt(ctx, make([]byte, 3<<20), 0, false); err != nil {
			t.Fatal(err)
		}
	}
	const size, block = 9<<20 + 12345, 300_000
	pattern := func(g int) []byte {
		b := make([]byte, size)
		for i := range b {
			b[i] = byte(i * (g + 3) >> 7)
		}
		return b
	}
	var wg sync.WaitGroup
	for g := range 8 {
		wg.Go(func() {
			h, _, err := w.Client.Create(ctx, testcluster.Root, fs.RootIno, fmt.Sprint("f", g), 0o644, 0, client.Read|client.Write)
			data := pattern(g)
			for off := 0; off < size && err == nil; off += block {
				err = h.WriteAt(ctx, data[off:min(off+block, size)], int64(off), false)
			}
			if err == nil {
				err = h.Flush(ctx)
			}
			got := make([]byte, size)
			if err == nil {
				_, err = h.ReadAt(ctx, got, 0)
			}
			if err != nil || !bytes.Equal(got, data) {
				t.Errorf("file %d: not what was written, or %v", g, err)
			}
			if err := h.Release(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	for _, h := range rest {
		if err := h.Release(ctx); err != nil {
			t.Error(err)
		}
	}
	if free := w.Stripes.FreeBuffers(); free != client.MinBuffers {
		t.Errorf("%d bytes of %d are free in the end", free, client.MinBuffers)
	}
}

// TestWholeLargeFile: a file may have more bytes than there is memory for.
func TestWholeLargeFile(t *testing.T) {
	w := testcluster.New(t)
	w.Stripes.LimitBuffers(client.MinBuffers)
	content := make([]byte, 2*client.MinBuffers+1)
	content[len(content)-1] = 'x'
	if err := w.Client.WriteFile(t.Context(), testcluster.Root, "/f", content, 0o644); err != nil {
		t.Fatal(err)
	}
	if a, err := w.Client.Resolve(t.Context(), "/f", true); err != nil || a.Size != int64(len(content)) {
		t.Errorf("%d bytes, %v", a.Size, err)
	}
}

// TestBuffersOfBrokenDisks: with no disk to write to, a writer gets an error and does not wait for ever.
func TestBuffersOfBrokenDisks(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	w.Stripes.LimitBuffers(client.MinBuffers)
	for _, m := range w.Disks {
		m.Fail(fs.E("put", fs.KindUnavailable, "", nil))
	}
	h := w.Create("f")
	var err error
	for off := int64(0); off < 4*client.MinBuffers && err == nil; off += 1 << 20 {
		err = h.WriteAt(ctx, make([]byte, 1<<20), off, false)
	}
	if err == nil {
		t.Error("more was written than there is memory, and no disk")
	}
}

// TestFunctionsLeaveBuffersToMount: functions that hold many written files open, and then do
// nothing, do not keep the mount from writing.
func TestFunctionsLeaveBuffersToMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testcluster.New(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		w.Stripes.LimitBuffers(2 * client.MinBuffers)
		for run := range 3 {
			c := client.New(client.Options{Meta: w.Meta.Speculate(fs.SpeculateOptions{}), Stripes: w.Stripes, Clock: w.Clock.Load})
			for i := range 8 {
				h, _, err := c.Create(ctx, testcluster.Root, fs.RootIno, fmt.Sprint(run, "-", i), 0o644, 0, client.Write)
				if err == nil {
					err = h.WriteAt(ctx, make([]byte, 1<<20), 0, false)
				}
				if err != nil {
					t.Fatalf("function %d, file %d: %v", run, i, err)
				}
			}
		}
		if err := w.Client.WriteFile(ctx, testcluster.Root, "/f", make([]byte, 9<<20), 0o644); err != nil {
			t.Errorf("the mount's write: %v", err)
		}
	})
}

// TestManyOpenFilesDoNotWait: with more open files than full buffers fit, a write commits another
// file at once instead of waiting for memory that nobody is about to free.
func TestManyOpenFilesDoNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testcluster.New(t)
		w.Stripes.LimitBuffers(client.MinBuffers)
		began := time.Now()
		for i := range 16 {
			if err := w.Create(fmt.Sprint(i)).WriteAt(t.Context(), make([]byte, 1<<20), 0, false); err != nil {
				t.Fatal(err)
			}
		}
		if waited := time.Since(began); waited >= 100*time.Millisecond {
			t.Errorf("16 writes waited for %v", waited)
		}
	})
}
