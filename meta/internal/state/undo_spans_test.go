package state

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// countingView counts the records that are read from it.
type countingView struct {
	kv.View
	reads int
}

func (v *countingView) Get(key []byte) ([]byte, bool, error) {
	v.reads++
	return v.View.Get(key)
}

func (v *countingView) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	v.reads++
	return v.View.Scan(lo, hi, reverse, func(k, val []byte) bool {
		v.reads++
		return fn(k, val)
	})
}

// tableWorld has one file that calls change.
type tableWorld struct {
	*world
	file    fs.Ino
	stripes map[fs.StripeID][]byte
	before  map[fs.TxNum][]byte // the content before each record
}

func newTableWorld(t *testing.T) *tableWorld {
	w := &tableWorld{world: newHistoryWorld(t), stripes: map[fs.StripeID][]byte{}, before: map[fs.TxNum][]byte{}}
	w.trigger("f", fs.EventArrive, "/in/*")
	w.file = w.world.file(fs.RootIno, "table")
	w.do(inlineCommit(w.file, 0, "head"))
	return w
}

func (w *tableWorld) content() []byte {
	data := make([]byte, w.attr(w.file).Size)
	w.must(walkExtents(w.v, w.file, 0, math.MaxInt64, func(e fs.Extent) bool {
		if e.Inline == nil {
			e.Inline = w.stripes[e.Stripe][e.StripeOff:][:e.Len]
		}
		copy(data[e.Off:], e.Inline)
		return true
	}))
	return data
}

// call commits operations as a call, and returns its record.
func (w *tableWorld) call(ops ...fs.Op) fs.TxNum {
	before := w.content()
	id := w.do(&fs.Enqueue{Trigger: "f"}).Ops[0].ID
	w.do(append(ops, &fs.Ack{ID: fs.InvocationID(id)})...)
	w.before[w.history().TxNum] = before
	return w.history().TxNum
}

func (w *tableWorld) appendLine(i int) fs.Op {
	return inlineCommit(w.file, w.attr(w.file).Size, fmt.Sprintf("%4d", i))
}

// merge moves the whole file into one extent.
func (w *tableWorld) merge() {
	data := w.content()
	w.str++
	w.stripes[w.str] = data
	w.do(&fs.Relocate{
		Ino: w.file, IfData: w.attr(w.file).DataVersion,
		Extents: []fs.Extent{{Len: int64(len(data)), PG: 1, Stripe: w.str, StripeLen: uint32(len(data))}},
		Stripes: []fs.Stripe{{ID: w.str, PG: 1, Len: uint32(len(data))}},
	})
}

// undoAll takes the records back, the last first, and checks the content after each. It returns the
// undos' own records, and how many records they have read.
func (w *tableWorld) undoAll(records []fs.TxNum) (undos []fs.TxNum, reads int) {
	w.t.Helper()
	view := &countingView{View: w.v}
	for _, record := range slices.Backward(records) {
		before := w.content()
		for done := false; !done; {
			res, _, err := w.m.Apply(view, w.tx(&fs.Undo{Record: record}))
			w.must(err)
			done = res.Ops[0].ID2 == 0
		}
		if got := w.content(); !bytes.Equal(got, w.before[record]) {
			w.t.Fatalf("after the undo of %d, the file has %q, want %q", record, got, w.before[record])
		}
		w.before[w.history().TxNum] = before
		undos = append(undos, w.history().TxNum)
	}
	return undos, view.reads
}

func TestUndoCostsWhatTheCallWrote(t *testing.T) {
	testkit.Slow(t)
	for name, change := range map[string]func(w *tableWorld, i int) []fs.Op{
		"appended": func(w *tableWorld, i int) []fs.Op { return []fs.Op{w.appendLine(i)} },
		"appended and merged": func(w *tableWorld, i int) []fs.Op {
			if i%7 == 0 {
				w.merge()
			}
			return []fs.Op{w.appendLine(i)}
		},
		"appended in several steps": func(w *tableWorld, i int) (ops []fs.Op) {
			w.m.stepExtents = 2
			for k := range int64(3) {
				ops = append(ops, inlineCommit(w.file, w.attr(w.file).Size+k, "x"))
			}
			return ops
		},
		"appended, with an attribute": func(w *tableWorld, i int) []fs.Op {
			return []fs.Op{w.appendLine(i), &fs.SetXattr{Ino: w.file, Name: "user.last", Value: fmt.Append(nil, i)}}
		},
		"pages of a database": func(w *tableWorld, i int) []fs.Op {
			if i%7 == 0 {
				w.merge()
			}
			page := fmt.Sprintf("%4d", i)
			return []fs.Op{w.appendLine(i), inlineCommit(w.file, 0, page), inlineCommit(w.file, int64(i/2*4), page)}
		},
		"rewritten": func(w *tableWorld, i int) []fs.Op {
			return []fs.Op{&fs.SetAttr{Ino: w.file, Set: fs.SetSize}, inlineCommit(w.file, 0, fmt.Sprint(i))}
		},
	} {
		t.Run(name, func(t *testing.T) {
			readsForEach := func(calls int) (undo, redo int) {
				w := newTableWorld(t)
				var records []fs.TxNum
				for i := range calls {
					records = append(records, w.call(change(w, i)...))
				}
				undos, undo := w.undoAll(records)
				if w.m.stepExtents == 0 { // the redo of several steps compares the whole file
					_, redo = w.undoAll(undos)
				}
				w.check()
				return undo / calls, redo / calls
			}

			undo, redo := readsForEach(14)
			undo10, redo10 := readsForEach(140)
			if undo10 > undo*3/2 || redo10 > redo*3/2 {
				t.Errorf("an undo reads %d records at 14 calls and %d at 140; a redo %d and %d", undo, undo10, redo, redo10)
			}
		})
	}
}

// TestUndoLeavesMovedDataWhereItIs checks that an undo does not bring the rest of a table back into
// the metadata.
func TestUndoLeavesMovedDataWhereItIs(t *testing.T) {
	w := newTableWorld(t)
	w.call(w.appendLine(1))
	last := w.call(w.appendLine(2))
	w.merge()

	w.undoAll([]fs.TxNum{last})
	w.must(walkExtents(w.v, w.file, 0, math.MaxInt64, func(e fs.Extent) bool {
		if e.Inline != nil {
			t.Errorf("%q is inline again", e.Inline)
		}
		return true
	}))
}

// TestUndoAfterAnInterruptedOne takes a call back while a redo has changed other parts of the file.
func TestUndoAfterAnInterruptedOne(t *testing.T) {
	for _, callBetween := range []bool{false, true} {
		w := newTableWorld(t)
		w.m.stepExtents = 2
		letters := func(off int64, text string) (ops []fs.Op) {
			for i := range text {
				ops = append(ops, inlineCommit(w.file, off+int64(i), text[i:i+1]))
			}
			return ops
		}
		w.do(letters(0, "abcdefghijkl")...)
		first := w.call(letters(7, "VWXYZ")...)
		undos, _ := w.undoAll([]fs.TxNum{w.call(letters(0, "ABCDE")...)})
		if w.do(&fs.Undo{Record: undos[0]}).Ops[0].ID2 != 1 {
			t.Fatal("the redo takes only one step")
		}

		if callBetween {
			w.undoAll([]fs.TxNum{w.call(w.appendLine(1))})
		}
		w.undoAll([]fs.TxNum{first})
		w.check()
	}
}
