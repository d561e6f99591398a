package dispatch

import (
	"fmt"
	"math/bits"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/calllog"
	"github.com/wakefs/wakefs/triggers/internal/egress"
	"github.com/wakefs/wakefs/triggers/internal/run"
	"github.com/wakefs/wakefs/triggers/internal/sched"
	"github.com/wakefs/wakefs/triggers/internal/wait"
)

// A call that fails while one of its servers is unreachable or busy is postponed, and uses no
// attempt, unless its script sets //wake:attempts. The node that runs the call reports the outage,
// and the leader decides. As with wake.RetryAfter, the wait is only in the leader's memory: it
// writes nothing to the metadata, and a new leader tries at once and begins the wait anew.

// continueOutage returns the wait of a call, including the run that has just failed, and
// whether its cause has changed.
func (d *Dispatcher) continueOutage(call []fs.Invocation, found *egress.Outage) (o sched.Outage, changed bool) {
	if found == nil {
		return o, false
	}

	d.mu.Lock()
	last := d.mu.q.WaitOf(&call[0])
	d.mu.Unlock()

	o = sched.Outage{
		Cause: found.Cause, Busy: found.Busy, Since: last.Outage.Since,
		Tries: last.Outage.Tries + 1, Call: call[0].ID,
	}
	if o.Tries == 1 {
		o.Since = d.now()
	}
	return o, o.Cause != last.Outage.Cause
}

// awaitServer postpones a call that has found a server unavailable. It returns nil if the call has
// waited too long, and then adds that to the failure.
func (d *Dispatcher) awaitServer(call []fs.Invocation, failure *run.FunctionError, e *calllog.Entry) (again []fs.Invocation) {
	outage, changed := d.continueOutage(call, failure.Outage)
	waited := time.Duration(d.now() - outage.Since)
	if waited >= sched.MaxOutage {
		failure.Msg += fmt.Sprintf("\nit has waited for %.0f hours, and %s", waited.Hours(), outage.Cause)
		return nil
	}

	delay := max(sched.OutageBackoff(waited, e.Wall).Round(time.Second), failure.Outage.RetryAfter)
	reason := strings.TrimRight(failure.Msg, "\n") + "\n" + outage.Cause
	again = d.delay(call, sched.Wait{
		Reason: wait.Reason{Cause: wait.Server, Detail: run.ClipTo(reason, maxBatchError)},
		Until:  d.now() + int64(delay), Outage: outage, Ran: true,
	})

	e.Result = calllog.ResultPostponed
	e.Error = fmt.Sprintf("again in %v: %s", delay, reason)
	if outage.Tries > 1 {
		e.Error += fmt.Sprintf(" (try %d in %v)", outage.Tries, waited.Round(time.Second))
	}
	// Thousands of events may be tried hundreds of times each, which would flush the log. It gets
	// the tries 1, 2, 4, 8 and so on, and those that have another cause than the last.
	if changed || bits.OnesCount(uint(outage.Tries)) == 1 {
		d.record(e)
	} else {
		calllog.CountOnly(d.o.Output, e)
	}
	return again
}

// obeyServer holds all calls of a function for as long as a server has asked. Its Retry-After
// limits the client, and not one request (RFC 6585).
func (d *Dispatcher) obeyServer(t *fs.Trigger, found *egress.Outage) {
	if found == nil || found.RetryAfter == 0 {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	if d.mu.triggers[t.Name].Version == t.Version {
		pause := fmt.Sprintf("%s, and has asked for a pause of %v", found.Cause, found.RetryAfter)
		reason := wait.Reason{Cause: wait.Server, Detail: pause}
		d.mu.q.Hold(t.Name, sched.Wait{Reason: reason, Until: d.now() + int64(found.RetryAfter)}, d.now())
	}
}
