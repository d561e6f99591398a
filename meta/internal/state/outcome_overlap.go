package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A file that is appended to, or a folder that gets a late file, arrives with bytes that an earlier
// call has had. It needs a call for its new bytes, and only that call shows whether the function
// adds the old ones again. This file finds the old bytes for the runner (fs.Repetition.Overlap), and
// tells later stages if a converter has had them again (fs.Ancestor.Overlaps).

// hasBeginningOf reports whether a call of a ledger has had an earlier version of n, to which bytes
// have only been added. The record of that call must have the marks in required.
func (l outcomes) hasBeginningOf(id ledgerID, n *inode, required marks) bool {
	return n.IsRegular() && slices.ContainsFunc(l, func(o outcome) bool {
		hasGrown := n.DataVersion > o.covers
		if o.isOfCopy(id) {
			return n.Overwritten <= o.covers && (o.marks&markGrown != 0 || (o.call != 0 && hasGrown))
		}
		hadBytes := o.marks&(required|markEmpty|markIdle) == required && o.verdict == verdictDone && !o.undone
		return o.ledger == id && hadBytes && hasGrown && n.Overwritten == o.overwritten
	})
}

// userOfPart returns the call that has had the bytes of a part, or their beginning, or 0.
func (l outcomes) userOfPart(id ledgerID, n *inode) fs.InvocationID {
	for _, o := range l {
		isOfPart := o.ledger == id.parts() && o.verdict == verdictDone && o.marks&markEmpty == 0
		if (isOfPart || o.isOfCopy(id)) && o.call != 0 && n.Overwritten <= o.covers {
			return o.call
		}
	}
	return 0
}

// oldParts returns those files in the folder of a unit whose bytes a call has had. The results that
// the function has left there do not count.
func (w *subscriber) oldParts(r kv.Reader, id ledgerID, parts []part) (old fs.Overlap, err error) {
	for _, p := range parts {
		list, err := getOutcomes(r, p.ino)
		if err != nil {
			return nil, err
		}
		if p.isMate || len(list) == 0 {
			continue
		}
		n, err := getInode(r, p.ino)
		if err != nil {
			return nil, dangling(err, p.ino)
		}

		call := list.userOfPart(id, n)
		if call != 0 {
			if call, err = unlessUndone(r, call); err != nil {
				return nil, err
			}
		}
		if (call != 0 || list.hasBeginningOf(id, n, 0)) && n.Origin.Trigger != w.name {
			old = append(old, p.ino)
		}
	}
	return old, nil
}

// mayOverlap reports whether an arrival is an ordinary delivery. A person may ask for old bytes, and
// a function that follows names gets them at each rename.
func (w *subscriber) mayOverlap(inv *fs.Invocation) bool {
	return inv.Announced.Content != 0 && inv.Event.Pass == 0 && !isSelfCaused(inv) && !w.followsNames(inv.Event.Path)
}

// overlap implements fs.Repetition.Overlap for the head n, which has the outcomes in list.
func (w *subscriber) overlap(r kv.Reader, id ledgerID, inv *fs.Invocation, n *inode, list outcomes) (*fs.Overlap, error) {
	p := inv.Event.Path
	if !w.mayOverlap(inv) || !(n.IsDir() || w.matches(fs.EventReady, p)) {
		return nil, nil
	}
	if slices.ContainsFunc(inv.Descent, overlaps) {
		return new(fs.Overlap), nil
	}

	var old fs.Overlap
	if w.isUnit(n, p) {
		parts, _, err := w.findParts(r, p, n.IsDir())
		if err == nil {
			old, err = w.oldParts(r, id, parts)
		}
		if err != nil {
			return nil, err
		}
	}
	if list.hasBeginningOf(id, n, markAddsUp) {
		old = append(old, n.Ino)
	}
	if len(old) == 0 {
		return nil, nil
	}
	return &old, nil
}

func overlaps(a fs.Ancestor) bool { return a.Overlaps }

// noteOverlap notes, before the changes of a call, whether that call has read old bytes. findParts
// must have been called.
func (t *txn) noteOverlap(inv *fs.Invocation) error {
	w := t.m.triggers.named(inv.Trigger)
	s, err := t.queue.stat(inv.Trigger)
	if err != nil || w == nil || s == nil || s.isConverter(w) || !w.mayOverlap(inv) {
		return err
	}

	old, err := w.oldParts(t.v, s.id, t.call.parts[inv.ID])
	if err != nil {
		return err
	}
	list, err := getOutcomes(t.v, inv.Event.Ino)
	if len(list) > 0 && err == nil {
		var n *inode
		if n, err = t.queue.fileOf(&inv.Event); n != nil && list.hasBeginningOf(s.id, n, 0) {
			old = append(old, n.Ino)
		}
	}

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
