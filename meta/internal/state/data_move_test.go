package state

import (
	"math"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

func (w *world) counters() Counters {
	c, err := GetCounters(w.v)
	w.must(err)
	return c
}

// upgradeOrMove takes some steps of the upgrade or, once that is complete, empties some stripes.
// With busy, programs write between the steps of a Move.
func (s *randomFS) upgradeOrMove(busy bool) {
	if c := s.counters(); !c.Indexed() {
		for range 8 {
			s.do(&fs.Upgrade{})
		}
		s.tally["steps of upgrades"] += 8
		return
	}
	stripes, err := Stripes(s.v, fs.AllStripes, 0, math.MaxInt)
	s.must(err)
	s.str++
	op := &fs.Move{To: s.str}
	var data []byte
	for _, st := range stripes {
		if s.rnd.IntN(4) != 0 {
			continue
		}
		v, _, err := Measure(s.v, st.ID)
		s.must(err)
		if v.UsedBytes() < v.Live && !v.MayOverlap() {
			s.t.Fatalf("%+v has overlapping references, and does not say so", v)
		}
		for _, r := range v.Used {
			op.Ranges = append(op.Ranges, fs.MovedRange{From: st.ID, StripeRange: r, ToOff: uint32(len(data))})
			data = append(data, s.shards[st.ID][r.Off:r.End()]...)
		}
	}
	if len(data) == 0 {
		return
	}
	s.shards[op.To] = data
	op.Stripes = []fs.Stripe{{ID: op.To, PG: 1, Len: uint32(len(data))}}
	for more := true; more; op.Stripes = nil {
		if busy && s.rnd.IntN(4) == 0 {
			_, _, _ = s.try(s.write())
		}
		before := s.tree(fs.RootIno, true)
		_, r, err := s.try(op)
		if fs.KindOf(err) == fs.KindConflict && s.shards[op.To] == nil {
			return
		}
		s.must(err)
		s.same("after a move", s.tree(fs.RootIno, true), before)
		more = r.ID != 0
	}
	for _, r := range op.Ranges {
		if s.shards[r.From] != nil {
			s.t.Fatalf("stripe %d is still alive", r.From)
		}
	}
	s.tally["moves"]++
}

// write returns an operation that overwrites or clones data.
func (s *randomFS) write() fs.Op {
	for {
		switch op := s.op(s.v, false).(type) {
		case *fs.Commit, *fs.Clone:
			return op
		}
	}
}

// TestMoveModel moves data amid programs and snapshots, from the start of a file system on.
func TestMoveModel(t *testing.T) {
	testkit.Slow(t)
	eachRandomFS(t, func(s *randomFS) {
		for s.do(&fs.Upgrade{}).Ops[0].ID != 0 {
			_, _, _ = s.try(s.write())
		}
		for i := range 100 {
			s.program()
			_, _, _ = s.try(s.write())
			if i%20 == 0 {
				s.snapshot()
			}
			if i%3 == 0 {
				s.upgradeOrMove(true)
				s.check()
			}
		}
		s.end()
	})
}

// withIndexes returns the Txs of withHistory, an upgrade, and what makes its kinds of record.
func withIndexes() []*fs.Tx {
	list := withHistory()
	add := func(ops ...fs.Op) { list = append(list, &fs.Tx{Time: list[len(list)-1].Time + 1, Ops: ops}) }
	const file, clone, from, to = 90, 91, 90, 91
	add(&fs.Upgrade{})
	add(&fs.Create{Parent: fs.RootIno, Name: "moved", Ino: file, Mode: fs.ModeRegular}, &fs.Commit{
		Ino: file, Stripes: []fs.Stripe{{ID: from, PG: 1, Len: 1000}},
		Extents: []fs.Extent{{Len: 100, PG: 1, Stripe: from, StripeLen: 1000, StripeOff: 500}},
	})
	add(&fs.Create{Parent: fs.RootIno, Name: "clone", Ino: clone, Mode: fs.ModeRegular},
		&fs.Clone{Src: file, Dst: clone, Len: 50})
	add(&fs.Snapshot{Name: "before the move"})
	add(&fs.Punch{Ino: file, Off: 10, Len: 10})
	add(&fs.Move{
		To: to, Stripes: []fs.Stripe{{ID: to, PG: 1, Len: 800}},
		Ranges: []fs.MovedRange{{From: from, StripeRange: fs.StripeRange{Off: 500, Len: 100}, ToOff: 7}},
	})
	// What history has from format 5 on: former paths, last rights, and the quota of a removed
	// folder.
	const dir = 92
	add(&fs.Rename{Parent: fs.RootIno, Name: "clone", NewParent: fs.RootIno, NewName: "renamed"})
	add(&fs.Create{Parent: fs.RootIno, Name: "limited", Ino: dir, Mode: fs.ModeDir})
	add(&fs.SetQuota{Dir: dir, MaxBytes: 5, MaxFiles: 6})
	add(&fs.Snapshot{Name: "open"})
	add(&fs.SetAttr{Ino: dir, Set: fs.SetMode, Mode: 0o700})
	add(&fs.Unlink{Parent: fs.RootIno, Name: "limited", Dir: true})
	add(&fs.Reap{Ino: dir, Max: 1})
	return list
}

func indexedWorld(t *testing.T) *world {
	w := &world{t: t, v: kv.NewMem(), m: NewMachine()}
	w.must(Format(w.v, 1))
	for _, tx := range withIndexes() {
		_, err := w.apply(tx)
		w.must(err)
	}
	return w
}

func TestMoveRefusals(t *testing.T) {
	w := indexedWorld(t)
	to := []fs.Stripe{{ID: 92, PG: 1, Len: 100}}
	at := func(from fs.StripeID, off, n, toOff uint32) fs.MovedRange {
		return fs.MovedRange{From: from, StripeRange: fs.StripeRange{Off: off, Len: n}, ToOff: toOff}
	}
	for _, ranges := range [][]fs.MovedRange{
		{at(91, 7, 100, 1)}, {at(91, 7, 0, 0)}, {at(92, 0, 1, 0)},
		{at(91, 7, 10, 0), at(91, 16, 10, 10)}, {at(91, 7, 10, 0), at(90, 0, 10, 10)},
	} {
		w.fails(fs.KindInvalid, &fs.Move{To: 92, Stripes: to, Ranges: ranges})
	}

	// No reference lies within the range, so the copy dies. Its shards may be deleted from then on.
	w.do(&fs.Move{To: 92, Stripes: to, Ranges: []fs.MovedRange{at(91, 8, 5, 0)}})
	late := &fs.Move{To: 92, Ranges: []fs.MovedRange{at(91, 7, 100, 0)}}
	w.fails(fs.KindConflict, late)
	w.do(&fs.Forget{Stripes: []fs.StripeID{92}})
	w.fails(fs.KindConflict, late)
	w.check()
}

// TestRepairIndexes removes each record of the indexes in turn, and adds a wrong one beside it.
func TestRepairIndexes(t *testing.T) {
	var keys [][]byte
	good := indexedWorld(t)
	good.must(good.v.Scan(nil, nil, false, func(k, _ []byte) bool {
		if k[0] == tagUse || k[0] == tagFill || k[0] == tagCensus {
			keys = append(keys, slices.Clone(k))
		}
		return true
	}))
	for _, k := range keys {
		for _, remove := range []bool{true, false} {
			w := indexedWorld(t)
			if remove {
				w.v.Delete(k)
			} else {
				wrong := slices.Clone(k)
				wrong[len(k)-1] += 100
				w.v.Set(wrong, []byte{1})
			}
			if found, err := Check(w.v); len(found) == 0 {
				t.Errorf("damage at %q is not found: %v", k, err)
			}
			if left := repairAll(t, w.v); len(left) > 0 || dump(w.v) != dump(good.v) {
				t.Errorf("damage at %q is not repaired: %q", k, left)
			}
		}
	}
}
