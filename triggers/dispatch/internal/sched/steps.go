package sched

import (
	"maps"

	"github.com/wakefs/wakefs/fs"
)

// An invocation keeps its ID and its order keys from one step to the next, as it does for a retry.

func (l *lane) noteStep(inv *fs.Invocation) {
	if inv.Event.Step > 0 {
		l.stepping[inv.ID] = inv.Event.Step
		l.joinLine(inv)
	}
}

// startStep forgets what has happened to an invocation in its earlier steps. due is when the new
// one may run.
func (q *Queue) startStep(l *lane, inv *fs.Invocation, due, now int64) {
	if due <= now && !q.awaited.Has(inv.ID) {
		delete(l.waits, inv.ID)
	}
	delete(l.raised, inv.ID)
	l.forgetReturned(inv)
	l.noteStep(inv)
}

// Stepping returns how many steps have been finished, for each of a trigger's invocations that has
// asked for another.
func (q *Queue) Stepping(trigger string) map[fs.InvocationID]uint64 {
	if l := q.lanes[trigger]; l != nil {
		return maps.Clone(l.stepping)
	}
	return nil
}
