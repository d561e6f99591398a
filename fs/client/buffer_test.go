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
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestBoundedBuffers writes many files concurrently under a small memory limit, while idle files
// hold buffers. All data must be intact, and all memory must be free at the end.
func TestBoundedBuffers(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	w.Stripes.LimitBuffers(client.MinBuffers)
	rest := make([]*client.Handle, 6)
	for i := range rest { // together they exceed the limit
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
			h, _, err := w.Client.Create(ctx, testcluster.Root, fs.RootIno, fmt.Sprint("f", g), 0o644, 0,
				client.Read|client.Write)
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
				t.Errorf("file %d: wrong content or error: %v", g, err)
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

// TestWholeLargeFile checks that WriteFile handles a file larger than the memory limit.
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

// TestBuffersOfBrokenDisks checks that a writer gets an error instead of waiting forever when all
// disks have failed.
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
		t.Error("writes beyond the memory limit succeeded without a working disk")
	}
}

// TestFunctionsLeaveBuffersToMount checks that idle functions with many dirty files cannot block
// the mount's writes.
func TestFunctionsLeaveBuffersToMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testcluster.New(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		w.Stripes.LimitBuffers(2 * client.MinBuffers)
		for run := range 3 {
			c := client.New(client.Options{
				Meta: w.Meta.Speculate(fs.SpeculateOptions{}), Stripes: w.Stripes, Clock: w.Clock.Load,
			})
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

// TestManyOpenFilesDoNotWait checks that a write that runs out of memory commits another open file
// immediately, instead of waiting for memory that nothing is about to free.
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

// TestManyOpenFilesOverlapUploads writes more files in turns than have room for a buffer. On disks
// that only have latency, that must not take one upload's time per write.
func TestManyOpenFilesOverlapUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files, rounds, size, latency = 64, 2, 64 << 10, 10 * time.Millisecond
		w := testcluster.New(t)
		ctx := t.Context()
		w.Stripes.LimitBuffers(client.MinBuffers)
		for _, m := range w.Disks {
			m.SetDelay(latency)
		}
		var open []*client.Handle
		for i := range files {
			open = append(open, w.Create(fmt.Sprint(i)))
		}
		chunk := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, size) }
		began := time.Now()
		for i := range files * rounds {
			if err := open[i%files].WriteAt(ctx, chunk(i), 0, true); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took > files*rounds*latency/4 {
			t.Errorf("%d writes took %v", files*rounds, took)
		}
		for i, h := range open {
			if err := h.Release(ctx); err != nil {
				t.Fatal(err)
			}
			got := make([]byte, rounds*size+1)
			n, err := w.Client.ReadCommitted(ctx, h.Ino(), got)
			if err != nil || !bytes.Equal(got[:n], append(chunk(i), chunk(i+files)...)) {
				t.Errorf("file %d: %d bytes, wrong content or error: %v", i, n, err)
			}
		}
		if free := w.Stripes.FreeBuffers(); free != client.MinBuffers {
			t.Errorf("%d bytes of %d are free in the end", free, client.MinBuffers)
		}
	})
}

// TestWriteBehindStuckUploadsEnds checks that a write that waits for its turn to upload returns
// when its context ends, and that its data is stored later.
func TestWriteBehindStuckUploadsEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stripes, outage = 9, 5 * time.Second
		w := testcluster.New(t)
		for _, m := range w.Disks {
			m.SetDelay(outage)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		h, began := w.Create("f"), time.Now()
		err := h.WriteAt(ctx, make([]byte, stripes*fs.MaxStripe), 0, false)
		if took := time.Since(began); err != nil || took != time.Second {
			t.Errorf("the write returned %v after %v", err, took)
		}
		for _, m := range w.Disks {
			m.SetDelay(0)
		}
		if err := h.Flush(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
