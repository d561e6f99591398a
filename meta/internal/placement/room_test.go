package placement

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// countSpace makes the model's moves take and free space, and returns the total of moved bytes.
func (w *model) countSpace() (moved *uint64) {
	moved = new(uint64)
	w.onTakeOver = func(before, after *fs.PG) {
		bytes := w.data[before.ID] / uint64(before.Scheme.K)
		for i, id := range before.Members {
			w.used[id] -= bytes
			w.used[after.Members[i]] += bytes
			if w.used[after.Members[i]] > diskSize {
				w.fatalf("the move of %+v overfills a disk", before)
			}
		}
		*moved += bytes
	}
	return moved
}

// writeUpTo writes until no group takes more without filling a disk beyond limit, and no move is
// left. It returns the bytes of data.
func (w *model) writeUpTo(limit uint64) (written uint64) {
	const shard = diskSize / 512
	for refused := 0; refused < 10; refused++ {
		w.step(time.Second)
		for _, pg := range writable(w.m.PGs) {
			if slices.ContainsFunc(pg.Members, func(id fs.ServerID) bool { return w.used[id]+shard > limit }) {
				continue
			}
			for _, id := range pg.Members {
				w.used[id] += shard
			}
			w.data[pg.ID] += shard * uint64(pg.Scheme.K)
			written += shard * uint64(pg.Scheme.K)
			refused = 0
		}
	}
	w.converge()
	return written
}

// TestAddedDiskIsUsed adds one disk to a cluster that is full, or has room.
func TestAddedDiskIsUsed(t *testing.T) {
	for _, c := range []struct {
		disks    []int
		failures int
		host     string  // that gets the disk
		gain     float64 // the least data that fits afterwards, as a part of the disk
	}{
		{[]int{2}, 1, "box0", 0.45},
		{[]int{3}, 1, "box0", 0.6},
		{[]int{6}, 1, "box0", 0.5},
		{[]int{3}, 2, "box0", 0.3},
		{[]int{1, 1, 1}, 1, "box3", 0.6},
		{[]int{2, 2, 2}, 1, "box3", 0.45},
		{[]int{1, 1, 1, 1}, 2, "box4", 0.3},
		{[]int{1, 1}, 1, "box0", 0}, // each stripe needs the other node
		{[]int{2, 2, 2}, 1, "box0", 0},
	} {
		for _, filled := range []uint64{diskSize * 3 / 4, diskSize} {
			t.Run(fmt.Sprint(c, filled*100/diskSize), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newModel(t, testkit.Rand(t), false, c.disks...)
					w.protect(fs.Protection{Failures: c.failures})
					moved := w.countSpace()
					w.writeUpTo(filled)
					w.addDisk(c.host)
					w.converge()
					if filled < diskSize || c.gain == 0 {
						if *moved > 0 {
							t.Errorf("%d bytes have moved in vain", *moved)
						}
						return
					}
					if gain := float64(w.writeUpTo(diskSize)) / diskSize; gain < c.gain {
						t.Errorf("%.2f of a disk were written, want %.2f", gain, c.gain)
					}
					w.checkProtected()
				})
			})
		}
	}
}
