package sched

import (
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// An Outage is the wait of a call for a server that is unreachable or busy.
type Outage struct {
	Cause string          // empty if the last run has failed for another reason
	Busy  bool            // the server responds, so one success does not show that it has room
	Since int64           // the first run that found a server unavailable
	Tries int             // how many runs have; 0 if there was no outage
	Call  fs.InvocationID // the first of the call; a batch stays together, and so keeps its key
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
	l := q.lanes[trigger]
	if l == nil {
		return longest, false
	}
	for id, w := range l.waits {
		o := w.Outage
		if o.Cause == "" || !q.known[id] {
			continue
		}
		if !ok || o.Since < longest.Since || o.Since == longest.Since && o.Call < longest.Call {
			longest, ok = o, true
		}
	}
	return longest, ok
}

// endOutage records that the last run of an invocation has used up an attempt.
func (l *lane) endOutage(id fs.InvocationID) {
	if w := l.waits[id]; w != nil {
		w.Outage.Cause = ""
	}
}

// resumeAfter ends the backoff of the invocations that wait for the same unreachable server as a
// call that has just ended.
func (q *Queue) resumeAfter(l *lane, ended Outage) {
	if ended.Cause == "" || ended.Busy {
		return
	}
	q.endPostponements(l, func(_ fs.InvocationID, w *Wait) bool {
		return w.Cause == wait.Server && w.Outage.Cause == ended.Cause
	})
}
