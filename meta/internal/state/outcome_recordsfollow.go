package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// This file keeps the outcomes of a file true when it is replaced, deleted, restored or purged, and
// when its call is undone.

// editOutcomes stores the outcomes of an inode, if edit reports a change to one of them.
func (t *txn) editOutcomes(ino fs.Ino, edit func(*outcome) (changed bool)) error {
	list, err := getOutcomes(t.v, ino)
	changed := false
	for i := range list {
		changed = edit(&list[i]) || changed
	}

	if changed && err == nil && t.revised() {
		t.putOutcomes(ino, list)
	}
	return err
}

// recordUndone notes at the files of a call whether the call counts as undone, which it does from
// the first piece of its undo. An invocation that has yet to end cannot go on without its earlier
// steps, so the undo drops it.
func (t *txn) recordUndone(h *Hold) error {
	if len(h.Calls) == 0 || t.replay {
		return nil
	}
	trigger, err := t.callerOf(h)
	undone := h.UndoneBy != 0 || h.cursor.last != 0

	for i := 0; i < len(h.Calls) && err == nil; i++ {
		c := &h.Calls[i]
		err = t.accountForReplaced(trigger, h, c)
		if undone && c.continued() && err == nil {
			err = t.queue.requeue(&fs.Requeue{IDs: []fs.InvocationID{c.ID}, Drop: true}, new(fs.OpResult))
		}
		err = orElse(err, t.markInput(trigger, h.Version, c, undone))
	}
	return err
}

// markInput is recordUndone for the file of one invocation.
func (t *txn) markInput(trigger, version string, c *Call, undone bool) error {
	mark := func(o *outcome) (changed bool) {
		changed, o.undone = o.undone != undone, undone
		if changed && undone {
			o.version = briefVersion(version)
		} else if changed && o.verdict == verdictDone {
			o.marks &^= markDismissed
		}
		return changed
	}
	if err := t.editOutcomes(c.Event.Ino, func(o *outcome) bool { return o.call == c.ID && mark(o) }); err != nil {
		return err
	}

	n, err := t.queue.fileOf(&c.Event)
	if err != nil || n == nil || n.Nlink == 0 || c.Event.Type != fs.EventArrive {
		return err
	}
	s, err := t.queue.stat(trigger)
	if err != nil || s == nil {
		return err
	}
	last, err := t.queue.outcomeAt(s, n, c.Event.Path)
	if undone && err == nil {
		err = t.queue.keepUndone(c, s, n)
	}

	switch {
	case err != nil:
		return err
	case last == nil || last.verdict == verdictOpen || last.verdict == verdictMissed:
		if !undone {
			return nil
		}
		next := outcome{verdict: verdictUndone, call: c.ID, covers: n.DataVersion, version: briefVersion(version)}
		return t.queue.record(trigger, n, c.Event.Path, next)
	case last.call == c.ID, last.verdict == verdictDropped:
		return nil
	case last.call > c.ID && last.marks&markIdle == 0: // an idle call may have relied on this one
		return nil
	}
	return t.queue.amend(trigger, n, c.Event.Path, func(o *outcome) { mark(o) })
}

// recordRestored records that the undo of one of a function's calls has given a file or a quiet
// folder a path, which wakes no call. The file keeps a record that covers it.
func (ev *txEvents) recordRestored(w *subscriber, n *inode, p string) error {
	s, err := ev.queue.ledgerFor(w.name)
	if err != nil || s == nil || n == nil {
		return err
	}
	last, err := ev.queue.outcomeAt(s, n, p)
	if err != nil || last.coversContent(n) || (last == nil && !s.accountsFor(n)) {
		return err
	}

	next := outcome{verdict: verdictUndone, covers: n.DataVersion, version: briefVersion(ev.undo.undoneVersion())}
	return ev.queue.record(w.name, n, p, next)
}

// purgeReasons deletes the reasons for which a file was rejected, since they may quote it.
func (t *txn) purgeReasons(ino fs.Ino) error {
	return t.editOutcomes(ino, func(o *outcome) bool {
		hadReason := o.reason != ""
		o.reason = ""
		return hadReason
	})
}

// renewOutcomes lets the outcomes of a deleted file cover the version with which an undo restores
// it.
func (t *txn) renewOutcomes(n, old *inode) error {
	return t.editOutcomes(n.Ino, func(o *outcome) bool {
		if !o.coversContent(old) {
			return false
		}
		o.covers = n.DataVersion
		return true
	})
}

// maxEarlier is how many handled versions of a file are remembered beside the last one.
const maxEarlier = 4

// keepEarlier adds the record o of an overwritten version to the outcomes of n, if its call must
// not be repeated when an undo restores that version. It also does if n has only grown, and the
// record next does not tell that a call has had the beginning.
func (q *txQueue) keepEarlier(trigger string, list outcomes, n *inode, o outcome, next *outcome) outcomes {
	w := q.m.named(trigger)
	hidesBeginning := o.hasHadBytes() && n.Overwritten == o.overwritten && !next.hasHadBytes()
	if w == nil || !n.IsRegular() || !(o.isUnrepeatable(w) || hidesBeginning) {
		return list
	}
	return list.withEarlier(o)
}

// withEarlierPart is keepEarlier for an entry of a side ledger.
func (l outcomes) withEarlierPart(o outcome) outcomes {
	if o.ledger != o.ledger.main().parts() || o.marks&markAddsUp == 0 {
		return l
	}
	o.marks |= markPart
	return l.withEarlier(o)
}

func (l outcomes) withEarlier(o outcome) outcomes {
	o.ledger, o.aside, o.sentTo = o.ledger.main().earlier(), 0, ""
	if l.count(o.ledger) >= maxEarlier {
		oldest := slices.IndexFunc(l, func(x outcome) bool { return x.ledger == o.ledger })
		l = slices.Delete(l, oldest, oldest+1)
	}
	return append(l, o)
}

// doubtLink tells the entry of noteDoubt from those of sources. No function has a slash in its
// name.
var doubtLink = hashOf(0, "/")

// noteDoubt is for a file that has got the version old back, for which list has no record. That
// record may have been evicted, unless one of an earlier version is left.
func (u *txUndo) noteDoubt(s *stats, list outcomes, n, old *inode) error {
	isEarlier := func(o outcome) bool { return o.ledger == s.id.earlier() && o.covers < old.DataVersion }
	if list.count(s.id.earlier()) < maxEarlier || slices.ContainsFunc(list, isEarlier) {
		return nil
	}
	return u.queue.putBeside(n, outcome{
		ledger: s.id.sources(), link: doubtLink, verdict: verdictOpen, covers: n.DataVersion, marks: markReturned,
	})
}

// isDoubtful reports whether noteDoubt is about the present content of n, and nobody has decided
// since.
func (l outcomes) isDoubtful(id ledgerID, n *inode) bool {
	isDoubt := func(o outcome) bool {
		return o.ledger == id.sources() && o.link == doubtLink && o.covers == n.DataVersion
	}
	return slices.ContainsFunc(l, isDoubt) && !l.hasRecordOf(id, n)
}

// hasRecordOf reports whether an arrival of the present content of n has ended, under any name.
func (l outcomes) hasRecordOf(id ledgerID, n *inode) bool {
	return slices.ContainsFunc(l, func(o outcome) bool { return o.ledger == id && o.coversContent(n) })
}

// restoreSuccesses gives a file whose overwriting is undone the records of the restored version
// old, for the functions that handle it once, as a head or as another part of a unit.
func (u *txUndo) restoreSuccesses(n, old *inode) error {
	if !n.IsRegular() || !n.data || u.replay {
		return nil
	}
	list, err := getOutcomes(u.v, n.Ino)
	if err != nil {
		return err
	}

	for i := 0; i < len(u.m.triggers.list) && len(list) > 0; i++ {
		w := &u.m.triggers.list[i]
		s, err := u.queue.stat(w.name)
		if err != nil {
			return err
		}
		if s == nil || u.redoesCallOf(w.name) {
			continue
		}

		isKnown := false
		for _, o := range list {
			if o.ledger.main() != s.id || !o.isOnce(w, old) || o.covers > old.Version {
				continue
			}

			o.covers, o.overwritten, isKnown = n.DataVersion, n.Overwritten, true
			if o.ledger == s.id.parts() || o.marks&markPart != 0 {
				o.ledger, o.marks = s.id.parts(), o.marks&^markPart
				err = u.queue.putBeside(n, o)
			} else {
				err = u.queue.amend(w.name, n, "/", func(to *outcome) { *to = o })
			}
			if err != nil {
				return err
			}
		}
		if !isKnown {
			if err := u.noteDoubt(s, list, n, old); err != nil {
				return err
			}
		}
	}
	return nil
}

// inheritSuccesses lets a clone that completes a copy of a deleted file count as that file, for the
// functions that handle it once. The console restores files in this way.
func (t *txn) inheritSuccesses(op *fs.Clone, src, dst *inode) error {
	isWhole := op.SrcOff == op.DstOff && op.SrcOff+op.Len == src.Size && dst.Size == src.Size
	if !op.Src.IsPast() || !isWhole || !t.events.wants(fs.EventArrive) || t.replay {
		return nil
	}
	if now, err := t.inode(src.Ino); unlessNotFound(err) != nil || (now != nil && now.Nlink > 0) {
		return unlessNotFound(err)
	}
	list, err := getOutcomes(t.v, src.Ino)
	if err != nil {
		return err
	}

	for i := 0; i < len(t.m.triggers.list) && len(list) > 0; i++ {
		w := &t.m.triggers.list[i]
		s, err := t.queue.stat(w.name)
		if err != nil || s == nil {
			return err
		}

		for _, o := range list {
			// The past may have an earlier content than the one that was handled.
			if o.ledger.main() != s.id || !o.isOnce(w, src) || o.covers > src.Version {
				continue
			}

			o.covers, o.overwritten = dst.DataVersion, dst.Overwritten
			if o.ledger == s.id {
				err = t.queue.amend(w.name, dst, "/", func(to *outcome) { *to = o })
			} else {
				err = t.queue.putBeside(dst, o)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// inheritRejections keeps a file rejected that an editor replaces in the folder where its function
// has left it. No call will follow there.
func (t *txn) inheritRejections(old, n *inode) error {
	if !old.IsRegular() || !n.IsRegular() || t.m.NoEvents {
		return nil
	}

	list, err := getOutcomes(t.v, old.Ino)
	list = slices.DeleteFunc(list, func(o outcome) bool { return o.verdict != verdictRejected || o.aside == 0 })
	if err != nil || len(list) == 0 {
		return err
	}
	own, err := getOutcomes(t.v, n.Ino)
	if err != nil || !t.revised() {
		return err
	}

	for _, o := range list {
		if own.count(o.ledger) == 0 {
			o.covers = 0
			own = append(own, o)
		}
	}
	t.putOutcomes(n.Ino, own)
	return nil
}

// dropOutcomes deletes the outcomes of an inode that is reaped, unless history may restore it.
// Those that release 0.8.0 left behind are freed by a repair.
func (t *txn) dropOutcomes(ino fs.Ino) error {
	key := key1(nil, tagOutcome, ino)
	found, err := exists(t.v, key)
	if !found || !t.revised() {
		return err
	}

	kept, err := hasImages(t.v, ino)
	if !kept {
		t.v.Delete(key)
	}
	return err
}

// dropOutcomesOfReaped is dropOutcomes for an inode that has lost a before-image.
func (t *txn) dropOutcomesOfReaped(ino fs.Ino) error {
	found, err := exists(t.v, key1(nil, tagOutcome, ino))
	if !found || t.replay {
		return err
	}
	if _, err := t.inode(ino); err != fs.KindNotFound {
		return err
	}
	return t.dropOutcomes(ino)
}
