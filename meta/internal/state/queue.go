package state

import (
	"github.com/wakefs/wakefs/fs"
)

// txQueue is the part of a Tx that changes triggers (queue_triggers.go) and their invocations.
type txQueue struct {
	*txContext
	tree  txTree
	stats table[string, stats]
	m     *matcher
}

// flush writes the counters of the triggers, at the end of the Tx.
func (q *txQueue) flush() {
	for _, s := range q.stats.list {
		if s.gone {
			q.remove(keyString(q.key[:0], tagStats, s.name))
			continue
		}
		q.set(keyString(q.key[:0], tagStats, s.name), s.append(q.buf[:0]))
	}
}

// stats holds a trigger's counters during a Tx.
type stats struct {
	fs.TriggerStats
	ledger
	name string
	gone bool // the trigger was dropped
}

// stat returns a trigger's counters for modification, or nil if there is no such trigger.
func (q *txQueue) stat(name string) (*stats, error) {
	if s := q.stats.get(name); s != nil {
		if s.gone {
			return nil, nil
		}
		return s, nil
	}
	s := &stats{name: name}
	ok, err := load(q.v, keyString(nil, tagStats, name), s.decode)
	if err != nil || !ok {
		return nil, err
	}
	q.stats.add(name, s)
	return s, nil
}

// newStat creates the counters of a new trigger. They include the dead letters of an earlier
// trigger with the same name.
func (q *txQueue) newStat(name string) error {
	s := q.stats.get(name)
	if s == nil {
		s = &stats{}
		q.stats.add(name, s)
	}
	*s = stats{name: name}
	return scan(q.v, []byte{tagLetter}, tagEnd(tagLetter), false, func(k, v []byte) (bool, error) {
		var inv fs.Invocation
		err := parse(k, v, inv.Decode)
		if inv.Trigger == name {
			s.Dead++
		}
		return true, err
	})
}

// addPending stores a pending invocation under the next ID.
func (q *txQueue) addPending(inv *fs.Invocation, s *stats) {
	inv.ID = q.c.NextInvocation
	q.c.NextInvocation++
	s.Queued++
	s.Backlog++
	q.eff.Queued++
	q.putInvocation(tagInvocation, inv)
}

// putInvocation stores and indexes a pending invocation (tagInvocation) or a dead letter
// (tagLetter).
func (q *txQueue) putInvocation(tag byte, inv *fs.Invocation) {
	q.set(key1(q.key[:0], tag, inv.ID), inv.Append(q.buf[:0]))
	q.set(keyOf(q.key[:0], tag, inv.Trigger, inv.ID), nil)
	q.indexFollower(inv)
	if tag == tagLetter && len(inv.Descent) > 0 {
		q.v.Set(keyLetterAt(inv), fs.AppendUint(nil, inv.ID))
	}
	if tag == tagInvocation && inv.Event.Type == fs.EventFolder {
		q.eff.Folders = append(q.eff.Folders, *inv)
	}
}

// deleteInvocation undoes putInvocation.
func (q *txQueue) deleteInvocation(tag byte, inv *fs.Invocation) {
	q.remove(key1(q.key[:0], tag, inv.ID))
	q.remove(keyOf(q.key[:0], tag, inv.Trigger, inv.ID))
	q.unindexFollower(inv)
	if tag == tagLetter && len(inv.Descent) > 0 {
		q.v.Delete(keyLetterAt(inv))
	}
}

// pending returns an invocation that is pending at the given attempt, or KindConflict.
func (q *txQueue) pending(id fs.InvocationID, attempt uint32) (inv fs.Invocation, err error) {
	q.key = key1(q.key[:0], tagInvocation, id)
	ok, err := load(q.v, q.key, inv.Decode)
	if err == nil && (!ok || inv.Attempt != attempt) {
		err = fs.Errorf("", fs.KindConflict, "", "invocation %d is not pending at attempt %d", id, attempt)
	}
	return inv, err
}

// setFailure gives an invocation its error and its stage. The Fail in an old log has no stage.
func (q *txQueue) setFailure(inv *fs.Invocation, stage fs.Stage, text string) {
	inv.Error, inv.StoredStage = text, fs.StageNone
	if stage != fs.StageNone && q.revised() {
		inv.StoredStage = stage
	}
}

func (q *txQueue) fail(op *fs.Fail) error {
	inv, err := q.pending(op.ID, op.Attempt)
	if err != nil {
		return err
	}
	if err := q.endDebounce(&inv); err != nil {
		return err
	}
	inv.Attempt++
	inv.RetryAt, inv.Dead = op.RetryAt, op.Dead
	q.setFailure(&inv, op.Report.Stage, op.Report.Error)
	s, err := q.stat(inv.Trigger)
	if err != nil {
		return err
	}
	if s != nil {
		s.Failed++
	}
	if !op.Dead {
		q.set(key1(q.key[:0], tagInvocation, inv.ID), inv.Append(q.buf[:0]))
		return nil
	}
	if inv.Stage() == fs.StageInterrupted {
		q.endSteps(&inv)
	}
	inv.RetryAt, inv.Event.Selector = 0, inv.Event.Selector.Again()
	q.deleteInvocation(tagInvocation, &inv)
	q.putInvocation(tagLetter, &inv)
	if s != nil {
		s.Backlog--
		s.Dead++
	}
	return nil
}

// requeue retries dead letters or, with Drop, deletes invocations. A dead letter whose trigger no
// longer exists can only be deleted.
func (q *txQueue) requeue(op *fs.Requeue, r *fs.OpResult) error {
	// Even if an expansion has replaced all of the IDs, the caller must then see what it has
	// queued.
	q.eff.Unqueued = q.eff.Unqueued || op.Drop || op.To != ""
	if op.To != "" {
		return q.reassign(op, r)
	}
	for _, id := range op.IDs {
		var inv fs.Invocation
		tag := byte(tagLetter)
		ok, err := load(q.v, key1(nil, tag, id), inv.Decode)
		if err == nil && !ok && op.Drop {
			tag = tagInvocation
			ok, err = load(q.v, key1(nil, tag, id), inv.Decode)
		}
		if err != nil {
			return err
		}
		s, err := q.stat(inv.Trigger)
		if err != nil {
			return err
		}
		if !ok || (s == nil || inv.Lost()) && !op.Drop {
			continue
		}
		r.ID++
		q.deleteInvocation(tag, &inv)
		if tag == tagInvocation {
			if err := q.endDebounce(&inv); err != nil {
				return err
			}
		}
		if op.Drop && op.Successor != 0 && q.revised() {
			if err := q.bequeath(&inv, op.Successor); err != nil {
				return err
			}
		}
		if op.Drop && inv.Stage() != fs.StageInterrupted { // else they have ended
			q.endSteps(&inv)
		}
		switch {
		case s == nil:
			continue
		case tag == tagInvocation:
			s.Backlog--
		default:
			s.Dead--
		}
		if op.Drop {
			if err := q.recordDrop(op.Skip, &inv, s); err != nil {
				return err
			}
			continue
		}
		s.Backlog++
		q.eff.Queued++
		inv.Attempt, inv.RetryAt, inv.Dead = 0, 0, false
		if inv.Event.Type == fs.EventFolder && q.revised() { // a new leader looks only at recent IDs
			inv.ID = q.c.NextInvocation
			q.c.NextInvocation++
		}
		q.putInvocation(tagInvocation, &inv)
		n, err := q.fileOf(&inv.Event)
		if err == nil {
			err = q.lowerSince(inv.Trigger, q.tx.Time, n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reassign moves invocations to another trigger.
func (q *txQueue) reassign(op *fs.Requeue, r *fs.OpResult) error {
	to, err := q.stat(op.To)
	if err != nil {
		return err
	}
	if to == nil {
		return fs.E("", fs.KindNotFound, "trigger "+op.To, nil)
	}

	first := q.c.NextInvocation
	for _, id := range op.IDs {
		var inv fs.Invocation
		tag := byte(tagInvocation)
		ok, err := load(q.v, key1(nil, tag, id), inv.Decode)
		if err == nil && !ok {
			tag = tagLetter
			ok, err = load(q.v, key1(nil, tag, id), inv.Decode)
		}
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		if err := q.reassignOne(tag, &inv, to, first); err != nil {
			return err
		}
		r.ID++
	}
	return nil
}

// reassignOne moves an invocation. For first, see debounceFrom.
func (q *txQueue) reassignOne(tag byte, inv *fs.Invocation, to *stats, first fs.InvocationID) error {
	from, err := q.stat(inv.Trigger)
	if err != nil {
		return err
	}
	if from == nil {
		from = new(stats) // the trigger was dropped, but its dead letters remain
	}
	q.deleteInvocation(tag, inv)
	q.renameCause(inv, to.name)
	if tag == tagLetter {
		from.Dead--
		to.Dead++
		inv.Trigger = to.name
		q.putInvocation(tag, inv)
		return nil
	}
	if err := q.endDebounce(inv); err != nil {
		return err
	}
	from.Backlog--
	inv.ID, inv.Trigger = q.c.NextInvocation, to.name
	if inv.Settling() {
		if err := q.debounceFrom(first, inv, to); err != nil {
			return err
		}
	}
	q.addPending(inv, to)
	n, err := q.fileOf(&inv.Event)
	if err != nil {
		return err
	}
	return q.lowerSince(to.name, q.tx.Time, n)
}
