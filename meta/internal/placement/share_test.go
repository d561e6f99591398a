package placement

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// shareOf returns the part of all new shards that a server gets, as a multiple of an even share.
func (w *model) shareOf(id fs.ServerID) float64 {
	var own, all float64
	for _, pg := range writable(w.m.PGs) {
		all += float64(pg.Weight) * float64(len(pg.Members))
		if slices.Contains(pg.Members, id) {
			own += float64(pg.Weight)
		}
	}
	return own / all * float64(len(w.m.Servers))
}

// checkShares allows for the rounding of a share to whole groups.
func (w *model) checkShares() {
	w.t.Helper()
	for _, s := range w.m.Servers {
		if share := w.shareOf(s.ID); share < 0.75 {
			w.t.Fatalf("disk %d of %d gets %.2f of an even share", s.ID, len(w.m.Servers), share)
		}
	}
}

// TestNewDisksGetTheirShare lets a cluster grow node by node. The groups must grow with the disks,
// and not with their square.
func TestNewDisksGetTheirShare(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct{ nodes, disksEach int }{{40, 1}, {8, 3}} {
			w := newModel(t, testkit.Rand(t), false)
			for range c.nodes {
				w.join(c.disksEach)
				w.converge()
				w.checkShares()
				w.checkProtected()
				if newest := fs.ServerID(len(w.m.Servers)); w.shareOf(newest) < 0.98 {
					t.Fatalf("disk %d gets %.2f of an even share", newest, w.shareOf(newest))
				}
			}
			if limit := 14 * len(w.m.Servers); len(w.m.PGs) > limit {
				t.Errorf("%d disks have %d groups, want at most %d", len(w.m.Servers), len(w.m.PGs), limit)
			}
		}
	})
}

// TestReturningNodeGetsItsShare restarts the nodes in turns. After a while, that makes no groups.
func TestReturningNodeGetsItsShare(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, testkit.Rand(t), false, 1, 1, 1, 1, 1, 1, 1, 1)
		w.converge()
		for range 50 {
			for _, s := range w.m.Servers {
				w.down[s.Node()] = true
				w.step(time.Minute)
				clear(w.down)
				for range 3 { // its score recovers
					w.step(time.Minute)
				}
				w.checkShares()
			}
		}
		if len(w.m.PGs) > 100 {
			t.Errorf("400 restarts have left %d groups", len(w.m.PGs))
		}
	})
}
