package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// This file records the arrivals that end with a call.
//
// A call finds its file by the event's path. Under `arrive` that path may have another file by now,
// or none. So a record goes to the file that the call has seen, and the event's own file is missed.

// txCall is what the Acks of a Tx know of their call.
type txCall struct {
	// inputs has the inode at the path of each arrival before the call's changes, or 0. It is nil for
	// the Ack of a watch, whose command has made its changes before.
	inputs map[fs.InvocationID]fs.Ino
	// parts has the other files of each unit at that time, if they are to be recorded.
	parts map[fs.InvocationID][]part
	// overlapping has the arrivals for which the call has read old bytes (outcome_overlap.go).
	overlapping []fs.InvocationID

	examined bool
	read     map[fs.Ino]bool   // the inodes with a precondition
	copies   map[fs.Ino]fs.Ino // the first file that was cloned from each
}

// findInputs must be called before the first operation. It refuses a call that is a repetition.
func (t *txn) findInputs() error {
	if len(t.tx.Chain) == 0 || t.replay || t.m.NoEvents {
		return nil
	}

	for _, op := range t.tx.Ops {
		ack, isAck := op.(*fs.Ack)
		if !isAck {
			continue
		}

		var inv fs.Invocation
		_, err := load(t.v, key1(nil, tagInvocation, ack.ID), inv.Decode)
		if err == nil && inv.Event.Type == fs.EventArrive {
			err = t.findInput(ack, &inv)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *txn) findInput(ack *fs.Ack, inv *fs.Invocation) (err error) {
	err = orElse(t.findParts(ack, inv), t.noteOverlap(inv))
	if err != nil || ack.Step > 0 { // a step may have moved it
		return err
	}

	if t.call.inputs == nil {
		t.call.inputs = make(map[fs.InvocationID]fs.Ino)
	}
	_, t.call.inputs[inv.ID], err = entryAt(t.v, inv.Event.Path)
	if err := orElse(err, t.refuseRepetition(ack, inv)); err != nil {
		return err
	}
	return t.noteLossAtCall(*inv, t.call.inputs[inv.ID])
}

// examineCall returns t.call with all fields set.
func (t *txn) examineCall() *txCall {
	c := &t.call
	if c.examined {
		return c
	}

	c.examined, c.read, c.copies = true, make(map[fs.Ino]bool), make(map[fs.Ino]fs.Ino)
	for i := range t.tx.Pre {
		if p := &t.tx.Pre[i]; p.Kind != fs.PreEntry {
			c.read[p.Ino] = true
		}
	}
	for _, op := range slices.Backward(t.tx.Ops) {
		if clone, ok := op.(*fs.Clone); ok {
			c.copies[clone.Src] = clone.Dst
		}
	}
	return c
}

// hasTouched reports whether the call has read or changed an inode, which may be nil.
func (t *txn) hasTouched(n *inode) bool {
	return n != nil && (n.changed || t.examineCall().read[n.Ino])
}

// wroteNothing reports whether the Tx has changed no file so far.
func (t *txn) wroteNothing() bool {
	return len(t.entries) == 0 && !slices.ContainsFunc(t.inodes.list, func(n *inode) bool { return n.changed })
}

// recordAck records the last call of an invocation, and counts a rejection.
func (t *txn) recordAck(op *fs.Ack, inv *fs.Invocation, s *stats) error {
	q, e := &t.queue, &inv.Event
	reason, err := q.rejection(op, inv)
	if err != nil {
		return err
	}
	if e.Type != fs.EventArrive {
		return q.countRejection(s, e, nil, reason != "")
	}

	input, err := t.inputOf(inv, s)
	if err != nil {
		return err
	}
	if _, isFirstStep := t.call.inputs[inv.ID]; input == nil && !isFirstStep {
		return orElse(q.countRejection(s, e, nil, reason != ""), t.recordReaped(op, inv, reason))
	}
	n, now, err := t.successorOf(inv, input, reason != "")
	if err != nil {
		return err
	}
	if err := q.countRejection(s, e, n, reason != ""); err != nil || input == nil {
		return err
	}

	o := t.outcomeOfCall(op, inv, n, reason)
	// A call can end under the former name of a function, which has no rules.
	if w := q.m.named(inv.Trigger); w != nil && len(w.on) > 0 && now != "" && !w.selects(n, now) {
		o.aside = folderHash(now)
	}
	if o.aside != 0 && now != e.Path {
		o.sentTo = e.Path
	}

	if reason == "" {
		if err := t.recordOnce(op, inv, n, &o); err != nil {
			return err
		}
	}
	if err := t.endLoss(s, input); err != nil {
		return err
	}

	hasOtherNames := now == "" && n.Nlink > 0 // which keep their own records
	if !hasOtherNames {
		err = q.record(inv.Trigger, n, now, o)
	} else if w := q.m.named(inv.Trigger); w != nil && o.isOnce(w, n) {
		err = q.recordSkipped(w, n, "/", &o) // a call for one of them would be a repetition
	}
	if err == nil && reason != "" {
		err = q.keepEvent(inv, inv.ID, s, n)
	}
	if err == nil && reason != "" && now != "" && dirOf(now) != dirOf(e.Path) {
		err = t.noteAside(s, e.Path, now)
	}
	return orElse(err, t.noteCalled(inv, input, n, now, o))
}

// recordReaped records the end of an arrival whose inode was freed between its steps.
func (t *txn) recordReaped(op *fs.Ack, inv *fs.Invocation, reason string) error {
	e := &inv.Event
	n := &inode{Attr: fs.Attr{Ino: e.Ino, Mode: e.Mode, Version: e.Version, DataVersion: e.Version}}
	mayReturn, err := hasImages(t.v, n.Ino)
	if err != nil || n.Ino == 0 || t.replay {
		return err
	}

	o := t.outcomeOfCall(op, inv, n, reason)
	if mayReturn && reason == "" {
		err = t.recordOnce(op, inv, n, &o)
	}
	if mayReturn && err == nil {
		err = t.queue.record(inv.Trigger, n, "", o)
	}
	return orElse(err, t.noteCalled(inv, n, n, "", o))
}

func (t *txn) outcomeOfCall(op *fs.Ack, inv *fs.Invocation, n *inode, reason string) outcome {
	o := outcome{call: inv.ID, covers: t.coveredBy(&inv.Event, n), version: briefVersion(op.Version), overwritten: n.Overwritten}
	if reason != "" {
		o.verdict = verdictRejected
		o.reason = strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "")
	}
	if op.HalfWritten {
		o.marks |= markHalfWritten
	}
	if n.IsRegular() && n.Size == 0 {
		o.marks |= markEmpty
	}
	if op.Certain {
		o.marks |= markCertain
	}
	// A call with a read view commits although its file has grown meanwhile.
	if n.IsRegular() && o.covers >= n.DataVersion && (inv.AddedUp || !op.Certain) {
		o.size = n.Size
	}
	if op.Step == 0 && t.wroteNothing() {
		o.marks |= markWroteNothing
	}
	if o.marks&markWroteNothing != 0 && !inv.AddedUp {
		o.marks |= markIdle
	}
	if w := t.m.triggers.named(inv.Trigger); n.IsDir() || (w != nil && w.hasParts()) {
		o.seen = t.lastSeenByCall()
	}
	return o
}

// briefVersion returns what records keep of a function's version.
func briefVersion(version string) string { return version[:min(len(version), versionInBrief)] }

// inputOf returns the file that the call for an arrival has seen, or nil. If that is not the
// event's own file, it records this as missed.
func (t *txn) inputOf(inv *fs.Invocation, s *stats) (*inode, error) {
	own, err := t.queue.fileOf(&inv.Event)
	atPath, known := t.call.inputs[inv.ID]
	if err != nil || !known || atPath == inv.Event.Ino || t.hasTouched(own) {
		return own, err
	}

	other, err := t.queue.fileOf(&fs.Event{Ino: atPath})
	if err != nil {
		return nil, err
	}
	if !t.hasTouched(other) || other.Mode&fs.ModeType != inv.Event.Mode&fs.ModeType {
		other = nil
	}

	// The call has acted on its event alone, or on an earlier view. That must not happen twice either.
	w := t.m.triggers.named(inv.Trigger)
	if w != nil && (w.once || inv.AddedUp) && own != nil && other == nil {
		if isGone, err := t.hasFoundGone(inv.Event.Path); !isGone || err != nil {
			return own, err
		}
	}
	return other, t.queue.recordDrop(fs.SkipOutOfReach, inv, s)
}

// hasFoundGone reports whether the call has looked up a path, and has found a name of it missing.
func (t *txn) hasFoundGone(p string) (bool, error) {
	names := strings.Split(p, "/")
	for _, pre := range t.tx.Pre {
		if pre.Kind != fs.PreEntry || pre.Child != 0 || !slices.Contains(names, pre.Name) {
			continue
		}
		folder, err := Path(t.v.Base(), pre.Ino)
		if unlessNotFound(err) != nil || (err == nil && Within(p, below(folder, pre.Name))) {
			return true, err
		}
	}
	return false, nil
}

// successorOf returns what a call has made of its input, which may be nil, and its path, or "" if
// the call has removed it. That is the input, or the file that has replaced it, as with sed -i. A
// rejected file may also have moved as a copy, if the function does not own it.
func (t *txn) successorOf(inv *fs.Invocation, input *inode, rejected bool) (n *inode, now string, err error) {
	sentTo := inv.Event.Path
	if input == nil {
		return nil, "", nil
	}
	if atPath := t.call.inputs[inv.ID]; atPath == input.Ino && len(t.entries) == 0 {
		return input, sentTo, nil // nothing has moved
	}
	if input.Nlink > 0 && !input.hasLinks() && !input.dropped {
		now, err = t.path(input)
		return input, now, err
	}

	n, _, err = t.events.find(sentTo)
	if err != nil || n == input || (n != nil && n.made) {
		return n, sentTo, err
	}
	if input.Nlink > 0 && !input.dropped {
		now, err = t.path(input)
		return input, now, err
	}

	if rejected && t.examineCall().copies[input.Ino] != 0 {
		n, err = t.inode(t.call.copies[input.Ino])
		if err == nil && n.made && n.Nlink > 0 && n.Size == input.Size {
			now, err = t.path(n)
			return n, now, err
		}
	}
	return input, "", unlessNotFound(err)
}

// coveredBy returns the version of a file that the call for an event has handled. That is the
// event's, unless the call has read or written the present content. Anything else would hide a
// write during the call.
func (t *txn) coveredBy(e *fs.Event, n *inode) fs.Version {
	if n.Ino == e.Ino && n.DataVersion <= e.Version {
		return e.Version
	}
	if n.Ino != e.Ino || n.data || t.examineCall().read[n.Ino] {
		return n.DataVersion
	}
	return e.Version
}

// noteAside notes the folder into which a call has moved a rejected file. If it has kept the file's
// subfolders, that is the folder above those.
func (t *txn) noteAside(s *stats, from, to string) error {
	from, to = dirOf(from), dirOf(to)
	for dirOf(from) != "/" && dirOf(to) != "/" && baseOf(from) == baseOf(to) {
		from, to = dirOf(from), dirOf(to)
	}

	_, dir, err := entryAt(t.v, to)
	if dir != 0 && s.id != 0 {
		s.noteAside(dir)
	}
	return err
}

// rejection returns why a call has rejected its file, or "". The Ack in an old log does not say
// so if the call was for a failure.
func (q *txQueue) rejection(op *fs.Ack, inv *fs.Invocation) (string, error) {
	if op.Report.Error != "" || !inv.GivenUp() {
		return op.Report.Error, nil
	}

	tr, err := q.trigger(inv.Trigger)
	if err != nil || tr == nil || tr.Deployed > inv.RetryAt { // a later version may have tried again
		return "", err
	}
	return fs.NotProcessed, nil
}

// countRejection updates a function's counters after the call for an event of n, which may be nil.
// Only a call for a file's content ends a row of rejections, and one upload counts once in it.
func (q *txQueue) countRejection(s *stats, e *fs.Event, n *inode, rejected bool) error {
	isForContent := e.Type&(fs.EventArrive|fs.EventClose|fs.EventCreate) != 0
	if !rejected && isForContent && s.RejectedInARow > 0 && q.revised() {
		s.RejectedInARow = 0
	}
	if !rejected || !q.revised() {
		return nil
	}

	s.Rejected++
	last, err := q.repeated(s, e, n)
	if last != nil && last.verdict == verdictRejected {
		return err
	}

	s.RejectedInARow++
	copy(s.row[1:], s.row[:])
	s.row[0] = 0
	if n != nil && n.Nlink > 0 && !n.dropped {
		s.row[0] = n.Ino
	}
	return err
}
