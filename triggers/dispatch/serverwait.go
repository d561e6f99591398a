package dispatch

import (
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/retry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
)

// A call that fails while one of its servers is unreachable or busy is postponed, and uses no
// attempt, unless its script sets //wake:attempts. The node that runs the call reports the outage,
// and the leader decides. As with wake.RetryAfter, the wait is only in the leader's memory: it
// writes nothing to the metadata, and a new leader tries at once and begins the wait anew.

// continueOutage returns a call's wait for a server, including the run that has just ended, for the
// scheduler and for retry.Decide. Both are zero unless that run has found a server unavailable.
func (d *Dispatcher) continueOutage(call []fs.Invocation, end run.CallEnd) (sched.Outage, retry.Outage) {
	if end.Failure == nil || end.Failure.Outage == nil {
		return sched.Outage{}, retry.Outage{}
	}

	d.mu.Lock()
	last := d.mu.q.WaitOf(&call[0]).Outage
	d.mu.Unlock()

	found, now := end.Failure.Outage, d.now()
	o := sched.Outage{Cause: found.Cause, Busy: found.Busy, Since: last.Since, Tries: last.Tries + 1, Call: call[0].ID}
	if o.Tries == 1 {
		o.Since = now
	}
	return o, retry.Outage{Tries: o.Tries, Waited: time.Duration(now - o.Since), NewCause: o.Cause != last.Cause}
}

// pauseFunction holds all calls of a function for as long as a server has asked.
func (d *Dispatcher) pauseFunction(t *fs.Trigger, cause string, pause time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.mu.triggers[t.Name].Version == t.Version {
		reason := wait.Reason{Cause: wait.Server, Detail: fmt.Sprintf("%s, and has asked for a pause of %v", cause, pause)}
		d.mu.q.Hold(t.Name, sched.Wait{Reason: reason, Until: d.now() + int64(pause)}, d.now())
	}
}
