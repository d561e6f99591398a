package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// notReplayed is the error of the dead letters that stand for a call until it is replayed.
const notReplayed = "its call was taken back by `wakefs function undo --replay`, and has not been replayed; " +
	"repeat that command, or retry this event"

// keepAsLetters implements fs.Undo.Replay.
func (t *txn) keepAsLetters(h *Hold) error {
	t.revised() // earlier releases make no letters

	trigger, err := t.callerOf(h)
	if err != nil {
		return err
	}
	s, err := t.queue.stat(trigger)
	if err != nil || s == nil {
		return orElse(err, fs.E("", fs.KindNotFound, "trigger "+trigger, nil))
	}

	if h.Calls[0].continued() { // it is the only one
		return nil
	}

	t.putHold(h, -1)
	h.Letters, h.Requeued = t.c.NextInvocation, false
	t.putHold(h, 1)

	for _, c := range h.Calls {
		letter := fs.Invocation{ID: t.c.NextInvocation, Trigger: trigger, Event: c.Event, Dead: true, Error: notReplayed}
		t.queue.putInvocation(tagLetter, &letter)
		t.c.NextInvocation++
		s.Dead++
	}
	return nil
}

// queueAgain implements fs.Undo.Again.
func (t *txn) queueAgain(h *Hold, skip []fs.InvocationID, r *fs.OpResult) error {
	if h.UndoneBy == 0 || h.Requeued || len(h.Calls) > 0 && h.Calls[0].continued() && t.revised() {
		return nil
	}

	trigger, err := t.callerOf(h)
	if err != nil {
		return err
	}

	hasLetters := h.Letters != 0 && t.revised()
	for i, c := range h.Calls {
		var id fs.InvocationID
		if hasLetters {
			id, err = t.replaceLetter(h.Letters+fs.InvocationID(i), slices.Contains(skip, c.ID))
		} else {
			id, err = t.queueAnew(trigger, c.Event)
		}
		if err != nil {
			return err
		}
		if id != 0 {
			r.ID++
			r.ID2 = uint64(id)
		}
	}

	t.putHold(h, -1)
	h.Requeued = true
	t.putHold(h, 1)
	return nil
}

// replaceLetter queues the event of a dead letter anew, unless skip is set, and drops the letter. A
// letter that has been retried or dropped needs nothing, and one whose file is gone stays.
func (t *txn) replaceLetter(letter fs.InvocationID, skip bool) (queued fs.InvocationID, err error) {
	var inv fs.Invocation
	if ok, err := load(t.v, key1(nil, tagLetter, letter), inv.Decode); err != nil || !ok {
		return 0, err
	}

	if !skip {
		queued, err = t.queueAnew(inv.Trigger, inv.Event)
		if err != nil || queued == 0 {
			return 0, err
		}
	}
	return queued, t.queue.requeue(&fs.Requeue{IDs: []fs.InvocationID{letter}, Drop: true}, new(fs.OpResult))
}

// queueAnew queues an earlier event for the file that has its path now. It returns 0 if there is
// none, or if the trigger may not know of it.
func (t *txn) queueAnew(trigger string, e fs.Event) (fs.InvocationID, error) {
	e.Time = t.tx.Time
	if e.Type != fs.EventEvery && e.Type != fs.EventRemove {
		a, err := Resolve(t.v, e.Path)
		if k := fs.KindOf(err); k == fs.KindNotFound || k == fs.KindNotDir {
			return 0, nil
		} else if err != nil {
			return 0, err
		}
		e.Ino, e.Mode, e.Version, e.Size, e.UID, e.GID = a.Ino, a.Mode, a.Version, a.Size, a.UID, a.GID
	}

	var queued fs.OpResult
	err := t.enqueueOp(&fs.Enqueue{Trigger: trigger, Event: e}, &queued)
	return fs.InvocationID(queued.ID), err
}
