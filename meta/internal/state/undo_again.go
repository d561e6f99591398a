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

	u.putHold(h, -1)
	h.Letters, h.Requeued = u.c.NextInvocation, false
	u.putHold(h, 1)

	for _, c := range h.Calls {
		letter := fs.Invocation{ID: u.c.NextInvocation, Trigger: trigger, Event: c.Event, Dead: true}
		u.c.NextInvocation++
		if isOwed, err := u.isUndoneAlready(s, &c); err != nil {
			return err
		} else if isOwed {
			continue
		}

		letter.Event.Step = 0
		u.queue.setFailure(&letter, fs.StageFailed, notReplayed)
		u.queue.putInvocation(tagLetter, &letter)
		s.Dead++
	}
	return nil
}

// isUndoneAlready reports whether the undo of a later step, or of a later call for the same file,
// stands for an invocation.
func (u *txUndo) isUndoneAlready(s *stats, c *Call) (bool, error) {
	n, err := u.queue.fileOf(&c.Event)
	if err != nil || u.replay {
		return false, err
	}
	if n != nil && c.Event.Type == fs.EventArrive {
		last, err := u.queue.outcomeAt(s, n, c.Event.Path)
		return last.isUndone() && last.call >= c.ID, err
	}

	lastStep, err := RecordOfCall(u.v, c.ID)
	if fs.KindOf(err) == fs.KindNotFound {
		return false, nil
	}
	return c.continued() && lastStep.UndoneBy != 0, err
}

// queueAgain implements fs.Undo.Again.
func (u *txUndo) queueAgain(h *Hold, op *fs.Undo, r *fs.OpResult) error {
	if h.UndoneBy == 0 || h.Requeued {
		return nil
	}

	trigger, err := u.callerOf(h)
	if err != nil {
		return err
	}

	for i, c := range h.Calls {
		var id fs.InvocationID
		skip := slices.Contains(op.Skip, c.ID) && u.revised()
		if h.Letters != 0 && u.revised() {
			id, err = u.replaceLetter(h.Letters+fs.InvocationID(i), skip)
		} else if !skip {
			id, err = u.queueAnew(trigger, c.Event, !op.Replay)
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

// presentPath returns the path for which an event is repeated: its own, unless its file has been
// renamed since, and a rule selects the new name.
func (u *txUndo) presentPath(trigger string, e *fs.Event) (string, error) {
	w := u.m.triggers.named(trigger)
	if w == nil || !IsAboutContent(e) || u.replay {
		return e.Path, nil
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
		if visible && (e.IsNamed() || w.selects(n, p) || w.matches(e.Type, p)) {
			now = p
		}
		return err
	})
	return now, err
}

// replaceLetter queues the event of a dead letter anew, unless skip is set, and drops the letter.
// One that has been retried or dropped needs nothing, and one whose file is gone stays.
func (u *txUndo) replaceLetter(letter fs.InvocationID, skip bool) (queued fs.InvocationID, err error) {
	var inv fs.Invocation
	if ok, err := load(u.v, key1(nil, tagLetter, letter), inv.Decode); err != nil || !ok {
		return 0, err
	}

	if !skip {
		queued, err = u.queueAnew(inv.Trigger, inv.Event, false)
		if err != nil || queued == 0 {
			return 0, err
		}
	}
	return queued, u.queue.requeue(&fs.Requeue{IDs: []fs.InvocationID{letter}, Drop: true}, new(fs.OpResult))
}

// queueAnew queues an earlier event at its present path. It returns 0 if that has no file, or if
// the trigger may not know of it.
func (u *txUndo) queueAnew(trigger string, e fs.Event, asJob bool) (_ fs.InvocationID, err error) {
	if e.Path, err = u.presentPath(trigger, &e); err != nil {
		return 0, err
	}
	e.Time = u.tx.Time
	if u.revised() {
		e = Repeated(e, asJob)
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
	err = u.enqueueOp(&fs.Enqueue{Trigger: trigger, Event: e}, &queued)
	return fs.InvocationID(queued.ID), err
}

// Repeated returns the event of an undone call as it is queued again. All events of one undo must
// agree in asJob, whatever they were before, or some would overtake the others.
func Repeated(e fs.Event, asJob bool) fs.Event {
	e.Step = 0
	if e.IsJob() != asJob {
		e.FromJob, e.Pass = asJob, min(e.Pass, fs.PassOfOne)
	}
	return e
}

// IsAboutContent reports whether an event stands for its file under any name.
func IsAboutContent(e *fs.Event) bool {
	return e.Ino != 0 && e.Type&(fs.EventArrive|fs.EventClose|fs.EventCreate) != 0
}
