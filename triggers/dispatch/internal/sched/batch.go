package sched

import (
	"github.com/wakefs/wakefs/fs"
)

// pickBatch returns a batch that is ready: it is full, its oldest event has waited long enough, or
// it is a retry. A failed batch is never mixed with other events. Its members are recognized by
// their common RetryAt, or their Outage. Resumed events that have waited for a server join one
// batch instead. It takes the items from from on.
func (q *Queue) pickBatch(l *lane, r *Rule, from int, now int64) []fs.Invocation {
	if now < l.batchDue && len(l.items) < r.Batch {
		return nil // not due, and newer events cannot change that
	}
	l.batchDue = 0
	var call []fs.Invocation
	var taken []int
	mine := make(map[fs.InvocationID]bool)
	size, full := 0, false
	reach := l.reach()
	if len(l.lines) > 0 { // any number may be blocked in their lines
		reach = len(l.items)
	}
	for i := from; i < len(l.items) && i < from+reach+r.Batch && !full; i++ {
		inv := l.items[i]
		isResumed := q.isResumed(&inv)
		if isResumed && l.isResuming() || len(call) > 0 && isResumed != q.isResumed(&call[0]) {
			continue
		}
		if len(call) > 0 && (inv.Attempt != call[0].Attempt || inv.Retrying() && inv.RetryAt != call[0].RetryAt) {
			continue
		}
		if len(call) > 0 && !isResumed && q.WaitOf(&inv).Outage.Call != q.WaitOf(&call[0]).Outage.Call {
			continue
		}
		if !q.unblocked(&inv, mine) {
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
		full = len(call) >= r.Batch
	}
	if len(call) == 0 {
		return nil
	}
	if !full && q.priorityOf(l, &call[0]) != urgent && !call[0].Retrying() && q.WaitOf(&call[0]).Outage.Tries == 0 {
		if due := q.oldest(call) + int64(r.BatchWait); now < due {
			l.batchDue = due
			for _, inv := range call {
				q.yield(&inv)
			}
			return nil
		}
	}
	if q.isResumed(&call[0]) {
		l.resuming = call[0].ID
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

// oldest returns since when the first of some first attempts has been ready.
func (q *Queue) oldest(call []fs.Invocation) int64 {
	since := q.timeline.settledAt(&call[0])
	for i := 1; i < len(call); i++ {
		since = min(since, q.timeline.settledAt(&call[i]))
	}
	return since
}
