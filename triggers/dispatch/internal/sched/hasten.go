package sched

import (
	"container/heap"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// A call that is postponed usually waits for a person, who replaces a key or starts a server. So
// what a person does to a function ends the delays of its calls: a new version, enabling it, a
// retry, and naming one file with Expedite. An early call does no harm, since a new leader makes
// one too. That includes a pause that a server has asked of the whole function: if the server still
// needs one, it says so again. Only the settle time stays, which keeps half a file from a function.

// overdue is a time that has always passed. 0 would mean that no time ends the wait.
const overdue = 1

// isPostponed reports whether the call itself has run into the wait, and a time ends that.
func (w *Wait) isPostponed() bool {
	return w.Cause == wait.Function || w.Cause == wait.Lock || w.Cause == wait.Server
}

// EndPostponements makes those postponed invocations of a trigger due that have one of the IDs, or
// all if there are none. It returns how many were still postponed.
func (q *Queue) EndPostponements(trigger string, ids []fs.InvocationID, now int64) (n int) {
	l := q.lanes[trigger]
	if l == nil {
		return 0
	}

	delete(l.holds, wait.Server)
	named := q.withBatches(l, ids)
	n = q.endPostponements(l, func(id fs.InvocationID, w *Wait) bool {
		return w.Until > now && (len(ids) == 0 || named[id]) && (q.known[id] || l.reloaded)
	})
	q.Promote(now)
	return n
}

// endPostponements makes the postponed invocations of a lane that match selects due, and counts
// them. The next Promote makes them ready.
func (q *Queue) endPostponements(l *lane, match func(fs.InvocationID, *Wait) bool) int {
	ended := make(map[fs.InvocationID]bool)
	for id, w := range l.waits {
		if w.isPostponed() && match(id, w) {
			w.Until = overdue
			ended[id] = true
		}
	}

	q.endDelays(ended)
	return len(ended)
}

// endDelays makes some invocations due, unless they are settling.
func (q *Queue) endDelays(ids map[fs.InvocationID]bool) {
	for _, item := range q.delayed {
		if item.retry && ids[item.inv.ID] {
			item.due = overdue
		}
	}
	heap.Init(&q.delayed)
}

// withBatches returns some invocations of a lane, and those that were delayed in one call with
// them. A batch must stay together to keep its idempotency key.
func (q *Queue) withBatches(l *lane, ids []fs.InvocationID) map[fs.InvocationID]bool {
	all := make(map[fs.InvocationID]bool, len(ids))
	for _, id := range ids {
		all[id] = true
	}
	if q.rules[l.trigger].Batch == 0 {
		return all
	}

	times := make(map[int64]bool)
	for _, item := range q.delayed {
		if item.retry && all[item.inv.ID] {
			times[item.due] = true
		}
	}
	for _, item := range q.delayed {
		if item.retry && item.inv.Trigger == l.trigger && times[item.due] {
			all[item.inv.ID] = true
		}
	}
	return all
}

// hasten makes an urgent invocation due, with its batch, if it is postponed or backing off.
func (q *Queue) hasten(l *lane, id fs.InvocationID) {
	delete(l.holds, wait.Server)
	all := q.withBatches(l, []fs.InvocationID{id})
	for member := range all {
		if q.known[member] {
			l.raised[member] = urgent
		}
	}

	q.endPostponements(l, func(id fs.InvocationID, _ *Wait) bool { return all[id] })
	q.endDelays(all)
}
