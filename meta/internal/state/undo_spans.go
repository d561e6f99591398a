package state

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// The undo of a call that has appended one line must not read the whole table. So the pin of a
// file ends with the ranges in which the Tx changed it. They are ranges of bytes, and so stay true
// when the data is moved or its extents are merged. Without them, an undo compares the whole file.
//
// They are not in the undo record, whose size must not change; see history_holdtrailer.go.

// span is the range [off, end) of a file.
type span struct{ off, end int64 }

// spans says where a file differs from a former state. Each list is sorted and free of overlaps.
type spans struct {
	// former has one span for each extent that is gone, so each is found by its key, however many
	// before-images lie around it.
	former []span
	// changed covers former, and the extents that are new.
	changed []span
}

var wholeFile = spans{[]span{{0, math.MaxInt64}}, []span{{0, math.MaxInt64}}}

// maxSpanFiles is the number of files above which a record gets no spans. They make a single node
// log the changes of a Tx, which are several times as large as the Tx.
const maxSpanFiles = 4096

func (s *spans) append(b []byte) []byte {
	return fs.AppendRecord(b, func(b []byte) []byte { return appendSpans(appendSpans(b, s.former), s.changed) })
}

// spannedPin is the whole value of a pin.
type spannedPin struct {
	pin
	spans *spans // nil if it has none
}

func (p *spannedPin) decode(d *fs.Decoder) {
	p.pin.decode(d)
	if len(d.B) > 0 {
		r := d.Record()
		p.spans = &spans{decodeSpans(&r), decodeSpans(&r)}
		join(d, &r)
	}
}

func appendSpans(b []byte, list []span) []byte {
	b = fs.AppendUint(b, uint(len(list)))
	at := int64(0)
	for _, s := range list {
		b = fs.AppendInt(fs.AppendInt(b, s.off-at), s.end-s.off)
		at = s.end
	}
	return b
}

func decodeSpans(d *fs.Decoder) (list []span) {
	at := int64(0)
	for range d.Count() {
		off := at + d.Int()
		at = off + d.Int()
		list = append(list, span{off, at})
	}
	return list
}

// recordSpans adds the spans to the pins of the Tx's undo record. An undo in several steps gets
// none.
func (u *txUndo) recordSpans(h *Hold) error {
	if h.Kind != CallRecord && h.Kind != UndoRecord || len(h.Files) > maxSpanFiles {
		return nil
	}
	of, err := u.changedSpans(h)
	if err != nil {
		return err
	}

	for i := range h.Files {
		ino := h.Files[i].Ino
		s := of[ino]
		if s == nil || !u.revised() {
			continue
		}

		key := keyPin(ino, h.Num)
		value, _, err := u.v.Get(key)
		if err != nil {
			return storage(err)
		}
		s.changed = joined(s.changed)
		u.v.Set(key, s.append(bytes.Clone(value)))
	}
	return nil
}

// changedSpans returns what the Tx has changed in each file that it has edited. It leaves out the
// files that were empty or were emptied, since all of their data is new.
func (u *txUndo) changedSpans(h *Hold) (of map[fs.Ino]*spans, err error) {
	of = map[fs.Ino]*spans{}
	for i := range h.Files {
		f := &h.Files[i]
		n := u.inodes.get(f.Ino)
		if f.pinned() && f.Edited && f.Exists && n.was.extents > 0 && !n.emptied {
			of[f.Ino] = new(spans)
		}
	}
	if len(of) == 0 {
		return nil, nil
	}

	u.v.Changes(func(k, v []byte, deleted bool) bool {
		if s := of[fs.Ino(number(k))]; k[0] == tagExtent && s != nil {
			err = s.add(u.v.Base(), k, v, deleted)
		}
		return err == nil
	})
	return of, err
}

// add notes that the extent with the key k in before was deleted, or set to v.
func (s *spans) add(before kv.Reader, k, v []byte, deleted bool) error {
	var e fs.Extent
	had, err := load(before, k, extentOf(k, &e))
	if err != nil {
		return err
	}
	if had {
		s.former = append(s.former, span{e.Off, e.End()})
		s.changed = append(s.changed, span{e.Off, e.End()})
	}
	if deleted {
		return nil
	}

	err = parse(k, v, extentOf(k, &e))
	s.changed = append(s.changed, span{e.Off, e.End()})
	return err
}

// joined merges the spans that overlap or touch. They must be sorted by their starts.
func joined(list []span) (out []span) {
	for _, s := range list {
		if last := len(out) - 1; last >= 0 && s.off <= out[last].end {
			out[last].end = max(out[last].end, s.end)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// spansToRestore returns where n, which may be nil, can differ from its state before a record.
func (u *txUndo) spansToRestore(h *Hold, f *File, n *inode) (spans, error) {
	if n == nil || n.Partial || n.Edited != f.edited || !f.pinned() {
		return wholeFile, nil
	}

	var p spannedPin
	if _, err := load(u.v, keyPin(f.Ino, h.Num), p.decode); err != nil || p.spans == nil {
		return wholeFile, err
	}

	if mixed, err := u.halfRestored(n, h.Num); err != nil || mixed || !u.revised() {
		return wholeFile, err
	}
	return *p.spans, nil
}

// halfRestored reports whether the steps of another record's undo may have changed n. Steps leave
// n.Edited as it is.
func (u *txUndo) halfRestored(n *inode, record fs.TxNum) (bool, error) {
	if n.restore.record != record {
		return n.restore.record != 0, nil
	}

	first, err := findAt(u.shared(), n.restore.began, n.Ino)
	if err == fs.KindNotFound {
		return true, nil
	}
	return err == nil && first.n.restore.record != 0, err
}

// walkSpans calls fn for the extents of a file that overlap the spans within a range, each with the
// part of it that does.
func walkSpans(r kv.Reader, ino fs.Ino, list []span, within span, fn func(e fs.Extent, part span) (more bool)) error {
	first, _ := slices.BinarySearchFunc(list, within.off, func(s span, off int64) int { return cmp.Compare(s.end, off) })
	more := true
	for _, s := range list[first:] {
		if !more || s.off >= within.end {
			break
		}

		off, end := max(s.off, within.off), min(s.end, within.end)
		err := walkExtents(r, ino, off, end, func(e fs.Extent) bool {
			more = fn(e, span{max(e.Off, off), min(e.End(), end)})
			return more
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// spansStepEnd is stepEnd for the extents in some spans.
func (u *txUndo) spansStepEnd(r kv.Reader, ino fs.Ino, list []span, within span) (int64, error) {
	budget, stop := u.stepBudget(), within.end
	err := walkSpans(r, ino, list, within, func(e fs.Extent, part span) bool {
		if !budget.take(&e) {
			stop = part.off
		}
		return stop == within.end
	})
	return stop, err
}

// clipped returns copies of the parts of a file's extents that lie in [off, end).
func clipped(r kv.Reader, ino fs.Ino, off, end int64) ([]fs.Extent, error) {
	return clippedToSpans(r, ino, wholeFile.changed, span{off, end})
}

// clippedToSpans is like clipped, for the spans within a range.
func clippedToSpans(r kv.Reader, ino fs.Ino, list []span, within span) (parts []fs.Extent, err error) {
	err = walkSpans(r, ino, list, within, func(e fs.Extent, part span) bool {
		e = e.Slice(part.off, part.end)
		e.Inline = bytes.Clone(e.Inline)
		parts = append(parts, e)
		return true
	})
	return parts, err
}
