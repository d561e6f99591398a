package state

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Effects that add up happen once for a content. If a call had such effects (fs.Ack.AddsUp), or its
// function has fs.EventUnhandled, its record spares the file a further call when the same content
// arrives again: under a new name, in a moved folder, or from the trash. outcome_parts.go extends
// that to units, outcome_remade.go to the results of other functions, and outcome_copies.go to the
// moves of S3 clients. outcome_overlap.go is about an arrival that is new only in part.
//
// The record may be written while the next arrival is queued or running. So one rule is applied at
// three moments: when an arrival is queued (skipHandled), before its call (RepetitionOf), and at
// the commit of that call (refuseRepetition).

// isSuccessWith reports whether a call that still counts has accepted the present content of n.
func (o *outcome) isSuccessWith(n *inode) bool {
	return o.verdict == verdictDone && !o.undone && o.coversContent(n)
}

// isOnce reports whether the call of an entry must not be repeated for the present content of n.
func (o *outcome) isOnce(w *subscriber, n *inode) bool {
	return o.isUnrepeatable(w) && o.coversContent(n)
}

// isUnrepeatable is isOnce for the content that the entry is about.
func (o *outcome) isUnrepeatable(w *subscriber) bool {
	return (w.once || o.marks&markAddsUp != 0) && o.verdict == verdictDone && !o.undone
}

// once returns such an entry of a ledger, for any name of n, or nil.
func (l outcomes) once(w *subscriber, id ledgerID, n *inode) *outcome {
	at := slices.IndexFunc(l, func(o outcome) bool { return o.ledger == id && o.isOnce(w, n) })
	if at < 0 {
		return nil
	}
	return &l[at]
}

// markAddsUp gives that mark to the entries of a ledger that may lack it wrongly, because a further
// call has shown such effects. The first call of a program may only create its table, and release
// 0.10.0 made no marks. A call that wrote nothing may have left the file for its next name.
func (l outcomes) markAddsUp(id ledgerID) {
	for i := range l {
		if (l[i].ledger == id || l[i].ledger == id.earlier()) && l[i].marks&(markCertain|markWroteNothing) == 0 {
			l[i].marks |= markAddsUp
		}
	}
}

// mayRemake implements fs.Repetition.Remakes.
func (s *stats) mayRemake(w *subscriber) bool {
	return s.remakes != "" && s.remakes == briefVersion(w.version) && !w.once
}

// An arrival is what the rule needs to know of an event that is queued, or about to be.
type arrival struct {
	id      fs.InvocationID
	path    string
	isMoved bool
	isOwn   bool // the function has caused it
}

func arrivalOf(inv *fs.Invocation) arrival {
	return arrival{id: inv.ID, path: inv.Event.Path, isMoved: inv.Event.OldPath != "", isOwn: isSelfCaused(inv)}
}

func isSelfCaused(inv *fs.Invocation) bool {
	chain := inv.Event.Chain
	return len(chain) > 0 && baseOf(chain[len(chain)-1]) == inv.Trigger // see fs.MaxChain
}

// followsNames reports whether a function asks for the renames at a path. It then keeps track of
// where its files are, as a mirror or an index does.
func (w *subscriber) followsNames(p string) bool { return w.matches(fs.EventRename, p) }

// asksAgain reports whether a function wants an arrival of a content that the call of last has
// handled.
func (w *subscriber) asksAgain(a *arrival, n *inode, last *outcome) bool {
	switch {
	case w.once:
		return false
	case w.followsNames(a.path):
		return true
	case a.isMoved:
		return false
	}

	// A function may wake itself by writing a file. And one that hears of removals may have taken
	// its effects back when the file went into the trash.
	mayHaveReturned := n.IsRegular() && !n.hasLinks() && last.call < a.id && !w.hasParts()
	return a.isOwn || (mayHaveReturned && w.matches(fs.EventRemove, a.path))
}

// sparingRecord returns the record that spares the head n an arrival, or nil.
func (w *subscriber) sparingRecord(list outcomes, id ledgerID, n *inode, a *arrival) *outcome {
	last := list.once(w, id, n)
	if last == nil || w.asksAgain(a, n, last) {
		return nil
	}
	return last
}

// skipHandled applies the rule to an event that is about to be queued. A unit is judged only before
// its call, when all of its parts have come.
func (ev *txEvents) skipHandled(w *subscriber, e *event) (handled bool, err error) {
	if e.typ != fs.EventArrive || !e.n.IsRegular() || w.hasParts() || ev.replay {
		return false, nil
	}
	s, err := ev.queue.stat(w.name)
	if err != nil || s == nil || !(s.hasOnce || w.once) || s.mayRemake(w) {
		return false, err
	}

	list, err := getOutcomes(ev.v, e.n.Ino)
	a := arrival{id: ev.c.NextInvocation, path: e.path, isMoved: e.oldPath != "", isOwn: ev.isOwn(w)}
	last := w.sparingRecord(list, s.id, e.n, &a)
	if err != nil || last == nil {
		return false, err
	}

	err = ev.queue.recordSkipped(w, e.n, e.path, last)
	return true, orElse(err, ev.queue.noteSent(s, e.path, sent{event: a.id - 1, ino: e.n.Ino, end: *last}))
}

// recordSkipped gives a name of a handled file the record of its call.
func (q *txQueue) recordSkipped(w *subscriber, n *inode, p string, last *outcome) error {
	return q.amend(w.name, n, p, func(o *outcome) {
		*o = *last
		o.aside, o.sentTo, o.marks = 0, "", o.marks&^markTaken|markSkippedAgain
		if o.time == 0 { // its call is this Tx
			o.time = q.seconds()
		}
	})
}

// recordRepetition implements fs.SkipHandled.
func (q *txQueue) recordRepetition(inv *fs.Invocation, s *stats) error {
	w := q.m.named(inv.Trigger)
	n, err := subjectOf(q.v, inv)
	if err != nil || n == nil || w == nil {
		return err
	}

	list, err := getOutcomes(q.v, n.Ino)
	if !w.once {
		list.markAddsUp(s.id)
	}
	last := list.once(w, s.id, n)
	if last == nil && err == nil {
		var rep fs.Repetition
		if rep, err = w.repetition(q.v, s, inv, n, list); rep.Call != 0 {
			last = &outcome{call: rep.Call, covers: inv.Event.Version, marks: markAddsUp, overwritten: n.Overwritten}
		}
	}
	if err != nil || last == nil {
		return err
	}

	s.hasOnce = true
	err = orElse(q.recordSkipped(w, n, inv.Event.Path, last), q.recordMovedParts(w, s, n, inv.Event.Path, last))
	return orElse(err, q.noteSent(s, inv.Event.Path, sent{event: inv.ID, ino: n.Ino, end: *last}))
}

// subjectOf returns the stored inode that the call for an arrival would get, or nil. That is the
// one at its path, or else the event's own.
func subjectOf(r kv.Reader, inv *fs.Invocation) (*inode, error) {
	_, ino, err := entryAt(r, inv.Event.Path)
	if err != nil {
		return nil, err
	}
	if ino == 0 {
		ino = inv.Event.Ino
	}

	n, err := getInode(r, ino)
	if err != nil || n.Mode&fs.ModeType != inv.Event.Mode&fs.ModeType {
		return nil, unlessNotFound(err)
	}
	return n, nil
}

// mayBeRepetition reports whether the rule applies to an invocation. It does not if a person, a
// schedule or an undo has queued that, nor to a further step.
func mayBeRepetition(inv *fs.Invocation) bool {
	return inv.Announced.Content != 0 && inv.Event.Pass == 0 && inv.Event.Step == 0
}

// RepetitionOf implements fs.Invocations.Repetition.
func RepetitionOf(r kv.Reader, trigger string, id fs.InvocationID, addsUp bool) (rep fs.Repetition, err error) {
	var s stats
	if _, err := load(r, keyString(nil, tagStats, trigger), s.decode); err != nil || !(addsUp || s.mayHaveOnce()) {
		return rep, wrapErr("repetition", trigger, err)
	}
	var inv fs.Invocation
	_, err = load(r, key1(nil, tagInvocation, id), inv.Decode)
	isOfPass := addsUp && inv.Event.Pass != 0 && inv.Event.Step == 0 // it can have an Overlap
	if err != nil || !(mayBeRepetition(&inv) || isOfPass) {
		return rep, wrapErr("repetition", trigger, err)
	}

	// Compiling the rules takes longer than a trivial call, so a new single file does without them.
	var tr fs.Trigger
	if _, err := load(r, keyString(nil, tagTrigger, trigger), tr.Decode); err != nil {
		return rep, wrapErr("repetition", trigger, err)
	}
	n, err := subjectOf(r, &inv)
	if err != nil || n == nil {
		return rep, wrapErr("repetition", trigger, err)
	}
	list, err := getOutcomes(r, n.Ino)
	hasMates := slices.ContainsFunc(tr.On, func(m fs.Match) bool { return len(m.Needs) > 0 })
	isHandled := slices.ContainsFunc(list, func(o outcome) bool { return o.ledger == s.id && o.isSuccessWith(n) })
	isDerived := slices.ContainsFunc(inv.Descent, hasSource) || list.copyEntry(s.id, n.DataVersion) != nil
	mayOverlap := addsUp && (len(list) > 0 || slices.ContainsFunc(inv.Descent, overlaps))
	if err != nil || !(isHandled || hasMates || n.IsDir() || isDerived || mayOverlap || list.isDoubtful(s.id, n)) {
		return rep, wrapErr("repetition", trigger, err)
	}

	if addsUp {
		list.markAddsUp(s.id)
	}
	w := subscriberOf(&tr)
	if !isOfPass {
		rep, err = w.repetition(r, &s, &inv, n, list)
	}
	rep.Remakes = rep.Call != 0 && s.mayRemake(&w)
	if addsUp && rep.Call == 0 && err == nil {
		rep.Overlap, err = w.overlap(r, s.id, &inv, n, list)
	}
	if rep.Overlap != nil && err == nil {
		err = w.describeOverlap(r, &s, &inv, n, list, &rep)
	}
	return rep, wrapErr("repetition", trigger, err)
}

// mayHaveOnce is false if no arrival at the function can be a repetition, because its calls have
// shown that neither they nor later stages have effects that add up.
func (s *stats) mayHaveOnce() bool { return s.hasOnce || s.feeds != "" || s.habit.version == "" }

// repetition applies the rule to the arrival of n, which has the outcomes in list.
func (w *subscriber) repetition(r kv.Reader, s *stats, inv *fs.Invocation, n *inode, list outcomes) (fs.Repetition, error) {
	if call, err := w.remade(r, s.id, inv, n); call != 0 || err != nil {
		return fs.Repetition{Call: call}, err
	}

	a := arrivalOf(inv)
	switch last := w.sparingRecord(list, s.id, n, &a); {
	case list.isDoubtful(s.id, n) && (w.once || !w.followsNames(a.path)):
		return fs.Repetition{Doubtful: true}, nil
	case w.isUnit(n, a.path):
		return w.repetitionOfUnit(r, s, &a, n, list)
	case last != nil:
		return fs.Repetition{Call: last.call}, nil
	}
	return w.repetitionOfCopy(r, s, a.path, n, list)
}

// refuseRepetition applies the rule to a call that is about to commit, before its changes.
func (t *txn) refuseRepetition(ack *fs.Ack, inv *fs.Invocation) error {
	w := t.m.triggers.named(inv.Trigger)
	if w == nil || !mayBeRepetition(inv) {
		return nil
	}
	s, err := t.queue.stat(w.name)
	if err != nil || s == nil || !s.hasOnce {
		return err
	}
	n, err := subjectOf(t.v, inv)
	if err != nil || n == nil {
		return err
	}
	list, err := getOutcomes(t.v, n.Ino)
	if err != nil {
		return err
	}

	rep, err := w.repetition(t.v, s, inv, n, list)
	isRemake := rep.Call != 0 && s.mayRemake(w) && !ack.AddsUp && !ack.Again
	if err == nil && rep != (fs.Repetition{}) && !isRemake {
		return fs.Errorf("", fs.KindConflict, inv.Event.Path, "another call has handled the file since invocation %d began", inv.ID)
	}
	return err
}

// recordOnce completes the record o of a call that has accepted its file, which is now n.
func (t *txn) recordOnce(ack *fs.Ack, inv *fs.Invocation, n *inode, o *outcome) error {
	w := t.m.triggers.named(inv.Trigger)
	s, err := t.queue.ledgerFor(inv.Trigger)
	if err != nil || s == nil || w == nil {
		return err
	}

	addsUp := inv.AddedUp
	if ack.Remakes {
		s.remakes = briefVersion(cmp.Or(ack.Version, w.version))
	} else if addsUp {
		s.remakes = ""
	}
	if !addsUp && s.hasOnce { // a further run that finds nothing to do takes no effect back
		list, err := getOutcomes(t.v, n.Ino)
		if err != nil {
			return err
		}
		last := list.once(w, s.id, n)
		addsUp = last != nil && last.marks&markAddsUp != 0
	}

	s.hasOnce = s.hasOnce || addsUp || w.once
	if addsUp {
		o.marks |= markAddsUp
	}
	if addsUp || w.once {
		if err := t.recordSources(s, inv, o.version); err != nil {
			return err
		}
	}
	if err := t.markIfUnfed(w, inv, o); err != nil {
		return err
	}
	if err := t.recordAtCopy(s, inv, o.marks&marksOfEffect); err != nil {
		return err
	}
	return t.recordParts(w, s, inv, o)
}
