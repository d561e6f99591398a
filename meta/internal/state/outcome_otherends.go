package state

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// This file records the arrivals that end without a call, and what people decide about files.

// recordDrop implements fs.Requeue.Skip for one invocation.
func (q *txQueue) recordDrop(why fs.Skip, inv *fs.Invocation, s *stats) error {
	e := &inv.Event
	if e.Type != fs.EventArrive {
		return nil
	}
	if !inv.Lost() { // else its arrival has ended before
		if err := q.noteEnd(inv, s); err != nil {
			return err
		}
	}
	switch why {
	case 0:
		return nil
	case fs.SkipHandled:
		return orElse(q.recordRepetition(inv, s), q.recordSeenAgain(inv, s))
	}

	n, err := q.fileOf(e)
	if err != nil || n == nil || (inv.Lost() && !hasVersionOf(n, inv)) {
		return err
	}
	if last, err := q.repeated(s, e, n); err != nil || last != nil {
		return err
	}

	switch why {
	case fs.SkipOutOfReach:
		return q.recordMissed(inv, s, n)
	case fs.SkipOwnChange:
		return q.record(inv.Trigger, n, e.Path, outcome{verdict: verdictOwn, covers: e.Version})
	}
	return q.record(inv.Trigger, n, e.Path, outcome{verdict: verdictDropped, covers: e.Version})
}

// recordMissed records that a file was out of reach when its arrival had its turn.
func (q *txQueue) recordMissed(inv *fs.Invocation, s *stats, n *inode) error {
	e, w := &inv.Event, q.m.named(inv.Trigger)
	if e.Pass != 0 || w == nil { // a pass brings nothing new
		return nil
	}
	last, err := q.outcomeAt(s, n, e.Path)
	if err != nil {
		return err
	}

	list, err := getOutcomes(q.v, n.Ino)
	if err != nil || list.once(w, s.id, n) != nil { // which must outlast any number of renames
		return err
	}

	isStillAside := last.isMovedByItsCall()
	if isStillAside && n.Nlink > 0 { // a file that has returned may have a later content
		now, err := Path(q.v, n.Ino)
		if unlessNotFound(err) != nil {
			return err
		}
		isStillAside = err != nil || !w.selects(n, now)
	}

	isUnit := n.IsDir() || len(w.needs) > 0 || w.needsFolder // so the arrival may stand for a part
	switch {
	case isStillAside: // its call has moved it after this arrival
		return q.amend(w.name, n, e.Path, func(o *outcome) { o.covers = max(o.covers, e.Version) })
	case last.coversContent(n) && !isUnit:
		return nil
	}

	return q.amend(w.name, n, e.Path, func(o *outcome) {
		*o = outcome{verdict: verdictMissed, time: q.tx.Time / int64(time.Second), aside: o.aside, marks: o.marks & markTaken}
	})
}

// recordTaken records that another function moves a file or a quiet folder out of a function's
// rules. Unlike a person's move, that ends no alarm, and an arrival that it cuts off raises one.
func (ev *txEvents) recordTaken(w *subscriber, e *event) error {
	isMove := e.oldPath != "" && e.typ&(fs.EventArrive|fs.EventFolder) != 0
	if !isMove || len(ev.tx.Chain) == 0 || ev.isOwn(w) || !w.selects(e.n, e.oldPath) || w.selects(e.n, e.path) {
		return nil
	}

	s, err := ev.queue.ledgerFor(w.name)
	if err != nil || s == nil {
		return err
	}
	wasOwed := s.accountsFor(e.n) && e.n.IsRegular() && w.matches(fs.EventArrive, e.oldPath)
	if wasOwed && w.restricted {
		if wasOwed, err = ev.sees(w, e.oldPath, e.oldFolders); err != nil {
			return err
		}
	}

	before, err := ev.outcomeBeforeMove(s, e)
	if err != nil {
		return err
	}
	return ev.queue.amend(w.name, e.n, e.path, func(o *outcome) {
		if before != nil {
			*o = *before
		}
		if wasOwed && !o.coversContent(e.n) {
			*o = outcome{verdict: verdictMissed, time: ev.tx.Time / int64(time.Second)}
		}
		o.aside, o.marks = folderHash(e.path), o.marks|markTaken
	})
}

// recordLost counts a file that another function deletes before a call has handled it. No file is
// left to carry the alarm. A call may take back what an earlier call for its file has made.
func (ev *txEvents) recordLost(w *subscriber, e *event) error {
	isDeletion := e.typ == fs.EventRemove && !e.replaced && e.n.IsRegular() && !e.n.made && e.n.Nlink == 0
	if !isDeletion || len(ev.tx.Chain) == 0 || ev.isOwn(w) || !w.matches(fs.EventArrive, e.path) {
		return nil
	}
	if _, successor, err := entryAt(ev.v, e.path); successor != 0 || err != nil {
		return err // a successor has its own arrival
	}
	if seen, err := ev.seenBy(w, e); seen == nil || err != nil {
		return err
	}

	s, err := ev.queue.ledgerFor(w.name)
	if err != nil || s == nil {
		return err
	}
	last, err := ev.queue.outcomeAt(s, e.n, e.path)
	if err != nil || (last == nil && !s.accountsFor(e.n)) {
		return err
	}

	x := sent{event: ev.c.NextInvocation - 1, ino: e.n.Ino, removed: true}
	x.end = outcome{verdict: verdictMissed, time: ev.tx.Time / int64(time.Second)}
	switch renews := ev.descent.renews(ev.triggers, &e.n.Origin); {
	case renews && last.coversContent(e.n): // its results are now left over; see isOutdated
		x.end, x.removed = *last, false
		x.end.reason, x.end.marks = "", last.marks|markSuperseded
	case last.coversContent(e.n) && slices.ContainsFunc(ev.triggers.list, func(w subscriber) bool { return w.hasUnits }):
		return ev.queue.amend(w.name, e.n, e.path, func(o *outcome) { o.marks |= markCleanedUp })
	case last.coversContent(e.n):
		return nil
	case !renews:
		s.Lost++
		x.end.marks = markTaken
	}
	return ev.queue.noteSent(s, e.path, x)
}

// outcomeBeforeMove returns the entry for the name that one of several hard links has left, or nil.
func (ev *txEvents) outcomeBeforeMove(s *stats, e *event) (*outcome, error) {
	if !e.n.hasLinks() {
		return nil, nil
	}

	from, _, err := entryAt(ev.v, e.oldPath)
	if err != nil {
		return nil, err
	}
	list, err := getOutcomes(ev.v, e.n.Ino)
	return list.of(s.id, e.n, from.link()), err
}

// recordWithheld records an arrival that a function is spared on purpose, if it has a rule for it.
func (ev *txEvents) recordWithheld(w *subscriber, e *event, why verdict) error {
	if e.typ != fs.EventArrive || !w.matches(fs.EventArrive, e.path) {
		return nil
	}
	if why == verdictUndone {
		return ev.recordRestored(w, e.n, e.path)
	}
	if err := ev.queue.record(w.name, e.n, e.path, outcome{verdict: why, covers: e.n.DataVersion}); err != nil {
		return err
	}
	if !ev.undo.redoesCallOf(w.name) {
		return nil
	}

	return ev.queue.amend(w.name, e.n, e.path, func(o *outcome) {
		o.undone = false
		if o.verdict == verdictUndone {
			o.verdict = why
		}
	})
}

// recordWithheldPart is like recordWithheld, for the quiet folder of which the file is a part.
func (ev *txEvents) recordWithheldPart(w *subscriber, e *event, why verdict) error {
	folder, _ := w.quietFolderOf(e.path)
	if e.typ != fs.EventArrive || folder == "" {
		return nil
	}

	n, _, err := ev.find(folder)
	if err != nil {
		return err
	}
	if why == verdictUndone {
		return ev.recordRestored(w, n, folder)
	}
	if isKnown, err := ev.recordSeenPart(w, e, n, folder); isKnown || err != nil {
		return err
	}
	return ev.queue.record(w.name, n, folder, outcome{verdict: why})
}

// dismiss implements fs.SetTrigger.Dismiss.
func (t *txn) dismiss(trigger, file string) error {
	s, err := t.queue.stat(trigger)
	if err != nil || s == nil {
		return orElse(err, fs.E("", fs.KindNotFound, "trigger "+trigger, nil))
	}

	w := t.m.triggers.named(trigger)
	switch {
	case !t.revised():
	case file == "":
		s.RejectedInARow, s.Lost = 0, 0
	case w != nil:
		return t.dismissFile(w, s, file)
	}
	return nil
}

func (t *txn) dismissFile(w *subscriber, s *stats, p string) error {
	n, _, err := t.events.find(p)
	if err != nil || n == nil {
		return orElse(err, fs.E("", fs.KindNotFound, p, nil))
	}

	if n.IsDir() && w.needsFolder && !w.selects(n, p) {
		return t.dismissUnmarked(w, s, n, p)
	}

	selected := w.selects(n, p)
	err = t.events.dismissStray(w, p)
	if err == nil && selected && w.needsFolder {
		err = t.events.eachLate(w, dirOf(p), t.events.dismissStray)
	}
	if err == nil && selected && n.IsDir() && s.id != 0 {
		err = t.noteDismissed(s, n)
	}
	if err != nil {
		return err
	}

	if last, err := t.queue.outcomeAt(s, n, p); err != nil || (last == nil && !selected) {
		return err
	}
	return t.queue.amend(w.name, n, p, func(o *outcome) {
		switch {
		case (o.verdict == verdictRejected || o.isUndone()) && (o.coversContent(n) || !selected):
			o.marks |= markDismissed
		case o.coversContent(n) && o.marks&markOutdated != 0:
			o.marks &^= markOutdated
		case o.coversContent(n) && n.IsDir() && o.seen != 0 && o.marks&markHalfWritten == 0:
			o.marks, o.seen = o.marks|markDismissed, t.c.History.TxNum // it has an unseen file
		case o.coversContent(n):
			o.marks &^= markHalfWritten
		default:
			*o = outcome{verdict: verdictDropped, covers: n.DataVersion, time: t.tx.Time / int64(time.Second), marks: markDismissed}
		}
	})
}
