package state

import (
	"github.com/wakefs/wakefs/fs"
)

// These operations change the queue, and also need the Tx's history or its events.

func (t *txn) dropTrigger(op *fs.DropTrigger) error {
	if err := t.queue.handOver(op); err != nil {
		return err
	}
	if err := t.queue.dropTrigger(op); err != nil {
		return err
	}
	if err := t.events.dropNotes(op.Name); err != nil {
		return err
	}
	return t.events.dropMarks(op.Name)
}

func (t *txn) setTrigger(op *fs.SetTrigger) error {
	if op.Dismiss {
		return t.dismiss(op.Name, op.File)
	}
	return t.queue.setTrigger(op)
}

func (t *txn) requeue(op *fs.Requeue, r *fs.OpResult) error {
	isRetry := !op.Drop && op.To == ""
	for i := 0; (isRetry || (op.Drop && op.Overtaken)) && i < len(op.IDs); i++ {
		if err := t.noteLoss(op, op.IDs[i]); err != nil {
			return err
		}
	}
	return t.queue.requeue(op, r)
}

func (t *txn) ack(op *fs.Ack) error {
	inv, err := t.queue.pending(op.ID, op.Attempt)
	if err != nil {
		return err
	}
	if op.Step != inv.Event.Step {
		return fs.Errorf("", fs.KindConflict, "", "invocation %d is not at step %d", op.ID, op.Step)
	}
	if err := t.queue.refuseRevoked(inv.Trigger, op.Version); err != nil {
		return err
	}
	if err := t.queue.refuseDisturbed(&inv); err != nil {
		return err
	}
	if err := t.undo.noteCall(op, &inv); err != nil {
		return err
	}
	t.events.follows(&inv)
	t.passOverlapOn(op)
	if op.Sources != nil {
		t.events.descent.sources = *op.Sources
	}
	if err := t.queue.endDebounce(&inv); err != nil {
		return err
	}
	inv.AddedUp = inv.AddedUp || op.AddsUp
	if err := t.noteHabit(op, &inv); err != nil {
		return err
	}
	if op.Again && t.revised() {
		return t.advance(&inv)
	}

	t.queue.deleteInvocation(tagInvocation, &inv)
	t.queue.endSteps(&inv)
	s, err := t.queue.stat(inv.Trigger)
	if err != nil || s == nil {
		return err
	}
	s.Done++
	s.Backlog--
	if err := t.recordAck(op, &inv, s); err != nil {
		return err
	}
	return orElse(t.events.noteSuccess(&inv, s.Done), t.noteStage(&inv, s))
}

// advance moves a pending invocation to its next step. It keeps its ID, and so its place in the
// order of events.
func (t *txn) advance(inv *fs.Invocation) error {
	next := fs.Invocation{ID: inv.ID, Trigger: inv.Trigger, Event: inv.Event, Follows: inv.Follows, Deleted: inv.Deleted}
	next.AddedUp, next.Descent = inv.AddedUp, inv.Descent
	t.queue.unindexAnnounced(inv)
	next.Event.Step++
	next.Event.Input = fs.Content{}

	if inv.Event.Type&(fs.EventArrive|fs.EventClose) != 0 {
		n, _, err := t.events.find(inv.Event.Path)
		if err != nil {
			return err
		}
		if n != nil && n.IsRegular() {
			next.Event.Input = fs.Content{Ino: n.Ino, Version: n.DataVersion}
			t.beginToFollow(&next, n)
		}
		t.queue.watchSteps(inv, n != nil && n.IsDir())
	}

	t.set(key1(t.key[:0], tagInvocation, next.ID), next.Append(t.buf[:0]))
	return nil
}

// enqueueOp queues an invocation that was not caused by a file change.
func (t *txn) enqueueOp(op *fs.Enqueue, r *fs.OpResult) error {
	tr, err := t.queue.trigger(op.Trigger)
	if err != nil {
		return err
	}
	s, err := t.queue.stat(op.Trigger)
	if err != nil {
		return err
	}
	if tr == nil || s == nil || tr.Version == "" {
		return fs.E("", fs.KindNotFound, "trigger "+op.Trigger, nil)
	}
	if ok, err := t.events.mayKnow(tr, op.Event.Path); !ok {
		return err // nothing is queued, and the result has no ID
	}

	w := t.events.triggers.named(tr.Name)
	if folder := t.events.folderFor(w, &op.Event); folder != "" {
		id, err := t.events.enqueueFolder(w, folder, op)
		r.ID = uint64(id)
		return err
	}
	n, err := t.queue.fileOf(&op.Event)
	if err != nil {
		return err
	}
	if handled, err := t.queue.isHandled(op, n); handled || err != nil {
		return err
	}

	if op.Due != 0 {
		if op.Due <= s.Due {
			return fs.Errorf("", fs.KindConflict, "trigger "+op.Trigger, "its schedule is already past this time")
		}
		s.Due = op.Due
	}
	inv := fs.Invocation{Trigger: op.Trigger, Event: op.Event}
	if inv.Event.Pass != 0 && !t.revised() {
		inv.Event.Pass = 0
	}
	if (inv.Event.FromJob || inv.Event.Selector != 0) && !t.revised() {
		inv.Event.FromJob, inv.Event.Selector = false, 0
	}
	if err := t.queue.adoptAgain(&inv, s, n); err != nil {
		return err
	}
	t.queue.addPending(&inv, s)
	r.ID = uint64(inv.ID)
	return t.queue.lowerSince(tr.Name, tr.Deployed, n)
}
