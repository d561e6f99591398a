package state

import (
	"github.com/wakefs/wakefs/fs"
)

// These operations change the queue, and also need the Tx's history or its events.

func (t *txn) dropTrigger(op *fs.DropTrigger) error {
	if err := t.queue.dropTrigger(op); err != nil {
		return err
	}
	if err := t.events.dropUnitNotes(op.Name); err != nil {
		return err
	}
	return t.events.dropMarks(op.Name)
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
	if err := t.noteCall(op, &inv); err != nil {
		return err
	}
	t.events.loop.continues(&inv)
	if err := t.queue.endDebounce(&inv); err != nil {
		return err
	}
	if op.Again && t.revised() {
		t.queue.advance(&inv)
		return nil
	}

	t.queue.deleteInvocation(tagInvocation, &inv)
	s, err := t.queue.stat(inv.Trigger)
	if err != nil || s == nil {
		return err
	}
	s.Done++
	s.Backlog--
	if err := t.recordAck(op, &inv, s); err != nil {
		return err
	}
	return t.events.noteSuccess(&inv, s.Done)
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
	if id, inFolder, err := t.events.enqueueInFolder(tr.Name, &op.Event); inFolder || err != nil {
		r.ID = uint64(id)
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
	t.queue.addPending(&inv, s)
	r.ID = uint64(inv.ID)
	n, err := t.queue.fileOf(&inv.Event)
	if err != nil {
		return err
	}
	return t.queue.lowerSince(tr.Name, tr.Deployed, n)
}
