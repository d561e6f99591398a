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
// writes keep failing. It returns the bytes that were promised at first, and those written. The
// nodes' CPUs are unequally busy, so their scores differ.
func fill(t *testing.T, rng *rand.Rand, setting fs.Protection, sizes [][]uint64) (promised, written uint64) {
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
	w.placer.observe(disks, false)
	_, promised = w.placer.Space(&w.m, unadjusted)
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
			}
			written += fs.MaxStripe
			refused = 0
		}
		w.checkProtected()
	}
	return promised, written
}

// checkPromise checks that the free space can be written. Writers take a hundredth of it between
// two plans, and a few such steps may be wasted, which StatFS withholds. The estimate may be low
// where it assumes the worst about what a wider scheme leaves over.
func checkPromise(t *testing.T, rng *rand.Rand, setting fs.Protection, sizes [][]uint64) (promised uint64) {
	t.Helper()
	promised, written := fill(t, rng, setting, sizes)
	if share := float64(written) / float64(promised); share < 0.97 || share > 1.25 {
		t.Errorf("%v on disks of %v: %.2f were called free, and %.2f written",
			setting, sizes, float64(promised)/sizeUnit, float64(written)/sizeUnit)
	}
	return promised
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
	} {
		promised := checkPromise(t, rng, c.setting, c.sizes)
		if got := fmt.Sprintf("%.2f", float64(promised)/sizeUnit); got != c.want {
			t.Errorf("%v on disks of %v: %s are called free, want %s", c.setting, c.sizes, got, c.want)
		}
	}
}

// TestFreeSpaceCanBeWritten fills random layouts.
func TestFreeSpaceCanBeWritten(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		rng := testkit.Rand(t)
		for range 40 {
			sizes := make([][]uint64, 1+rng.IntN(6))
			for node := range sizes {
				for range 1 + rng.IntN(6) {
					sizes[node] = append(sizes[node], 1+rng.Uint64N(8))
				}
			}
			against := []fs.FailureDomain{fs.DiskDomain, fs.NodeDomain, fs.NodeDomain, fs.ZoneDomain}[rng.IntN(4)]
			checkPromise(t, rng, fs.Protection{Against: against, Failures: 1 + rng.IntN(2)}, sizes)
		}
	})
}
