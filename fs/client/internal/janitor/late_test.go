package janitor_test

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestSuspendedJanitorMovesNothing lets days pass while a janitor stores a stripe, whose shards the
// other nodes then sweep.
func TestSuspendedJanitorMovesNothing(t *testing.T) {
	w := testcluster.New(t)
	inos := smallFiles(w, 20)
	for _, d := range w.Disks {
		d.SetFault(func(op chunks.Op, _ fs.ShardAddr) error {
			if op == chunks.OpPut {
				w.Clock.Add(int64(48 * time.Hour))
			}
			return nil
		})
	}
	j := client.NewJanitor(w.NewClient(), func() map[fs.ServerID]fs.ShardStore { return w.Servers })
	if _, err := j.Pack(t.Context(), inos, 0); fs.KindOf(err) != fs.KindTimeout {
		t.Errorf("packing: %v", err)
	}
	for _, d := range w.Disks {
		d.LoseAll()
	}
	for i, ino := range inos {
		checkSmall(w, i, ino, small(i))
	}
}
