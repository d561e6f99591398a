package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestUnlinkedOpenFile checks that an unlinked file survives keep-alives while it is open, and is
// deleted once it is closed.
func TestUnlinkedOpenFile(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	h := w.Create("f")
	if err := errors.Join(h.WriteAt(ctx, []byte("still here"), 0, false), h.Flush(ctx)); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Client.Unlink(ctx, testcluster.Root, fs.RootIno, "f", false); err != nil {
		t.Fatal(err)
	}
	if err := w.Meta.Sync(ctx); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if err := w.Client.KeepAlive(ctx); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Millisecond) // give garbage collection time to delete it by mistake
		if _, err := w.Meta.GetAttr(ctx, h.Ino()); err != nil {
			t.Fatalf("an open unlinked file: %v", err)
		}
		b := make([]byte, 20)
		if n, err := h.ReadAt(ctx, b, 0); err != nil || string(b[:n]) != "still here" {
			t.Fatalf("an open unlinked file: %q, %v", b[:n], err)
		}
	}
	if err := h.Release(ctx); err != nil {
		t.Fatal(err)
	}
	w.Eventually("it is deleted", func() error {
		if err := w.Client.KeepAlive(ctx); err != nil {
			return err
		}
		if _, err := w.Meta.GetAttr(ctx, h.Ino()); err == nil {
			return errors.New("it is still there")
		}
		return nil
	})
}

// TestManyUnlinkedOpenFiles has several goroutines hold fifty unlinked files each and close them
// one by one, so that they report orphans concurrently. No open file may be deleted.
func TestManyUnlinkedOpenFiles(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	var wg sync.WaitGroup
	for g := range 8 {
		wg.Go(func() {
			var open []*client.Handle
			for i := range 200 {
				name := fmt.Sprintf("%d-%d", g, i)
				h, _, err := w.Client.Create(ctx, testcluster.Root, fs.RootIno, name, 0o600, 0, client.Read|client.Write)
				if err == nil {
					err = h.WriteAt(ctx, []byte(name), 0, false)
				}
				if err == nil {
					err = h.Flush(ctx)
				}
				if err == nil {
					_, err = w.Client.Unlink(ctx, testcluster.Root, fs.RootIno, name, false)
				}
				if err != nil {
					t.Error(err)
					return
				}
				open = append(open, h)
				if len(open) < 50 {
					continue
				}
				h, open = open[0], open[1:]
				b := make([]byte, 20)
				want := fmt.Sprintf("%d-%d", g, i-49)
				if n, err := h.ReadAt(ctx, b, 0); err != nil || string(b[:n]) != want {
					t.Errorf("%s, open and unlinked: %q, %v", want, b[:n], err)
				}
				if err := h.Release(ctx); err != nil {
					t.Error(err)
				}
			}
			for _, h := range open {
				if err := h.Release(ctx); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	w.WaitReaped()
}

// TestCachedOrphansAreEvicted checks that a deleted file is not kept for a kernel that merely
// remembers it, but is while it is open.
func TestCachedOrphansAreEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testcluster.New(t)
		var evicted sync.Map
		w.Client = client.New(client.Options{
			Meta: w.Meta, Stripes: w.Stripes, Clock: w.Clock.Load,
			Holds: func(ino fs.Ino) bool { _, gone := evicted.Load(ino); return !gone },
			Evict: func(ino fs.Ino) { evicted.Store(ino, true) },
		})
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { w.Client.Run(ctx) })
		defer running.Wait()
		defer stop()
		files := map[string]*client.Handle{"first": w.Create("first"), "second": w.Create("second")}
		for name := range files {
			if _, err := w.Client.Unlink(ctx, testcluster.Root, fs.RootIno, name, false); err != nil {
				t.Fatal(err)
			}
		}
		for closed, h := range files {
			if err := h.Release(ctx); err != nil {
				t.Fatal(err)
			}
			delete(files, closed)
			time.Sleep(10 * time.Second)
			if _, err := w.Meta.GetAttr(ctx, h.Ino()); fs.KindOf(err) != fs.KindNotFound {
				t.Errorf("the closed file is not deleted: %v", err)
			}
			for _, open := range files {
				if _, err := w.Meta.GetAttr(ctx, open.Ino()); err != nil {
					t.Errorf("the open file: %v", err)
				}
			}
		}
	})
}

// lateResponse is a service whose response to a Tx arrives only after meanwhile has returned.
type lateResponse struct {
	fs.Meta
	meanwhile func()
}

func (m lateResponse) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	defer m.meanwhile()
	return m.Meta.Propose(ctx, tx, wait)
}

// TestUnnamedFileIsHeldFromItsCreation lets the leader ask about a file of O_TMPFILE, which begins
// as an orphan, before Create has returned.
func TestUnnamedFileIsHeldFromItsCreation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := testcluster.New(t), t.Context()
		keepAlive := func() {
			time.Sleep(time.Second)
			if err := w.Client.KeepAlive(ctx); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Second)
		}
		w.Client = client.New(client.Options{Meta: lateResponse{w.Meta, keepAlive}, Stripes: w.Stripes, Clock: w.Clock.Load})
		h, _, err := w.Client.Create(ctx, testcluster.Root, fs.RootIno, "", 0o600, 0, client.Write)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Meta.GetAttr(ctx, h.Ino()); err != nil {
			t.Errorf("the open file is gone: %v", err)
		}
	})
}
