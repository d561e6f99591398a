package placement

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestSlowDisksAreAvoidedButFilled writes to equal disks, one on each node, until writes fail.
func TestSlowDisksAreAvoidedButFilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rng := testkit.Rand(t)
		for _, c := range []struct {
			nodes, slow int
			avoided     bool // at first
		}{{2, 1, false}, {3, 1, true}, {3, 2, false}, {4, 2, true}, {6, 1, true}, {8, 1, true}} {
			w := newModel(t, rng, false, slices.Repeat([]int{1}, c.nodes)...)
			w.countSpace()
			w.paces = map[fs.ServerID]float64{}
			for i, s := range w.m.Servers {
				w.paces[s.ID] = 0.001
				if i < c.slow {
					w.paces[s.ID] = 0.1
				}
			}

			for range 15 {
				w.step(time.Second)
			}
			w.checkProtected()
			if avoided := w.shareOf(1) == 0; avoided != c.avoided {
				t.Errorf("%+v: a slow disk gets %.2f of an even share", c, w.shareOf(1))
			}

			w.writeUpTo(diskSize)
			w.checkProtected()
			if used := float64(w.used[1]) / diskSize; used < 0.8 {
				t.Errorf("%+v: writes fail when %.2f of a slow disk is used", c, used)
			}
		}
	})
}
