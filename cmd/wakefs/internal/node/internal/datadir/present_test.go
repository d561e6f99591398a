package datadir

import (
	"errors"
	"testing"

	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// TestStraySegmentIsNoDisk checks that a disk does not return as its own mount point.
func TestStraySegmentIsNoDisk(t *testing.T) {
	mem, slot := disk.NewMem(), Slot{Path: "/stray"}
	defer disk.Simulate(slot.Path, mem)()
	store, err := segment.Open(mem, segment.Options{SegmentSize: 4 << 20, Preallocate: 256 << 10})
	if err != nil {
		t.Fatal(err)
	}
	uuid := store.UUID()
	err = store.Put(t.Context(), fs.ShardAddr{PG: 1, Stripe: 1}, fs.Owner{}, []byte("shard"))
	if err := errors.Join(err, store.Close(), slot.CheckPresent(uuid), mem.Remove("format.json")); err != nil {
		t.Fatal(err)
	}
	if slot.CheckPresent(uuid) == nil {
		t.Error("a folder with segments but no format.json counts as the disk")
	}
}
