package state

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// inlineRecords returns all inline data, with the extents of each file in order.
func (w *world) inlineRecords() (list []fs.InlineRecord) {
	var keys []fs.InlineKey
	for from, more := []byte(nil), true; more; more = from != nil {
		var err error
		from, err = ScanInline(w.v, from, 3, func(key fs.InlineKey, _ int) { keys = append(keys, key) })
		w.must(err)
	}
	slices.SortStableFunc(keys, func(a, b fs.InlineKey) int { return cmp.Compare(a.Died, b.Died) })
	for _, key := range keys {
		data, err := ReadInline(w.v, key)
		w.must(err)
		list = append(list, fs.InlineRecord{InlineKey: key, Data: data})
	}
	return list
}

// copyInline returns the Move of records into a new stripe, and the stripe's data.
func (w *world) copyInline(records []fs.InlineRecord) (op *fs.Move, data []byte) {
	w.str++
	op = &fs.Move{To: w.str}
	for i := range records {
		op.Inline = append(op.Inline, records[i].CopiedTo(uint32(len(data))))
		data = append(data, records[i].Data...)
	}
	op.Stripes = []fs.Stripe{{ID: op.To, PG: 1, Len: uint32(len(data))}}
	return op, data
}

// moveInline moves the inline data of some files, after meanwhile has run.
func (s *randomFS) moveInline(meanwhile func()) {
	spared := fs.Ino(s.rnd.IntN(6))
	records := slices.DeleteFunc(s.inlineRecords(), func(r fs.InlineRecord) bool { return r.Ino%4 == spared })
	if len(records) == 0 {
		return
	}
	op, data := s.copyInline(records)
	meanwhile()

	s.shards[op.To] = data
	before, had := s.tree(fs.RootIno, true), s.inlineRecords()
	images := s.history().Images
	s.succeed(op)
	s.same("after a move of inline data", s.tree(fs.RootIno, true), before)
	s.tally["moves of inline data"]++
	s.tally["before-images of merged extents"] += int(s.history().Images - images)

	in := func(list []fs.InlineRecord, r fs.InlineRecord) bool {
		return slices.ContainsFunc(list, func(x fs.InlineRecord) bool {
			return x.InlineKey == r.InlineKey && string(x.Data) == string(r.Data)
		})
	}
	for _, r := range s.inlineRecords() {
		if in(records, r) || !in(had, r) {
			s.t.Fatalf("%+v was not moved, or the move has made it", r)
		}
	}
}

// appendInline returns a short append to a file, if there is any. With named it leaves orphans
// alone, as a function does.
func (s *randomFS) appendInline(named bool) fs.Op {
	file := oneOf(s, s.inodes(s.v, fs.ModeRegular, named))
	data := []byte{byte(1 + s.rnd.IntN(255)), byte(s.rnd.IntN(256))}
	return &fs.Commit{Ino: file.Ino, Append: true, Extents: []fs.Extent{{Len: 2, Inline: data}}}
}

// appendByCall appends in a call, and returns its undo record or 0.
func (s *randomFS) appendByCall() fs.TxNum {
	id := fs.InvocationID(s.do(&fs.Enqueue{Trigger: "f"}).Ops[0].ID)
	record, _, _ := s.try(s.appendInline(true), &fs.Ack{ID: id})
	return record
}

// TestMoveInlineModel moves inline data while programs and calls append to it and overwrite it.
func TestMoveInlineModel(t *testing.T) {
	eachRandomFS(t, func(s *randomFS) {
		busy := func() {
			for range s.rnd.IntN(4) {
				switch x := s.rnd.IntN(40); {
				case x < 14:
					_, _, _ = s.try(s.appendInline(false))
				case x < 22:
					s.appendByCall()
				case x < 28:
					_, _, _ = s.try(s.write())
				case x < 32:
					s.program()
				case x < 33:
					s.call()
				case x < 35:
					s.snapshot()
				case len(s.copies) == 0:
				case x < 36:
					s.purge()
				case x < 37:
					s.restore()
				case x < 39:
					_, _, _ = s.try(&fs.Undo{Record: oneOf(s, s.holds()), Force: true})
				default:
					s.release(oneOf(s, s.holds()))
				}
			}
		}
		for i := range 12 {
			for range 6 {
				busy()
			}
			s.moveInline(busy)
			s.upkeep()
			if i%4 == 0 {
				s.verify()
			}
		}
		s.evacuate()
		s.end()
	})
}

// TestUndoAfterMoveInline takes back appends whose extents have been merged.
func TestUndoAfterMoveInline(t *testing.T) {
	eachRandomFS(t, func(s *randomFS) {
		s.file(fs.RootIno, "table")
		contents := func() map[fs.Ino]string {
			all := map[fs.Ino]string{}
			for ino, n := range s.tree(fs.RootIno, false) {
				all[ino] = n.content
			}
			return all
		}
		before := map[fs.TxNum]map[fs.Ino]string{}
		for i := range 30 {
			was := contents()
			if record := s.appendByCall(); record != 0 {
				before[record] = was
			}
			if i%12 == 11 {
				s.moveInline(func() {})
			}
		}
		for _, record := range slices.Backward(slices.Sorted(maps.Keys(before))) {
			_, err := s.undo(record)
			s.must(err)
			if got := contents(); !maps.Equal(got, before[record]) {
				s.t.Fatalf("undone %d: the files have\n%v, want\n%v", record, got, before[record])
			}
			if s.rnd.IntN(8) == 0 {
				s.moveInline(func() {})
			}
		}
		s.end()
	})
}

// logOf returns a file system without history and indexes, with a file of three inline extents.
func logOf(t *testing.T) (*world, fs.Ino) {
	w := newWorld(t)
	ino := w.file(fs.RootIno, "log")
	for _, line := range []string{"one\n", "two\n", "six\n"} {
		w.do(&fs.Commit{Ino: ino, Append: true, Extents: []fs.Extent{{Len: 4, Inline: []byte(line)}}})
	}
	return w, ino
}

func (w *world) extentCount(ino fs.Ino) int {
	_, list, err := Extents(w.v, ino, 0, fs.MaxSize)
	w.must(err)
	w.check()
	return len(list)
}

func TestMoveInlineMerges(t *testing.T) {
	for overwritten, want := range map[bool]int{false: 1, true: 3} {
		w, ino := logOf(t)
		w.m.Overwritten = func(fs.Ino) bool { return overwritten }
		op, _ := w.copyInline(w.inlineRecords())
		w.do(op)
		if got, left := w.extentCount(ino), w.inlineRecords(); got != want || len(left) > 0 {
			t.Errorf("overwritten: %v; %d extents, want %d; still inline: %v", overwritten, got, want, left)
		}
	}
}

func TestMoveInlineAcrossSnapshot(t *testing.T) {
	w, ino := logOf(t)
	w.do(&fs.SetHistory{Mode: fs.HistoryOn})
	w.do(&fs.Snapshot{})
	w.do(&fs.Commit{Ino: ino, Append: true, Extents: []fs.Extent{{Len: 4, Inline: []byte("ten\n")}}})
	images := w.history().Images
	op, _ := w.copyInline(w.inlineRecords())
	w.do(op)
	if got, made := w.extentCount(ino), w.history().Images-images; got != 2 || made != 0 {
		t.Errorf("%d extents and %d new before-images, want 2 and none", got, made)
	}
}

func TestMoveInlineRefuses(t *testing.T) {
	w, ino := logOf(t)
	records := w.inlineRecords()
	twice, _ := w.copyInline(append(records, records[0]))
	w.fails(fs.KindInvalid, twice)
	short, _ := w.copyInline(records)
	short.Stripes[0].Len--
	w.fails(fs.KindInvalid, short)
	op, _ := w.copyInline(records)
	w.fails(fs.KindInvalid, &fs.Punch{Ino: ino, Len: 1}, op)
	op.Stripes = nil
	w.fails(fs.KindInvalid, op)
}

// TestMoveInlineAtEarlierLeader sends the move as 0.7.0 decodes it.
func TestMoveInlineAtEarlierLeader(t *testing.T) {
	w, _ := logOf(t)
	w.do(&fs.Upgrade{})
	op, _ := w.copyInline(w.inlineRecords())
	op.Inline = nil
	w.do(op)
	if dead, left := w.counters().Dead, len(w.inlineRecords()); dead != 1 || left != 3 {
		t.Errorf("%d stripes are dead and %d extents inline, want 1 and 3", dead, left)
	}
}

// TestExtentChangesModel checks that the changes of Txs add up to the inline data that there is.
func TestExtentChangesModel(t *testing.T) {
	eachRandomFS(t, func(s *randomFS) {
		stored := func() map[fs.InlineKey]int {
			sizes := map[fs.InlineKey]int{}
			for _, r := range s.inlineRecords() {
				sizes[r.InlineKey] = len(r.Data)
			}
			return sizes
		}
		noted := stored()
		for i := range 300 {
			op := s.op(s.v, false)
			if i%30 == 0 {
				op = &fs.Snapshot{}
			}
			delta := kv.NewOverlay(s.v)
			if _, _, err := s.m.Run(delta, s.tx(op)); err != nil {
				continue
			}
			EachExtentChange(delta, func(key fs.InlineKey, bytes int) { noted[key] = bytes })
			delta.Flush(s.v)
		}
		maps.DeleteFunc(noted, func(_ fs.InlineKey, bytes int) bool { return bytes == 0 })
		if want := stored(); !maps.Equal(noted, want) {
			s.t.Fatalf("the changes add up to\n%v, want\n%v", noted, want)
		}
	})
}
