package sched

import (
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// This file has the waits for the events of other functions (fs/stage.go). Each invocation waits
// for one event at a time, so the waits form chains. No chain is ever closed to a circle: one wait
// in it gives up its event for good. That is a wait for a result if there is one, because the unit
// whose event it awaits needs the waiter's own result first.

type stageWaits struct {
	of      map[fs.InvocationID]*StageWait // by waiter
	waiters map[subject]map[fs.InvocationID]bool
	// stepping has the waiter of each trigger that has last kept its order keys.
	stepping map[string]fs.InvocationID
	reviewed fs.InvocationID // see StageWaits
}

// A StageWait is the response to a query with one reader.
type StageWait struct {
	Waiter string // the trigger of that reader
	Query  fs.StageQuery
	fs.OpenEvent
}

// A subject is what an event shares with those that may supersede it.
type subject struct{ trigger, path string }

// Await adds to the wait that Park has entered: it also ends with an event of another function. If
// the event waits for the invocation itself, Await may add it to Wait.Except instead, and end the
// wait.
func (q *Queue) Await(inv *fs.Invocation, awaited StageWait) (waits bool) {
	e := awaited.OpenEvent
	if chain := q.chainFrom(&e, inv); len(chain) > 0 && chain[len(chain)-1] == nil {
		at := slices.IndexFunc(chain, func(w *StageWait) bool { return w != nil && w.ByResult })
		if e.ByResult || at < 0 {
			w := q.lane(inv.Trigger).waits[inv.ID]
			w.Except = append(slices.Clip(w.Except), e.ID)
			q.stopAwaiting(inv.ID)
			return false
		}
		q.Wake(chain[at].Query.Readers) // it will find the circle itself
	}

	s := &q.stages
	if s.of == nil {
		s.of, s.waiters = make(map[fs.InvocationID]*StageWait), make(map[subject]map[fs.InvocationID]bool)
		s.stepping = make(map[string]fs.InvocationID)
	}
	key := subject{e.Trigger, e.Path}
	if s.waiters[key] == nil {
		s.waiters[key] = make(map[fs.InvocationID]bool)
	}
	s.of[inv.ID], s.waiters[key][inv.ID] = &awaited, true
	if inv.Event.Step > 0 {
		s.stepping[inv.Trigger] = inv.ID
	}
	return true
}

// chainFrom returns the waits that lead on from an event. The last is nil if they lead to inv,
// which may be nil itself.
func (q *Queue) chainFrom(e *fs.OpenEvent, inv *fs.Invocation) (chain []*StageWait) {
	for e.State == fs.FileWaiting {
		w := q.stages.of[e.ID]
		mayBeBehindStep := w == nil && q.rules[e.Trigger].Order > fs.OrderNone
		if inv != nil && (e.ID == inv.ID || mayBeBehindStep && inv.Event.Step > 0 && e.Trigger == inv.Trigger) {
			return append(chain, nil)
		}
		if mayBeBehindStep {
			w = q.stages.of[q.stages.stepping[e.Trigger]]
		}
		if w == nil || slices.Contains(chain, w) {
			break
		}
		chain, e = append(chain, w), &w.OpenEvent
	}
	return chain
}

// stopAwaiting removes an invocation from the indexes of what it waits for.
func (q *Queue) stopAwaiting(id fs.InvocationID) {
	q.awaited.Delete(id)
	w := q.stages.of[id]
	if w == nil {
		return
	}

	key := subject{w.Trigger, w.Path}
	delete(q.stages.of, id)
	delete(q.stages.waiters[key], id)
	if len(q.stages.waiters[key]) == 0 {
		delete(q.stages.waiters, key)
	}
}

// WakeWaitersOf ends the waits for the events of a trigger at a path.
func (q *Queue) WakeWaitersOf(trigger, path string) {
	if waiters := q.stages.waiters[subject{trigger, path}]; len(waiters) > 0 {
		q.Wake(slices.Sorted(maps.Keys(waiters)))
	}
}

// StageWaits returns up to limit of the waits. Further calls return the others in turn. The caller
// must check them, since the queue does not learn of all that ends such a wait.
func (q *Queue) StageWaits(limit int) []StageWait {
	ids := slices.Sorted(maps.Keys(q.stages.of))
	first, _ := slices.BinarySearch(ids, q.stages.reviewed+1)

	list := make([]StageWait, min(limit, len(ids)))
	for i := range list {
		q.stages.reviewed = ids[(first+i)%len(ids)]
		list[i] = *q.stages.of[q.stages.reviewed]
	}
	return list
}

// AwaitsStage reports whether an invocation of a trigger waits for another function.
func (q *Queue) AwaitsStage(trigger string) bool {
	for _, w := range q.stages.of {
		if w.Waiter == trigger {
			return true
		}
	}
	return false
}

// reasonOf returns the Reason of a wait. For a chain, that names the event at its end.
func (q *Queue) reasonOf(id fs.InvocationID, w *Wait) wait.Reason {
	first := q.stages.of[id]
	if first == nil {
		return w.Reason
	}

	last := first
	if chain := q.chainFrom(&first.OpenEvent, nil); len(chain) > 0 {
		last = chain[len(chain)-1]
	}
	return wait.ForStage(&last.OpenEvent)
}
