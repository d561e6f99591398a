package dispatch

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/retry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run/gate"
)

// This file enters waits in the table of package sched, and ends those for files.

// dueNow returns invocations for the queue that no time delays.
func dueNow(call []fs.Invocation) []fs.Invocation { return dueAt(call, 0) }

func dueAt(call []fs.Invocation, at int64) []fs.Invocation {
	again := slices.Clone(call)
	for i := range again {
		again[i].RetryAt = at
	}
	return again
}

// delay enters a wait that ends at a time, and returns the invocations for the queue.
func (d *Dispatcher) delay(call []fs.Invocation, w sched.Wait) []fs.Invocation {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.mu.q.Postpone(call, w, d.now())
	return dueAt(call, w.Until)
}

// retryLater delays the invocations of a call that the cluster could not run.
func (d *Dispatcher) retryLater(call []fs.Invocation, reason wait.Reason) []fs.Invocation {
	return d.delay(call, sched.Wait{Reason: reason, Until: d.now() + int64(retry.ClusterRetry)})
}

// awaitFile sends a call that was kept from a file to the gate again, which lets it wait there. The
// gate must get each obstacle, or it would admit the call again at once.
func (d *Dispatcher) awaitFile(ctx context.Context, a *admission, met *gate.Obstacle) []fs.Invocation {
	w := sched.Wait{Reason: met.Reason(), Ran: true}
	if met.Awaited != nil { // each event asks again for itself, by the inode
		w.Met = met
		return d.delay(a.call, w)
	}

	var err error
	met.RealPath, err = d.o.Meta.Path(ctx, met.Ino)
	if registry.IgnoreGone(err) != nil {
		return d.retryLater(a.call, wait.ForMetadata(err))
	}
	if err == nil {
		w.Met = met
	}

	// If some events of a batch are about that file, the others go on without them.
	var about, others []fs.Invocation
	for i, inv := range a.call {
		isOwn := isArrivalOf(&a.shown[i], met.Ino)
		w.Own = w.Own || isOwn
		if isOwn || inv.Event.Path == met.RealPath || inv.Event.OldPath == met.RealPath {
			about = append(about, inv)
		} else {
			others = append(others, inv)
		}
	}
	if about == nil {
		return d.delay(others, w)
	}
	return append(d.delay(about, w), dueNow(others)...)
}

func isArrivalOf(inv *fs.Invocation, ino fs.Ino) bool {
	return inv.Event.Type == fs.EventArrive && inv.Event.Ino == ino && inv.Event.Step == 0
}

// changesPause limits how often changes of files wake the dispatcher.
const changesPause = 5 * time.Millisecond

// followChanges ends the waits for files as those change, until ctx is canceled.
func (d *Dispatcher) followChanges(ctx context.Context) {
	for at := uint64(0); ctx.Err() == nil; {
		changes, next, err := d.o.Feed.Changes(ctx, at)
		if err != nil {
			if ctx.Err() == nil {
				d.o.Log.Warn("cannot follow the changes of files; retrying", "err", err)
			}
			_ = fs.Sleep(ctx, time.Second)
			continue
		}

		if at == 0 { // a wait may have begun before this position
			changes = []fs.Change{{}}
		}
		at = next
		d.changed(changes...)
		_ = fs.Sleep(ctx, changesPause)
	}
}

func (d *Dispatcher) changed(changes ...fs.Change) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, ch := range changes {
		if d.mu.q.Changed(ch) {
			d.mu.cond.Signal()
		}
		d.reviewSoonLocked(d.mu.unfinished.files.Take(ch)...)
	}
}

// EndPostponements makes the postponed events of a function due now: those with the given IDs, or
// all if there are none. It returns their number.
func (d *Dispatcher) EndPostponements(trigger string, ids []fs.InvocationID) int {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, c := range d.mu.calls {
		c.retried = c.retried || c.trigger.Name == trigger && len(ids) == 0
	}
	defer d.mu.cond.Broadcast()
	return d.mu.q.EndPostponements(trigger, ids, d.now())
}

// mayPostpone reports whether a call can still delay its events, or pause its function. It cannot
// if a person has saved a version or asked for a retry while it ran, since that would have ended
// the delay a moment later.
func (d *Dispatcher) mayPostpone(c *activeCall) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !c.retried && d.mu.triggers[c.trigger.Name].Version == c.trigger.Version
}
