package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// An S3 client moves a file by a copy on the server and a later deletion. When the copy arrives,
// nothing tells whether the deletion will follow. So a file that is cloned before it has a name
// remembers its original, and the fate of that decides:
//
//	the original is handled once, and is still there   the copy waits for a person
//	it is handled once, and is gone or has changed     a rename: the copy is skipped
//	its call has yet to end                            the copy waits for that call
//	it is deleted before its call                      a move: see describeLoss
//
// A part of a unit is handled once if such a call has used it. The file of a converter is if a
// later stage has such calls (ledger.feeds), unless the results of that file have woken no such
// stage (markUnfed): a second result would be a new file there.
//
// The copy's entry has the successful call for the original, or 0, with marksOfEffect. madeBy is
// the arrival of the original that was queued at the time of the copy, or 0.

// An original is the version of another file from which all bytes of a file were cloned.
type original struct {
	ino           fs.Ino
	data, version fs.Version // a record of that content covers a version between these
	size          int64
	shift         int64 // where the file begins in it; a part of an upload may begin later
}

func (o *original) append(b []byte) []byte {
	b = fs.AppendUint(fs.AppendUint(fs.AppendUint(b, o.ino), o.data), o.version)
	return fs.AppendInt(fs.AppendInt(b, o.size), o.shift)
}

func decodeOriginal(d *fs.Decoder) original {
	return original{fs.Ino(d.Uint()), fs.Version(d.Uint()), fs.Version(d.Uint()), d.Int(), d.Int()}
}

// isOfCopy reports whether an entry is that of a copy, at the function with a ledger.
func (o *outcome) isOfCopy(id ledgerID) bool { return o.ledger == id.sources() && o.original.ino != 0 }

// copyEntry returns the entry with the original of a file's content, or nil.
func (l outcomes) copyEntry(id ledgerID, content fs.Version) *outcome {
	at := slices.IndexFunc(l, func(o outcome) bool { return o.isOfCopy(id) && o.covers == content })
	if at < 0 {
		return nil
	}
	return &l[at]
}

// isWholeCopy reports whether n, which has this entry, has all bytes of its original. o may be nil.
func (o *outcome) isWholeCopy(n *inode) bool {
	return o != nil && o.original.shift == 0 && o.original.size == n.Size
}

// noteCopy records the original of dst after a clone, for each function that consumes that file.
func (t *txn) noteCopy(op *fs.Clone, src, dst *inode) error {
	isOfClient := dst.Nlink == 0 && len(t.tx.Chain) == 0 && !op.Src.IsPast()
	if !isOfClient || op.DstOff+op.Len != dst.Size || !t.events.wants(fs.EventArrive) || t.replay {
		return nil
	}
	from, err := t.path(src)
	if err != nil {
		return err
	}
	list, err := getOutcomes(t.v, src.Ino)
	if err == nil && dst.Size == src.Size {
		err = t.announcePart(src, departure{copy: dst.Ino}, maxDeletedParts, func() (string, error) { return from, nil })
	}

	for i := 0; i < len(t.m.triggers.list) && err == nil; i++ {
		err = t.noteCopyFor(&t.m.triggers.list[i], op, from, src, dst, list)
	}
	return err
}

// noteCopyFor is noteCopy for one function. src has the path from, and the outcomes in list.
func (t *txn) noteCopyFor(w *subscriber, op *fs.Clone, from string, src, dst *inode, list outcomes) error {
	isSelected := from != "" && w.selectsFile(from)
	if !isSelected && len(list) == 0 {
		return nil
	}
	s, err := t.queue.ledgerFor(w.name)
	if err != nil || s == nil {
		return err
	}
	rep, err := w.repetitionOfCopy(t.v, s, from, src, list)
	if err != nil {
		return err
	}

	o := outcome{
		ledger: s.id.sources(), verdict: verdictOpen,
		original: original{ino: src.Ino, data: src.DataVersion, version: src.Version, size: src.Size},
	}
	last, _ := list.successWith(w, s, &o.original)
	switch inherited := list.copyEntry(s.id, src.DataVersion); {
	case last != nil && (last.isUnrepeatable(w) || !s.isConverter(w)):
		o.call, o.marks = last.call, last.marks&marksOfEffect
	case inherited != nil && (!isSelected || rep != fs.Repetition{}): // src is owed no call
		o, o.madeBy = *inherited, 0
	case s.isConverter(w):
		return nil
	case list.beginningOf(s.id, src, 0) != nil || list.userOfPart(s.id, src) != nil:
		o.marks = markGrown
	case !isSelected:
		return nil
	}
	o.covers = dst.DataVersion
	o.original.shift += op.SrcOff - op.DstOff

	if op.DstOff > 0 {
		own, err := getOutcomes(t.v, dst.Ino)
		before := own.copyEntry(s.id, dst.DataVersion-1)
		if err != nil || before == nil || before.original != o.original {
			return err
		}
	}
	if o.isWholeCopy(dst) {
		err = t.editAnnounced(o.original.ino, func(inv *fs.Invocation) bool {
			isOfOriginal := inv.Trigger == w.name && inv.Announced.Content == o.original.data
			if isOfOriginal {
				inv.Announced.Copy, o.madeBy = dst.Ino, max(o.madeBy, inv.ID)
			}
			return isOfOriginal
		})
	}
	return orElse(err, t.queue.putBeside(dst, o))
}

// successWith returns the record of a call that still counts and has accepted an original, as its
// file or as a part, or nil. isKnown is false if there is no record of that content at all.
func (l outcomes) successWith(w *subscriber, s *stats, from *original) (last *outcome, isKnown bool) {
	for i := range l {
		o := &l[i]
		isOfCall := o.ledger == s.id || o.ledger == s.id.earlier() || (o.ledger == s.id.parts() && o.verdict == verdictDone)
		if !isOfCall || o.covers < from.data || o.covers > from.version {
			continue
		}

		isKnown = true
		if o.verdict == verdictDone && !o.undone && (last == nil || o.isUnrepeatable(w)) {
			last = o
		}
	}
	return last, isKnown
}

// recordAtCopy gives the entry of a copy the call that has accepted its original since. Without
// history, the original's own records end with that file.
func (t *txn) recordAtCopy(s *stats, inv *fs.Invocation, m marks) error {
	if inv.Announced.Copy == 0 {
		return nil
	}
	return t.editOutcomes(inv.Announced.Copy, func(o *outcome) bool {
		isOfCall := o.isOfCopy(s.id) && o.madeBy == inv.ID
		if isOfCall {
			o.call, o.marks = inv.ID, m
		}
		return isOfCall
	})
}

// repetitionOfCopy applies the rule of outcome_once.go to n if it is a copy. list has its outcomes.
func (w *subscriber) repetitionOfCopy(r kv.Reader, s *stats, p string, n *inode, list outcomes) (rep fs.Repetition, err error) {
	entry := list.copyEntry(s.id, n.DataVersion)
	if !entry.isWholeCopy(n) || list.hasRecordOf(s.id, n) || (w.followsNames(p) && !w.once) {
		return rep, nil
	}
	from := &entry.original
	now, err := getInode(r, from.ino)
	if unlessNotFound(err) != nil {
		return rep, err
	}
	isThere := err == nil && now.Nlink > 0 && now.DataVersion == from.data

	// The call may have ended since the copy, or been undone.
	records, err := getOutcomes(r, from.ino)
	last, isKnown := records.successWith(w, s, from)
	if !isKnown && entry.call != 0 {
		last = &outcome{call: entry.call, marks: entry.marks}
	}
	switch {
	case err != nil:
	case last == nil && isThere:
		var isQueued bool
		if isQueued, err = exists(r, key1(nil, tagInvocation, entry.madeBy)); isQueued {
			rep.Undecided = w.name
		}
	case last == nil:
	case last.isUnrepeatable(w):
		rep.Call, err = unlessUndone(r, last.call)
	default:
		rep, err = s.repetitionDownstream(r, last)
	}

	if rep.Call != 0 && isThere {
		rep = fs.Repetition{Original: from.ino}
	}
	return rep, err
}

// markIfUnfed gives markUnfed to the record o of a converter's call.
func (t *txn) markIfUnfed(w *subscriber, inv *fs.Invocation, o *outcome) error {
	if o.marks&markAddsUp != 0 || inv.Event.Step > 0 { // an earlier step may have made the results
		return nil
	}
	fed, err := t.fedConsumer(w)
	if fed == "" {
		o.marks |= markUnfed
	}
	return err
}

// markFed takes markUnfed back, since a call whose effects add up has had a result of an ancestor.
func (t *txn) markFed(a *fs.Ancestor) error {
	_, ino, err := entryAt(t.v, a.Path)
	return orElse(err, t.editOutcomes(ino, func(o *outcome) bool {
		isWrong := o.call == a.ID && o.marks&markUnfed != 0
		if isWrong {
			o.marks &^= markUnfed
		}
		return isWrong
	}))
}

// repetitionDownstream says what a second result of a converter's call, which has the record last,
// would be at the later stages.
func (s *stats) repetitionDownstream(r kv.Reader, last *outcome) (rep fs.Repetition, err error) {
	if last.marks&markUnfed != 0 {
		return rep, nil
	}

	name := s.feeds
	for range fs.MaxChain {
		var next stats
		if found, err := load(r, keyString(nil, tagStats, name), next.decode); !found || err != nil {
			return rep, err
		}

		switch {
		case next.hasOnce:
			rep.Call, err = unlessUndone(r, last.call)
			return rep, err
		case next.habit.version == "" && next.Backlog > 0:
			return fs.Repetition{Undecided: name}, nil
		case next.habit.version == "" && next.Dead > 0:
			return fs.Repetition{Doubtful: true}, nil
		}
		name = next.feeds
	}
	return rep, nil
}

// describeMoveToCopy is describeMove for the copy n of a version that is gone. If n has arrived at
// the function itself, that arrival stands for the version.
func (t *txn) describeMoveToCopy(w *subscriber, s *stats, n *inode, from string) (string, error) {
	list, err := getOutcomes(t.v, n.Ino)
	hasArrived := list.count(s.id)+list.count(s.id.losses()) > 0
	err = orElse(err, t.editAnnounced(n.Ino, func(inv *fs.Invocation) bool {
		hasArrived = hasArrived || inv.Trigger == w.name
		return false
	}))
	if hasArrived || err != nil {
		return "", err
	}
	return t.describeMove(w, n, from)
}
