package sched

import (
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Why returns the present wait of an invocation that is not running. Its Cause is 0 if it follows
// from the invocation or from its trigger's rule. idle says whether idle-time work may run.
func (q *Queue) Why(inv *fs.Invocation, now int64, idle bool) Wait {
	l, r := q.lane(inv.Trigger), q.rules[inv.Trigger]
	if w := q.WaitOf(inv); q.awaited.Has(inv.ID) || w.Until > now {
		return w
	}
	if w, held := l.hold(now); held {
		return w
	}

	early := q.timeline.dueAt(inv, now) > now
	switch {
	case early && inv.Attempt > 0:
		return Wait{Reason: fmt.Sprintf("it waits for attempt %d", inv.Attempt+1)}
	case early:
		return Wait{Reason: "it waits until the file has settled"}
	case q.LimitedUntil(inv.Trigger, now) != 0:
		return Wait{Reason: "it waits for a rate limit"}
	case !q.unblocked(inv, nil):
		return Wait{Reason: "it waits for an earlier event"}
	case r.Idle && !idle:
		return Wait{Reason: "it waits for an idle node"}
	case l.batchDue > now:
		return Wait{Reason: "it waits for its batch to fill"}
	}
	if limit := q.ownLimit(l, &r); limit != "" {
		return Wait{Reason: "it waits for a running call: " + limit}
	}
	return Wait{Reason: "it waits for its turn"}
}

// Throttled returns why a trigger has events that could run, and that wait beside a free slot. It
// returns "" if there are none, or if a wait with a reason of its own holds them.
func (q *Queue) Throttled(trigger string, now int64, free Capacity) string {
	l, r := q.lanes[trigger], q.rules[trigger]
	q.free = free
	if l == nil || len(l.items) == 0 || l.running == 0 || !q.fits(l, &r, now) {
		return ""
	}
	if _, held := l.hold(now); held {
		return ""
	}

	isFree := func(inv fs.Invocation) bool { return q.unblocked(&inv, nil) }
	isOrdered := r.Order == fs.OrderDirectory || r.Order == fs.OrderTrigger
	if isOrdered && !slices.ContainsFunc(l.items, isFree) {
		return fmt.Sprintf("//wake:order %v lets each wait for the one before", r.Order)
	}
	return q.ownLimit(l, &r)
}

// ownLimit returns what keeps a lane from having more calls at once, other than the workers, or "".
func (q *Queue) ownLimit(l *lane, r *Rule) string {
	switch {
	case l.running == 0 || r.Concurrency == 0:
		return ""
	case !r.Scales && l.running >= r.Concurrency:
		return fmt.Sprintf("its concurrency is %d; //wake:concurrency or `function new --concurrency` sets it", r.Concurrency)
	case l.serial > 0 || l.draining:
		return "its calls change the same files, so they run one at a time"
	}
	return ""
}
