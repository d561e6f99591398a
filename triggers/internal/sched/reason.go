package sched

import (
	"fmt"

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
	return Wait{Reason: "it waits for its turn"}
}
