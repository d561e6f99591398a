package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// notReplayed is the error of the dead letters that stand for a call until it is replayed.
const notReplayed = "its call was taken back by `wakefs function undo --replay`, and has not been replayed; " +
	"repeat that command, or retry this event"

// keepAsLetters implements fs.Undo.Replay.
func (u *txUndo) keepAsLetters(h *Hold) error {
	trigger, err := u.callerOf(h)
	if err != nil {
		return err
	}
	s, err := u.queue.stat(trigger)
	if err != nil || s == nil {
		return orElse(err, fs.E("", fs.KindNotFound, "trigger "+trigger, nil))
	}

	if h.Calls[0].continued() { // it is the only one
		return nil
	}

	u.putHold(h, -1)
	h.Letters, h.Requeued = u.c.NextInvocation, false
	u.putHold(h, 1)

	for _, c := range h.Calls {
		letter := fs.Invocation{ID: u.c.NextInvocation, Trigger: trigger, Event: c.Event, Dead: true}
		u.queue.setFailure(&letter, fs.StageFailed, notReplayed)
		u.queue.putInvocation(tagLetter, &letter)
		u.c.NextInvocation++
		s.Dead++
	}
	return nil
}

// queueAgain implements fs.Undo.Again.
func (u *txUndo) queueAgain(h *Hold, op *fs.Undo, r *fs.OpResult) error {
	if h.UndoneBy == 0 || h.Requeued || len(h.Calls) > 0 && h.Calls[0].continued() && u.revised() {
		return nil
	}

	trigger, err := u.callerOf(h)
	if err != nil {
		return err
	}

	hasLetters := h.Letters != 0 && u.revised()
	for i, c := range h.Calls {
		if c.Event.Path, err = u.pathOfInput(trigger, &c); err != nil {
			return err
		}

		var id fs.InvocationID
		if hasLetters {
			id, err = u.replaceLetter(h.Letters+fs.InvocationID(i), c.Event.Path, slices.Contains(op.Skip, c.ID))
		} else {
			id, err = u.queueUnlessOver(trigger, &c, !op.Replay)
		}
		if err != nil {
			return err
		}
		if id != 0 {
			r.ID++
			r.ID2 = uint64(id)
		}
	}

	u.putHold(h, -1)
	h.Requeued = true
	u.putHold(h, 1)
	return nil
}

// pathOfInput returns the path for which a call is repeated. That is its event's, unless the file
// has been renamed, and the call has spared it the arrival under its new name (outcome_once.go).
func (u *txUndo) pathOfInput(trigger string, c *Call) (string, error) {
	e, w := &c.Event, u.m.triggers.named(trigger)
	list, err := getOutcomes(u.v, e.Ino)
	wasSpared := slices.ContainsFunc(list, func(o outcome) bool {
		return o.ledger == o.ledger.main() && o.call == c.ID && o.marks&markSkippedAgain != 0
	})
	if err != nil || !wasSpared || w == nil {
		return e.Path, err
	}
	if _, atPath, err := entryAt(u.v, e.Path); err != nil || atPath == e.Ino {
		return e.Path, err
	}
	n, err := u.queue.fileOf(e)
	if err != nil || n == nil || n.Nlink == 0 {
		return e.Path, err
	}

	now := e.Path
	err = u.eachPath(n, maxEventLinks, func(p string) error {
		visible, err := u.ownerSees(w, p)
		if visible && w.selects(n, p) && u.revised() {
			now = p
		}
		return err
	})
	return now, err
}

// queueUnlessOver queues the event of a call anew, unless a person has dismissed its file, or a
// later delivery or call has superseded it.
func (u *txUndo) queueUnlessOver(trigger string, c *Call, asJob bool) (fs.InvocationID, error) {
	list, err := getOutcomes(u.v, c.Event.Ino)
	isOver := slices.ContainsFunc(list, func(o outcome) bool {
		return o.call == c.ID && o.marks&(markDismissed|markSuperseded) != 0
	})
	if err != nil || (isOver && u.revised()) {
		return 0, err
	}
	return u.queueAnew(trigger, c.Event, asJob, c.ID+1)
}

// replaceLetter queues the event of a dead letter anew for a path, unless skip is set, and drops
// the letter. One that has been retried or dropped needs nothing, and one whose file is gone stays.
func (u *txUndo) replaceLetter(letter fs.InvocationID, p string, skip bool) (queued fs.InvocationID, err error) {
	var inv fs.Invocation
	if ok, err := load(u.v, key1(nil, tagLetter, letter), inv.Decode); err != nil || !ok {
		return 0, err
	}

	if !skip {
		inv.Event.Path = p
		queued, err = u.queueAnew(inv.Trigger, inv.Event, false, 0)
		if err != nil || queued == 0 {
			return 0, err
		}
	}
	return queued, u.queue.requeue(&fs.Requeue{IDs: []fs.InvocationID{letter}, Drop: true}, new(fs.OpResult))
}

// queueAnew queues an earlier event for the file that has its path now. It returns 0 if there is
// none, or if the trigger may not know of it. All events of one undo must agree in asJob, whatever
// they were before, or some would overtake the others. unlessFrom is as in fs.Enqueue.
func (u *txUndo) queueAnew(trigger string, e fs.Event, asJob bool, unlessFrom fs.InvocationID) (fs.InvocationID, error) {
	e.Time = u.tx.Time
	if e.IsJob() != asJob && u.revised() {
		e.FromJob, e.Pass = asJob, min(e.Pass, fs.PassOfOne)
	}

	if e.Type != fs.EventEvery && e.Type != fs.EventRemove {
		a, err := Resolve(u.v, e.Path)
		if k := fs.KindOf(err); k == fs.KindNotFound || k == fs.KindNotDir {
			return 0, nil
		} else if err != nil {
			return 0, err
		}
		e.Ino, e.Mode, e.Version, e.Size, e.UID, e.GID = a.Ino, a.Mode, a.Version, a.Size, a.UID, a.GID
	}

	var queued fs.OpResult
	err := u.enqueueOp(&fs.Enqueue{Trigger: trigger, Event: e, UnlessFrom: unlessFrom}, &queued)
	return fs.InvocationID(queued.ID), err
}
