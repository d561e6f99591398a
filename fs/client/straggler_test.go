package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestStuckServer checks that a server that never completes a write blocks no writer, and that its
// late reads of the buffers do not corrupt the files.
func TestStuckServer(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	release := make(chan struct{})
	w.Disks[2].SetFault(func(op chunks.Op, _ fs.ShardAddr) error {
		if op == chunks.OpPut {
			<-release
		}
		return nil
	})
	data := func(i int) []byte { return bytes.Repeat([]byte{byte('a' + i)}, 100_000+i) }
	const files = 5
	var inos []fs.Ino
	for i := range files {
		h := w.Create(fmt.Sprint("f", i))
		if err := h.WriteAt(ctx, data(i), 0, false); err != nil {
			t.Fatal(err)
		}
		if err := h.Flush(ctx); err != nil {
			t.Fatal(err)
		}
		if err := h.Release(ctx); err != nil {
			t.Fatal(err)
		}
		inos = append(inos, h.Ino())
	}
	close(release)
	w.Disks[2].SetFault(nil)
	for i := range files {
		if got, err := w.Client.ReadFile(ctx, inos[i], 1<<20); err != nil || !bytes.Equal(got, data(i)) {
			t.Errorf("file %d: %d bytes, %v", i, len(got), err)
		}
	}
}

// TestBusyServers makes each server a straggler now and then, as on an overloaded machine. None may
// be marked as failed, so that writes continue.
func TestBusyServers(t *testing.T) {
	w := testcluster.New(t)
	var puts atomic.Int64
	for i, m := range w.Disks {
		m.SetFault(func(op chunks.Op, _ fs.ShardAddr) error {
			if op == chunks.OpPut && puts.Add(1)/2%3 == int64(i)%3 {
				time.Sleep(700 * time.Millisecond)
			}
			return nil
		})
	}
	var wg sync.WaitGroup
	for i := range 24 {
		wg.Go(func() {
			h := w.Create(fmt.Sprint("f", i))
			if err := errors.Join(h.WriteAt(t.Context(), make([]byte, 1<<20), 0, false), h.Flush(t.Context()),
				h.Release(t.Context())); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
}

// TestFsyncWaitsForConcurrentFlush checks that fsync waits for data that another flush is already
// storing.
func TestFsyncWaitsForConcurrentFlush(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	h := w.Create("f")
	if err := h.WriteAt(ctx, bytes.Repeat([]byte("x"), 100_000), 0, false); err != nil {
		t.Fatal(err)
	}
	storing, release := make(chan struct{}, 100), make(chan struct{})
	for _, m := range w.Disks {
		m.SetFault(func(op chunks.Op, _ fs.ShardAddr) error {
			if op == chunks.OpPut {
				storing <- struct{}{}
				<-release
			}
			return nil
		})
	}
	other, synced := make(chan error, 1), make(chan error, 1)
	go func() { other <- w.Client.SyncAll(ctx) }()
	<-storing
	go func() { synced <- h.Fsync(ctx) }()
	select {
	case err := <-synced:
		t.Errorf("fsync returned %v while nothing was stored", err)
		synced <- err
	case <-time.After(100 * time.Millisecond): // fsync is still waiting
	}
	close(release)
	if err := errors.Join(<-other, <-synced, h.Release(ctx)); err != nil {
		t.Error(err)
	}
}
