package state

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A file that is appended to, or a folder that gets a late file, arrives with bytes that an earlier
// call has had. It needs a call for its new bytes, and only that call shows whether the function
// adds the old ones again. This file finds the old bytes for the runner (fs.Repetition.Overlap),
// and tells later stages if a converter has had them again (fs.Ancestor.Overlaps).

// hasHadBytes reports whether the entry is that of a call which still counts, and has done
// something with a file that was not empty.
func (o *outcome) hasHadBytes() bool {
	return o.marks&(markEmpty|markIdle) == 0 && o.verdict == verdictDone && !o.undone
}

// beginningOf returns the entry of the last call of a ledger that has had an earlier version of n,
// to which bytes have only been added, or nil. The entry must have the marks in required. It may be
// one that has been set aside, as when a person has dropped a later arrival.
func (l outcomes) beginningOf(id ledgerID, n *inode, required marks) (last *outcome) {
	isHandled := slices.ContainsFunc(l, func(o outcome) bool { return o.ledger == id && o.isSuccessWith(n) })
	for i := 0; i < len(l) && n.IsRegular(); i++ {
		o := &l[i]
		hasGrown := n.DataVersion > o.covers
		isOfFile := o.ledger == id || (o.ledger == id.earlier() && o.marks&markPart == 0 && !isHandled)
		isBeginning := isOfFile && o.hasHadBytes() && o.marks&required == required && hasGrown && n.Overwritten == o.overwritten
		if o.isOfCopy(id) {
			isBeginning = n.Overwritten <= o.covers && (o.marks&markGrown != 0 || (o.call != 0 && hasGrown))
		}
		if isBeginning && (last == nil || o.covers > last.covers) {
			last = o
		}
	}
	return last
}

// userOfPart returns the entry of the call that has had the bytes of a part, or their beginning, or
// nil.
func (l outcomes) userOfPart(id ledgerID, n *inode) *outcome {
	for i, o := range l {
		isOfPart := o.ledger == id.parts() && o.verdict == verdictDone && o.marks&markEmpty == 0
		if (isOfPart || o.isOfCopy(id)) && o.call != 0 && n.Overwritten <= o.covers {
			return &l[i]
		}
	}
	return nil
}

// oldParts returns those files in the folder of a unit whose bytes a call has had. The results that
// the function has left there do not count. hasNew says that the folder also has other bytes.
func (w *subscriber) oldParts(r kv.Reader, id ledgerID, parts []part) (old fs.Overlap, hasNew bool, err error) {
	for _, p := range parts {
		list, err := getOutcomes(r, p.ino)
		if err != nil {
			return nil, false, err
		}
		n, err := getInode(r, p.ino)
		if err != nil {
			return nil, false, dangling(err, p.ino)
		}
		if p.isMate || n.Size == 0 || n.Origin.Trigger == w.name {
			continue
		}

		var call fs.InvocationID
		if user := list.userOfPart(id, n); user != nil {
			if call, err = unlessUndone(r, user.call); err != nil {
				return nil, false, err
			}
		}
		if call != 0 || list.beginningOf(id, n, 0) != nil {
			old = append(old, p.ino)
		}
		hasNew = hasNew || call == 0 || !list.hasRecordOf(id.parts(), n)
	}
	return old, hasNew, nil
}

// oldBytes returns the files of an arrival whose bytes, or their beginning, a call has had. The
// record of the head n, which may be nil, must have the marks in required. A person who runs a
// unit in which nothing is new has asked for its old bytes.
func (w *subscriber) oldBytes(r kv.Reader, id ledgerID, e *fs.Event, n *inode, list outcomes, parts []part, required marks) (fs.Overlap, error) {
	old, hasNew, err := w.oldParts(r, id, parts)
	if n != nil && list.beginningOf(id, n, required) != nil {
		return append(old, n.Ino), err
	}
	if e.Pass != 0 && !hasNew {
		return nil, err
	}
	return old, err
}

// mayOverlap reports whether an arrival is a delivery. A function gets old bytes anyway if it
// follows names, or if a schedule passes over its files.
func (w *subscriber) mayOverlap(inv *fs.Invocation) bool {
	isDelivery := inv.Announced.Content != 0
	if inv.Event.Pass != 0 {
		isDelivery = !w.hasRuleWith(fs.EventEvery)
	}
	return isDelivery && !isSelfCaused(inv) && !w.followsNames(inv.Event.Path)
}

// overlap implements fs.Repetition.Overlap for the head n, which has the outcomes in list.
func (w *subscriber) overlap(r kv.Reader, id ledgerID, inv *fs.Invocation, n *inode, list outcomes) (*fs.Overlap, error) {
	p := inv.Event.Path
	if !w.mayOverlap(inv) {
		return nil, nil
	}
	if inv.Event.Pass == 0 && slices.ContainsFunc(inv.Descent, overlaps) {
		return new(fs.Overlap), nil
	}

	var parts []part
	var err error
	if w.isUnit(n, p) {
		if parts, _, err = w.findParts(r, p, n.IsDir()); err != nil {
			return nil, err
		}
	}
	old, err := w.oldBytes(r, id, &inv.Event, n, list, parts, markAddsUp)
	if len(old) == 0 {
		return nil, err
	}
	return &old, err
}

func overlaps(a fs.Ancestor) bool { return a.Overlaps }

// describeOverlap sets OldSize and OtherVersion of a repetition with an Overlap. The head n has the
// outcomes in list.
func (w *subscriber) describeOverlap(r kv.Reader, s *stats, inv *fs.Invocation, n *inode, list outcomes, rep *fs.Repetition) error {
	if last := list.beginningOf(s.id, n, markAddsUp); last != nil {
		rep.OldSize = last.size
	}
	note := func(o *outcome) {
		rep.OtherVersion = rep.OtherVersion || (o != nil && o.version != briefVersion(w.version))
	}

	if len(*rep.Overlap) == 0 && rep.OldSize == 0 {
		last, err := s.userOfEarlierResult(r, inv)
		note(last)
		return err
	}
	for _, ino := range *rep.Overlap {
		if ino == n.Ino && rep.OldSize > 0 {
			continue
		}
		file, err := getInode(r, ino)
		if err != nil {
			return dangling(err, ino)
		}
		entries, err := getOutcomes(r, ino)
		if err != nil {
			return err
		}
		note(cmp.Or(entries.userOfPart(s.id, file), entries.beginningOf(s.id, file, 0)))
	}
	return nil
}

// userOfEarlierResult returns the entry of the last call for a result that a converter has made
// again, or nil. The source has none if it is a new marker of a folder.
func (s *stats) userOfEarlierResult(r kv.Reader, inv *fs.Invocation) (*outcome, error) {
	for _, a := range inv.Descent {
		if last, err := lastSourceEntry(r, s.id, &a); a.Overlaps && last != nil || err != nil {
			return last, err
		}
	}

	last, err := s.sentAt(r, inv.Event.Path)
	if last == nil {
		return nil, err
	}
	return &last.end, nil
}

// noteOverlap notes, before the changes of a call, whether that call has read old bytes. findParts
// must have been called.
func (t *txn) noteOverlap(inv *fs.Invocation) error {
	w := t.m.triggers.named(inv.Trigger)
	s, err := t.queue.stat(inv.Trigger)
	if err != nil || w == nil || s == nil || s.isConverter(w) || !w.mayOverlap(inv) {
		return err
	}

	n, err := t.queue.fileOf(&inv.Event)
	if err != nil {
		return err
	}
	list, err := getOutcomes(t.v, inv.Event.Ino)
	if err != nil {
		return err
	}
	old, err := w.oldBytes(t.v, s.id, &inv.Event, n, list, t.call.parts[inv.ID], 0)

	isOldContent := func(p fs.Pre) bool { return p.Kind == fs.PreData && slices.Contains(old, p.Ino) }
	if len(old) > 0 && slices.ContainsFunc(t.tx.Pre, isOldContent) {
		t.call.overlapping = append(t.call.overlapping, inv.ID)
	}
	return err
}

// passOverlapOn completes the descent of the results of a call, whose event it has just got.
func (t *txn) passOverlapOn(ack *fs.Ack) {
	lines := t.events.descent.lines
	line := lines[len(lines)-1]
	line[len(line)-1].Overlaps = slices.Contains(t.call.overlapping, ack.ID)
	for i := 0; i < len(line) && ack.Resumes; i++ {
		line[i].Overlaps = false
	}
}
