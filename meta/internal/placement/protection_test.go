package placement

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// The judge of these tests knows nothing of package protection. It tries every set of failures, and
// counts the shards that remain.

// kinds returns the domain of a disk for each kind of failure: disk, node and zone.
var kinds = []func(*fs.ServerInfo) string{
	func(s *fs.ServerInfo) string { return s.Domain }, (*fs.ServerInfo).Node, (*fs.ServerInfo).Zone,
}

// survives returns how many failures of a kind leave a group enough shards, up to two.
func (w *model) survives(pg *fs.PG, kind int) int {
	on := map[string]uint32{} // the members in each domain
	all := uint32(0)
	for i, id := range pg.Members {
		if s := w.server(id); !s.Lost {
			on[kinds[kind](s)] |= 1 << i
			all |= 1 << i
		}
	}
	failures := 2
	for _, a := range on {
		for _, b := range on {
			if bits.OnesCount32(all&^a) < int(pg.Scheme.K) {
				return 0
			}
			if bits.OnesCount32(all&^a&^b) < int(pg.Scheme.K) {
				failures = 1
			}
		}
	}
	return failures
}

// owed returns how many failures of a kind the setting asks for and the hardware could cover.
func (w *model) owed(kind int) int {
	p := w.m.Protection.WithDefaults()
	if kind > slices.Index([]fs.FailureDomain{fs.DiskDomain, fs.NodeDomain, fs.ZoneDomain}, p.Against) {
		return 0
	}
	domains := map[string]bool{}
	for i := range w.m.Servers {
		if s := &w.m.Servers[i]; !s.Lost && !s.Draining {
			domains[kinds[kind](s)] = true
		}
	}
	return min(p.Failures, len(domains)-1)
}

// checkProtected fails unless all data, and all that would be written, survives what it should.
func (w *model) checkProtected() {
	w.t.Helper()
	gone := func(id fs.ServerID) bool { return w.server(id).Lost || w.server(id).Draining }
	for i := range w.m.PGs {
		pg := &w.m.PGs[i]
		if !pg.Writable && (w.data[pg.ID] == 0 || !w.readable(pg)) {
			continue
		}
		if slices.ContainsFunc(pg.Members, gone) {
			w.fatalf("a group needs a disk that is gone: %+v", pg)
		}
		for kind := range kinds {
			if got, want := w.survives(pg, kind), w.owed(kind); got < want {
				w.fatalf("%+v survives %d failures of kind %d, not %d", pg, got, kind, want)
			}
		}
	}
}

// settleWithData writes to all writable groups, once the plans have ended. On the way, no step may
// take data further below the target.
func (w *model) settleWithData() {
	w.t.Helper()
	w.onTakeOver = func(before, after *fs.PG) {
		for kind := range kinds {
			if w.data[before.ID] > 0 && w.survives(after, kind) < min(w.survives(before, kind), w.owed(kind)) {
				w.fatalf("a step lowers the protection from %+v to %+v", before, after)
			}
		}
	}
	w.converge()
	if len(writable(w.m.PGs)) == 0 {
		w.fatalf("no group is writable")
	}
	w.checkProtected()
	w.write(1 << 20)
}

// fork returns a copy of the model. Only one of them may be used at a time.
func (w *model) fork() *model {
	o := *w
	o.m.Servers, o.m.PGs, o.history = slices.Clone(w.m.Servers), slices.Clone(w.m.PGs), slices.Clone(w.history)
	o.data = maps.Clone(w.data)
	return &o
}

// TestAllLayouts grows every layout of up to four nodes with up to six disks, node by node and with
// data. Each node comes first in one of them. It then changes the setting, or drains a node.
func TestAllLayouts(t *testing.T) {
	testkit.Slow(t)
	settings := []fs.Protection{
		{Against: fs.NodeDomain, Failures: 2}, {Against: fs.DiskDomain, Failures: 1}, {Against: fs.DiskDomain, Failures: 2},
		{Against: fs.ZoneDomain, Failures: 1}, {Against: fs.ZoneDomain, Failures: 2},
	}
	var grow func(w *model, fewest int)
	grow = func(before *model, fewest int) {
		for disks := fewest; disks <= 6; disks++ {
			w := before.fork()
			if w.hosts == 0 {
				w.zones = 2 + disks%2
			}
			w.join(disks)
			w.settleWithData()
			switch w.hosts {
			case 1:
				grow(w, 1)
			case 2, 3:
				grow(w, disks)
			}
			if w.hosts > 1 && w.rng.IntN(2) == 0 {
				w.change(fmt.Sprint("box", w.rng.IntN(w.hosts)), "is drained", func(s *fs.ServerInfo) { s.Draining = true })
			} else {
				w.protect(settings[w.rng.IntN(len(settings))])
			}
			w.settleWithData()
		}
	}
	synctest.Test(t, func(t *testing.T) { grow(newModel(t, testkit.Rand(t), false), 1) })
}

// TestJoinMovesNothing adds nodes to clusters whose data survives the loss of any node.
func TestJoinMovesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, disks := range [][]int{{1, 1}, {3, 1}, {3, 3}, {1, 1, 1}, {6, 1, 1}, {3, 3, 3}, {2, 3, 4, 5}} {
			w := newModel(t, testkit.Rand(t), false, disks...)
			for _, n := range []int{1, 6, 3} {
				w.settleWithData()
				before, data := slices.Clone(w.m.PGs), maps.Clone(w.data)
				w.join(n)
				w.converge()
				for i, pg := range before {
					if now := w.m.PGs[i]; !slices.Equal(pg.Members, now.Members) || w.data[pg.ID] != data[pg.ID] {
						w.fatalf("%+v became %+v", pg, now)
					}
				}
			}
		}
	})
}

// TestParityIsAddedInPlace checks that data is not rewritten if more parity protects it.
func TestParityIsAddedInPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, testkit.Rand(t), false, 1)
		w.settleWithData()
		w.addDisk("box0")
		w.addDisk("box0")
		w.converge()
		if pg := w.m.PGs[0]; pg.Scheme != mirror || w.data[pg.ID] == 0 {
			t.Errorf("after two disks were added to one: %+v has %d bytes", pg, w.data[pg.ID])
		}
	})
}

// TestRewritingLeavesRoomForWriters checks that rewriting waits for space, and that a drain may
// take more.
func TestRewritingLeavesRoomForWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, testkit.Rand(t), false, 3)
		w.settleWithData()
		before := maps.Clone(w.data)
		w.join(1)
		w.used[4] = diskSize / 100 * 81
		w.converge()
		if !maps.Equal(w.data, before) {
			t.Errorf("data was rewritten to a disk that is 81 %% full: %v, then %v", before, w.data)
		}
		w.used[4] = diskSize / 100 * 79
		w.settleWithData()

		w = newModel(t, testkit.Rand(t), false, 1, 1, 1)
		w.settleWithData()
		before = maps.Clone(w.data)
		w.used[1], w.used[2] = diskSize/100*91, diskSize/100*91
		w.change("box2", "is drained", func(s *fs.ServerInfo) { s.Draining = true })
		w.converge()
		if !maps.Equal(w.data, before) {
			t.Errorf("data was drained to disks that are 91 %% full: %v, then %v", before, w.data)
		}
		w.used[1], w.used[2] = diskSize/100*89, diskSize/100*89
		w.settleWithData()
	})
}

// TestOutageRewritesNothing checks that data is rewritten only into groups that meet the target.
func TestOutageRewritesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, testkit.Rand(t), false, 3)
		w.settleWithData()
		before := maps.Clone(w.data)
		w.join(1)
		w.down["box1"] = true
		w.converge()
		if !maps.Equal(w.data, before) {
			t.Errorf("data was rewritten while the second node was down: %v, then %v", before, w.data)
		}
	})
}

// TestFullOrSlowDisksKeepProtection uses the single disk beside a node with three.
func TestFullOrSlowDisksKeepProtection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, testkit.Rand(t), false, 3, 1)
		w.settleWithData()
		w.used[4] = diskSize
		w.converge()
		if i := slices.IndexFunc(w.m.PGs, func(pg fs.PG) bool { return pg.Writable }); i >= 0 {
			t.Errorf("with the second node full, %+v is writable", w.m.PGs[i])
		}
		w.used[4] = diskSize - 1<<20
		w.step(time.Second)
		if len(writable(w.m.PGs)) == 0 {
			t.Error("no group is writable one report after the disk has room again")
		}
		w.used[4], w.slow = 0, 4
		w.settleWithData()
	})
}
