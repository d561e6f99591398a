package chunks_test

import (
	"bytes"
	"errors"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestDiskComesBack turns a chunk server's file system read-only, as after an I/O error. The server
// must fail, close without waiting for its index, and serve again once the disk is writable.
func TestDiskComesBack(t *testing.T) {
	faulty := disk.NewFaulty(disk.NewMem())
	var away atomic.Bool
	open := func() (chunks.Opened, error) {
		if away.Load() {
			return nil, errors.New("still away")
		}
		return chunks.Open(chunks.Options{ID: 7, Disk: faulty, ScrubRate: -1})
	}
	first, err := open()
	check(t, err)
	d := chunks.NewDisk(7, first, nil, open, time.Millisecond, slog.New(slog.DiscardHandler))
	check(t, d.Put(t.Context(), shard(1), fs.Owner{}, content(1, 5000)))

	away.Store(true)
	for _, op := range []disk.Op{disk.OpWrite, disk.OpOpen, disk.OpPreallocate, disk.OpSync} {
		faulty.Add(disk.Fault{Op: op, Err: syscall.EROFS})
	}
	if err := d.Put(t.Context(), shard(2), fs.Owner{}, content(2, 5000)); fs.KindOf(err) != fs.KindUnavailable {
		t.Fatalf("a put on a read-only disk: %v", err)
	}
	testkit.Until(t, "the server has failed", func() bool {
		st, err := d.Status(t.Context())
		return err == nil && st.Failed != "" &&
			errors.Is(d.Get(t.Context(), shard(1), 0, make([]byte, 1)), fs.KindUnavailable)
	})
	faulty.Heal()
	away.Store(false)
	testkit.Until(t, "the disk is reopened", func() bool {
		return d.Put(t.Context(), shard(2), fs.Owner{}, content(2, 5000)) == nil
	})
	got := make([]byte, 5000)
	if err := d.Get(t.Context(), shard(1), 0, got); err != nil || !bytes.Equal(got, content(1, 5000)) {
		t.Errorf("what was stored before: %v", err)
	}
	check(t, d.Close())
	if err := d.Get(t.Context(), shard(1), 0, got); fs.KindOf(err) != fs.KindUnavailable {
		t.Errorf("a closed disk: %v", err)
	}
}
