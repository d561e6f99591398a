package sched

import (
	"container/heap"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// An Outage is the wait of a call for a server that is unreachable or busy.
type Outage struct {
	Trigger string
	Cause   string          // empty if the last run has failed for another reason
	Busy    bool            // the server responds, so one success does not show that it has room
	Asked   bool            // the function has chosen the delay, so it does not end early
	Since   int64           // the first run that found a server unavailable
	Tries   int             // how many runs have; 0 if there was no outage
	Call    fs.InvocationID // the first of the call; a batch stays together, and so keeps its key
}

// MaxOutage is how long a call waits for a server before its failures use up attempts.
const MaxOutage = 24 * time.Hour

const (
	firstOutageRetry   = time.Second
	longestOutageRetry = 5 * time.Minute
)

// OutageBackoff returns the delay before the next try of a call that has waited for a server for
// some time. It is at least as long as the last run took, since all of that run's work is repeated.
func OutageBackoff(waited, took time.Duration) time.Duration {
	return max(min(waited/2, longestOutageRetry), firstOutageRetry, took)
}

// Outage returns the longest wait for a server among a trigger's invocations.
func (q *Queue) Outage(trigger string) (longest Outage, ok bool) {
	if l := q.lanes[trigger]; l == nil || l.retrying+l.running+l.held == 0 {
		return longest, false
	}
	for id, p := range q.postponed {
		o := p.Outage
		if o.Trigger != trigger || o.Cause == "" || !q.known[id] {
			continue
		}
		if !ok || o.Since < longest.Since || o.Since == longest.Since && o.Call < longest.Call {
			longest, ok = o, true
		}
	}
	return longest, ok
}

// endOutage records that the last run of an invocation has used up an attempt.
func (q *Queue) endOutage(id fs.InvocationID) {
	if p, ok := q.postponed[id]; ok {
		p.Outage.Cause = ""
		q.postponed[id] = p
	}
}

// resumeAfter ends the backoff of the invocations that wait for the same unreachable server as a
// call that has just ended.
func (q *Queue) resumeAfter(ended Outage) {
	if ended.Cause != "" && !ended.Busy {
		q.resume(func(o *Outage) bool { return o.Trigger == ended.Trigger && o.Cause == ended.Cause })
	}
}

// resume makes the invocations that wait for a server due at once, if match selects them.
func (q *Queue) resume(match func(*Outage) bool) {
	for _, w := range q.delayed {
		if p := q.postponed[w.inv.ID]; p.Outage.Cause != "" && !p.Outage.Asked && match(&p.Outage) {
			p.Until = 1 // 0 would mean no wakeup
			w.due = p.Until
			q.postponed[w.inv.ID] = p
		}
	}
	heap.Init(&q.delayed)
}
