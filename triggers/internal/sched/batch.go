package sched

import (
	"github.com/wakefs/wakefs/fs"
)

// pickBatch takes the invocations of a batch, if there is one to run: it is full, or its oldest event has waited
// for long enough, or it failed before. What failed is retried with nothing else: the members of such a batch have one
// RetryAt, which no others have.
func (q *Queue) pickBatch(l *line, r *Rule, now int64) []fs.Invocation {
	if now < l.ripe && len(l.items) < r.Batch {
		return nil // it was looked at, and what came since is younger
	}
	l.ripe = 0
	var call []fs.Invocation
	var taken []int
	mine := make(map[fs.InvocationID]bool)
	size, full := 0, false
	oldest := int64(0)
	for i := 0; i < len(l.items) && i < maxSkip+r.Batch && !full; i++ {
		inv := l.items[i]
		if len(call) > 0 && (inv.Attempt != call[0].Attempt || inv.Attempt > 0 && inv.RetryAt != call[0].RetryAt) {
			continue
		}
		if !q.free(&inv, mine) {
			continue
		}
		if q.eventSize != nil {
			size += q.eventSize(&inv.Event)
		}
		if size > q.maxBatchSize && len(call) > 0 {
			full = true
			break
		}
		q.claim(&inv)
		mine[inv.ID] = true
		call, taken = append(call, inv), append(taken, i)
		if since := max(inv.Event.Time, inv.RetryAt); oldest == 0 || since < oldest {
			oldest = since
		}
		full = len(call) >= r.Batch
	}
	if len(call) == 0 {
		return nil
	}
	if ripe := oldest + int64(r.BatchWait); !full && call[0].Attempt == 0 && now < ripe {
		l.ripe = ripe
		for _, inv := range call {
			q.yield(&inv)
		}
		return nil
	}
	kept := l.items[:0]
	for i, inv := range l.items {
		if len(taken) > 0 && taken[0] == i {
			taken = taken[1:]
			continue
		}
		kept = append(kept, inv)
	}
	l.items = kept
	return call
}
