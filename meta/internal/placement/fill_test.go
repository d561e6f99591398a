package placement

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// sizeUnit is the unit of the disks' sizes in these tests.
const sizeUnit = 1 << 30

// fill simulates clients and a leader that write to empty disks of the given sizes, by node, until
// writes keep failing. It returns the bytes that were promised at first, those written, and those
// of them in the widest scheme. The nodes' CPUs are unequally busy, so their scores differ.
// With mixed, the disks get random classes.
func fill(t *testing.T, rng *rand.Rand, setting fs.Protection, sizes [][]uint64, mixed bool) (promised, written, widest uint64) {
	t.Helper()
	w := newModel(t, rng, false)
	w.m.Protection, w.zones = setting, 3
	var disks []fs.ServerStatus
	for _, node := range sizes {
		w.join(len(node))
		idle := rng.Float64()
		for _, size := range node {
			id := fs.ServerID(len(disks) + 1)
			disks = append(disks, fs.ServerStatus{ID: id, Capacity: size * sizeUnit, Free: size * sizeUnit, CPUIdle: idle})
		}
	}
	if mixed {
		w.drawClasses()
	}
	w.placer.observe(disks, false)
	_, promised = w.placer.Space(&w.m, unadjusted)

	width, byWidth := uint8(0), map[uint8]uint64{}
	for refused := 0; refused < 3; refused++ {
		time.Sleep(time.Second)
		w.placer.observe(disks, false)
		w.replan()
	writes:
		for range max(promised/fs.MaxStripe/100, 4) {
			g := conscience.PickPG(w.m.PGs, func(fs.PGID) int64 { return 0 }, rng)
			if g < 0 {
				break
			}
			pg := &w.m.PGs[g]
			shard := uint64(pg.Scheme.ShardLen(fs.MaxStripe))
			for _, id := range pg.Members {
				if disks[id-1].Free < shard {
					continue writes
				}
			}
			for _, id := range pg.Members {
				disks[id-1].Free -= shard
				disks[id-1].LiveBytes += shard
			}
			written += fs.MaxStripe
			byWidth[pg.Scheme.K] += fs.MaxStripe
			width = max(width, pg.Scheme.K)
			refused = 0
		}
		w.checkProtected()
	}
	return promised, written, byWidth[width]
}

// checkPromise checks that the free space can be written. Writers take a hundredth of it between
// two plans, and a few such steps may be wasted, which StatFS withholds. The estimate assumes the
// worst about what the widest scheme leaves over, so only narrower ones may get beyond it.
func checkPromise(t *testing.T, rng *rand.Rand, setting fs.Protection, sizes [][]uint64) (promised uint64, share float64) {
	t.Helper()
	promised, written, widest := fill(t, rng, setting, sizes, false)
	share = float64(written) / float64(promised)
	if share < 0.97 || widest > promised {
		t.Errorf("%v on disks of %v: %.2f were called free, and %.2f written, %.2f of them in the widest scheme",
			setting, sizes, float64(promised)/sizeUnit, float64(written)/sizeUnit, float64(widest)/sizeUnit)
	}
	return promised, share
}

// TestUnequalDisks has layouts whose capacity is worked out by hand.
func TestUnequalDisks(t *testing.T) { synctest.Test(t, unequalDisks) }

func unequalDisks(t *testing.T) {
	rng := testkit.Rand(t)
	disks, twoNodes := fs.Protection{Against: fs.DiskDomain}, fs.Protection{Failures: 2}
	for _, c := range []struct {
		setting fs.Protection
		sizes   [][]uint64
		want    string
	}{
		{sizes: [][]uint64{{2}}, want: "2.00"},
		{sizes: [][]uint64{{1, 1, 1}}, want: "2.00"},
		{sizes: [][]uint64{{1}, {2}, {4}}, want: "3.00"}, // 2+1 over all, then 1+1
		{sizes: [][]uint64{{1}, {1}, {2}, {4}}, want: "4.00"},
		{sizes: [][]uint64{{1}, {1}, {1}, {3}}, want: "3.00"},
		{sizes: [][]uint64{{4}, {4}, {4}, {4}}, want: "10.67"},
		{sizes: [][]uint64{{1}, {2}, {3}, {4}, {5}}, want: "10.00"},
		{sizes: [][]uint64{{1}, {2}, {3}, {4}, {5}, {6}}, want: "14.00"},
		{sizes: [][]uint64{{1, 1, 1}, {1}}, want: "1.00"},
		{sizes: [][]uint64{{1, 1, 1, 1, 1, 1}, {1}, {1}}, want: "2.00"},
		{sizes: [][]uint64{{1, 1, 1}, {1, 1, 1}, {1, 1, 1}}, want: "6.00"},
		{disks, [][]uint64{{1, 1, 1, 1, 1, 1}, {1}, {1}}, "5.33"},
		{twoNodes, [][]uint64{{1}, {1}, {1}, {1}, {1}, {1}}, "4.00"},
		{twoNodes, [][]uint64{{1, 1}, {1, 1}, {1, 1}}, "2.00"},
		// 2+2 stores 6. At worst it leaves room on only two disks, and otherwise 1+2 stores 2 more.
		{twoNodes, [][]uint64{{2, 2, 1, 7}, {6, 2, 1}}, "6.00"},
	} {
		promised, _ := checkPromise(t, rng, c.setting, c.sizes)
		if got := fmt.Sprintf("%.2f", float64(promised)/sizeUnit); got != c.want {
			t.Errorf("%v on disks of %v: %s are called free, want %s", c.setting, c.sizes, got, c.want)
		}
	}
}

// TestFreeSpaceCanBeWritten fills random layouts. For most of them the estimate is exact.
func TestFreeSpaceCanBeWritten(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		rng := testkit.Rand(t)
		const layouts = 40
		mean := 0.0
		for range layouts {
			sizes := make([][]uint64, 1+rng.IntN(6))
			for node := range sizes {
				for range 1 + rng.IntN(6) {
					sizes[node] = append(sizes[node], 1+rng.Uint64N(8))
				}
			}
			against := []fs.FailureDomain{fs.DiskDomain, fs.NodeDomain, fs.NodeDomain, fs.ZoneDomain}[rng.IntN(4)]
			_, share := checkPromise(t, rng, fs.Protection{Against: against, Failures: 1 + rng.IntN(2)}, sizes)
			mean += share / layouts
		}

		if mean > 1.05 {
			t.Errorf("on average, %.2f times the free space was written", mean)
		}
	})
}
