package sched

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// Why returns why an invocation is not running. idle says whether idle-time work may run.
func (q *Queue) Why(inv *fs.Invocation, now int64, idle bool) wait.Reason {
	l, r := q.lane(inv.Trigger), q.rules[inv.Trigger]
	if w := q.WaitOf(inv); q.awaited.Has(inv.ID) || w.Until > now {
		return q.reasonOf(inv.ID, &w)
	}
	if w, held := l.hold(now); held {
		return w.Reason
	}
	for _, key := range q.orderKeys(inv) { // a step keeps its keys while it waits for another function
		if holder := q.busy[key]; q.stages.of[holder] != nil {
			return q.reasonOf(holder, l.waits[holder])
		}
	}

	early := q.timeline.dueAt(inv, now) > now
	switch {
	case early && inv.Retrying():
		return wait.Reason{Cause: wait.Retry, Number: int(inv.Attempt) + 1}
	case early:
		return wait.Reason{Cause: wait.Settle}
	case q.LimitedUntil(inv.Trigger, now) != 0:
		return wait.Reason{Cause: wait.RateLimit}
	case !q.unblocked(inv, nil), q.isResumed(inv) && l.isResuming():
		return wait.Reason{Cause: wait.Order, Detail: r.Order.String()}
	case r.Idle && !idle:
		return wait.Reason{Cause: wait.Idle}
	case l.batchDue > now:
		return wait.Reason{Cause: wait.Batch}
	}
	if limit := q.ownLimit(l, &r); limit.Cause != "" {
		return limit
	}
	return wait.Reason{Cause: wait.Turn}
}

// Throttled returns why a trigger has events that could run, and that wait beside a free slot. It
// returns zero if there are none, or if a wait with a reason of its own holds them.
func (q *Queue) Throttled(trigger string, now int64, free Capacity) wait.Reason {
	l, r := q.lanes[trigger], q.rules[trigger]
	q.free = free
	if l == nil || len(l.items) == 0 || l.running == 0 || !q.fits(l, &r, now) {
		return wait.Reason{}
	}
	if _, held := l.hold(now); held {
		return wait.Reason{}
	}

	isFree := func(inv fs.Invocation) bool { return q.unblocked(&inv, nil) }
	if OrdersFiles(r.Order) && !slices.ContainsFunc(l.items, isFree) {
		return wait.Reason{Cause: wait.Order, Detail: r.Order.String()}
	}
	return q.ownLimit(l, &r)
}

// ownLimit returns what keeps a lane from having more calls at once, other than the workers.
func (q *Queue) ownLimit(l *lane, r *Rule) wait.Reason {
	switch {
	case l.running == 0 || r.Concurrency == 0:
		return wait.Reason{}
	case !r.Scales && l.running >= r.Concurrency:
		return wait.Reason{Cause: wait.Concurrency, Number: r.Concurrency}
	case l.serial > 0 || l.draining:
		return wait.Reason{Cause: wait.SameFiles}
	}
	return wait.Reason{}
}
