package placement

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// drawClasses gives each disk a random class.
func (w *model) drawClasses() {
	for i := range w.m.Servers {
		w.m.Servers[i].Class = []fs.DiskClass{fs.FastDisk, fs.BulkDisk}[w.rng.IntN(2)]
	}
}

// setClasses takes a letter for each disk: f, b, or - for none.
func (w *model) setClasses(letters string) {
	for i, letter := range letters {
		w.m.Servers[i].Class = map[rune]fs.DiskClass{'f': fs.FastDisk, 'b': fs.BulkDisk}[letter]
	}
}

// classesIn returns which classes the members of some groups have: "", "b", "f" or "bf".
func (w *model) classesIn(groups ...fs.PG) (letters string) {
	for _, class := range []fs.DiskClass{fs.BulkDisk, fs.FastDisk} {
		has := func(id fs.ServerID) bool { return w.server(id).Class == class }
		if slices.ContainsFunc(groups, func(pg fs.PG) bool { return slices.ContainsFunc(pg.Members, has) }) {
			letters += string(class[:1])
		}
	}
	return letters
}

func takingOld(pgs []fs.PG) []fs.PG {
	return slices.DeleteFunc(slices.Clone(pgs), func(pg fs.PG) bool { return !pg.TakesOld })
}

func (w *model) expectClasses(when, ofNew, ofOld string) {
	w.t.Helper()
	if fresh, old := w.classesIn(writable(w.m.PGs)...), w.classesIn(takingOld(w.m.PGs)...); fresh != ofNew || old != ofOld {
		w.fatalf("%s, new data goes to %q and old data to %q; want %q and %q", when, fresh, old, ofNew, ofOld)
	}
}

// demote does what the leader's janitor does about fast disks above their mark.
func (s *site) demote() {
	bytes, from := overflow(&s.m, s.census)
	to := takingOld(s.m.PGs)
	for i := range to {
		to[i].Writable = true
	}
	for _, id := range slices.Sorted(maps.Keys(from)) {
		for ; bytes > 0 && s.data[id] > 0; bytes -= min(bytes, fs.MaxStripe) {
			pg := &to[conscience.PickPG(to, func(fs.PGID) int64 { return 0 }, s.rng)]
			if !s.store(pg, fs.MaxStripe) {
				return
			}
			s.unstore(&s.m.PGs[id-1], fs.MaxStripe)
			s.data[pg.ID] += fs.MaxStripe
			s.data[id] -= fs.MaxStripe
		}
		if s.data[id] == 0 {
			delete(s.data, id)
		}
	}
}

func TestWhenTiersAreUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			disks                 []int
			classes, ofNew, ofOld string
		}{
			{[]int{1, 1, 1, 1, 1, 1}, "fffbbb", "f", "b"},
			{[]int{2, 2}, "fbfb", "f", "b"},
			{[]int{4}, "ffbb", "f", "b"},
			{[]int{3}, "fbb", "bf", ""},
			{[]int{3, 1, 1}, "ffbbb", "bf", ""},
			{[]int{1, 1, 1, 1, 1}, "ffbb-", "bf", ""},
			{[]int{1, 1, 1}, "fff", "f", ""},
			{[]int{1, 1, 1}, "bbb", "b", ""},
		} {
			w := newModel(t, testkit.Rand(t), false, c.disks...)
			w.setClasses(c.classes)
			w.settleWithData()
			w.expectClasses(fmt.Sprint("with ", c.disks), c.ofNew, c.ofOld)
		}
	})
}

// TestOneClassPlansAsWithoutClasses gives the same events to two clusters.
func TestOneClassPlansAsWithoutClasses(t *testing.T) {
	var groups [3]string
	for i, class := range []fs.DiskClass{"", fs.FastDisk, fs.BulkDisk} {
		t.Setenv("WAKEFS_SEED", "7")
		synctest.Test(t, func(t *testing.T) {
			w := newModel(t, testkit.Rand(t), false, 2, 1, 3)
			for range 30 {
				for i := range w.m.Servers {
					w.m.Servers[i].Class = class
				}
				w.step(time.Minute)
				w.write(1 << 20)
				w.randomEvent()
			}
			groups[i] = fmt.Sprint(w.m.PGs)
		})
	}
	if groups[0] != groups[1] || groups[0] != groups[2] {
		t.Errorf("the groups differ:\n%s\n%s\n%s", groups[0], groups[1], groups[2])
	}
}

func TestBulkDisksStandIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, testkit.Rand(t), false, 1, 1, 1, 1, 1)
		w.setClasses("ffbbb")
		w.converge()

		w.down["box0"] = true
		w.step(11 * time.Second)
		w.expectClasses("with one fast disk", "b", "b")
		clear(w.down)
		w.slow = 1
		w.step(time.Second)
		w.expectClasses("with a stalled fast disk", "b", "b")
		w.slow = 0

		for _, c := range []struct {
			percent uint64
			ofNew   string
		}{{0, "f"}, {85, "f"}, {90, "b"}, {85, "b"}, {75, "f"}, {90, "b"}} {
			w.used[1], w.used[2] = diskSize/100*c.percent, diskSize/100*c.percent
			w.step(time.Second)
			w.expectClasses(fmt.Sprint("at ", c.percent, " percent"), c.ofNew, "b")
		}
		w.used[3], w.used[4] = diskSize, diskSize
		w.step(time.Second)
		w.expectClasses("with full bulk disks", "f", "")
		w.used[1] = diskSize
		w.step(time.Second)
		w.expectClasses("with room on one disk of each class", "bf", "")
	})
}

// TestRebuildsKeepTheClass loses and drains disks of both classes. Only when a class has too few
// left may the other step in.
func TestRebuildsKeepTheClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, testkit.Rand(t), false, slices.Repeat([]int{1}, 10)...)
		w.setClasses("fffffbbbbb")
		w.settleWithData()
		for _, pg := range takingOld(w.m.PGs) {
			w.data[pg.ID] = 1 << 20
		}
		for _, id := range []fs.ServerID{1, 2, 6, 7} {
			w.server(id).Lost, w.server(id).Draining = id%2 == 0, id%2 == 1
			w.converge()
			w.checkProtected()
			for _, pg := range w.m.PGs {
				if w.data[pg.ID] > 0 && w.classesIn(pg) == "bf" {
					w.fatalf("without disk %d, %+v has both classes", id, pg)
				}
			}
		}
		w.server(8).Lost = true
		w.converge()
		w.checkProtected()
	})
}

func TestDisksAreComparedWithTheirClass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, testkit.Rand(t), false, slices.Repeat([]int{1}, 8)...)
		w.setClasses("fffffbbb")
		w.paces = map[fs.ServerID]float64{1: 0.001, 2: 0.001, 3: 0.001, 4: 0.001, 5: 0.04, 6: 0.04, 7: 0.04, 8: 0.3}
		for range 30 {
			w.step(time.Second)
		}
		for id := range w.paces {
			if _, slow, _ := w.placer.Explain(id); slow != (id == 5 || id == 8) {
				t.Errorf("disk %d is slow: %v", id, slow)
			}
		}
	})
}

// TestPlansWithTiersConverge is TestPlansConverge with classes that change at random.
func TestPlansWithTiersConverge(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		rng := testkit.Rand(t)
		for range 60 {
			w := newModel(t, rng, rng.IntN(4) == 0, 1+rng.IntN(4), 1+rng.IntN(3), 1+rng.IntN(3))
			for range 2 + rng.IntN(12) {
				w.drawClasses()
				for range rng.IntN(4) {
					w.step([]time.Duration{time.Second, time.Minute, time.Hour}[rng.IntN(3)])
				}
				w.write(1 << 20)
				w.randomEvent()
			}
			w.drawClasses()
			w.converge()
			clear(w.down)
			clear(w.used)
			w.converge()
			w.checkSettled()
			if w.classesIn(takingOld(w.m.PGs)...) == "bf" {
				w.fatalf("old data goes to fast disks: %+v", w.m.PGs)
			}
		}
	})
}

// TestFreeSpaceOfTiersCanBeWritten is TestFreeSpaceCanBeWritten with random classes.
func TestFreeSpaceOfTiersCanBeWritten(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		rng := testkit.Rand(t)
		for range 20 {
			sizes := make([][]uint64, 1+rng.IntN(5))
			for node := range sizes {
				for range 2 + rng.IntN(3) {
					sizes[node] = append(sizes[node], 1+rng.Uint64N(8))
				}
			}
			promised, written, _ := fill(t, rng, fs.Protection{Failures: 1 + rng.IntN(2)}, sizes, true)
			if written < promised/100*97 {
				t.Errorf("on disks of %v, %d MiB were called free, and %d written", sizes, promised>>20, written>>20)
			}
		}
	})
}
