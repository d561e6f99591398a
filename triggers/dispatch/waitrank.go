package dispatch

import (
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
)

// This file ranks the reasons for which events wait. Package wait words them.

// Waits returns why a function's events wait, most urgent first: what holds them all, the oldest
// outage of a server, the longest wait that may need a person, a rate limit, and what leaves
// workers idle.
func (d *Dispatcher) Waits(trigger string) []wait.Wait {
	d.mu.Lock()
	defer d.mu.Unlock()

	list, now := d.standstillLocked(trigger), d.now()
	if o, ok := d.mu.q.Outage(trigger); ok {
		list = append(list, wait.Wait{Reason: wait.Reason{Cause: wait.Outage, Detail: o.Cause}, Since: d.timeOf(o.Since)})
	}
	if w, ok := d.mu.q.LongestWait(trigger, now); ok {
		list = append(list, wait.Wait{Reason: w.Reason, Since: d.timeOf(w.Since)})
	}
	if until := d.mu.q.LimitedUntil(trigger, now); until != 0 {
		list = append(list, wait.Wait{Reason: wait.Reason{Cause: wait.RateLimit}, Until: d.timeOf(until)})
	}
	if r := d.mu.q.Throttled(trigger, now, d.capacityLocked()); r.Cause != "" {
		list = append(list, wait.Wait{Reason: d.adviseThrottleLocked(trigger, r)})
	}
	return list
}

// WaitsOf returns why an invocation is not running, most urgent first. The last is the invocation's
// own wait, which has Until if its call was postponed. The others hold its whole function.
func (d *Dispatcher) WaitsOf(inv *fs.Invocation) []wait.Wait {
	d.mu.Lock()
	defer d.mu.Unlock()

	now := d.now()
	own := wait.Wait{Reason: d.mu.q.Why(inv, now, d.mu.idle || d.peers.anyIdleLocked())}
	if w := d.mu.q.WaitOf(inv); isPostponed(&w, now) {
		own.Until = d.timeOf(w.Until)
	}
	return append(d.standstillLocked(inv.Trigger), own)
}

func isPostponed(w *sched.Wait, now int64) bool { return w.Until > now && !w.Cause.OfCluster() }

// standstillLocked returns why no event of a function can run until a person acts, or a node has
// its image.
func (d *Dispatcher) standstillLocked(trigger string) (list []wait.Wait) {
	t := d.mu.triggers[trigger]
	if t.Disabled {
		list = append(list, wait.Wait{Reason: wait.Reason{Cause: wait.Disabled}})
	}
	if registry.IsMissing(&t) {
		list = append(list, wait.Wait{Reason: wait.Reason{Cause: wait.NoScript}})
	}

	why := d.whyUnrunnableLocked(trigger)
	if why == "" {
		return list
	}
	if w, ok := d.unpackingLocked(trigger); ok {
		return append(list, w)
	}
	return append(list, wait.Wait{Reason: wait.Reason{Cause: wait.Grant, Detail: why}})
}

// timeOf converts a time by now to one by Options.Clock.
func (d *Dispatcher) timeOf(at int64) time.Time { return time.Unix(0, at+d.wallOffset()) }
