package dispatch

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/dispatch/wait"
)

// This file keeps the names of earlier releases compiling.

// Deprecated: Use SetPeers.
func (d *Dispatcher) Meet(ctx context.Context, now []Peer) { d.SetPeers(ctx, now) }

// Deprecated: The dispatcher learns from the change feed that a file is closed.
func (d *Dispatcher) Released(ino fs.Ino) { d.changed(fs.Change{Ino: ino}) }

// Deprecated: Arrivals are merged whether or not they have been fetched.
func (d *Dispatcher) AwaitFetch(ctx context.Context) error { return ctx.Err() }

// Deprecated: Use WaitsOf.
func (d *Dispatcher) Reason(inv *fs.Invocation) string { return d.WaitsOf(inv)[0].Text() }

// Deprecated: Use WaitsOf.
func (d *Dispatcher) WaitsForWriter(inv *fs.Invocation) bool {
	list := d.WaitsOf(inv)
	return list[len(list)-1].Own
}

// Deprecated: Use WaitsOf.
func (d *Dispatcher) Postponed(id fs.InvocationID) (until time.Time, reason string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	w := d.mu.q.WaitByID(id)
	if !isPostponed(&w, d.now()) {
		return time.Time{}, ""
	}
	return d.timeOf(w.Until), w.Text()
}

// Deprecated: Use Waits.
func (d *Dispatcher) LongestWait(trigger string) (reason string, waited time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()

	w, ok := d.mu.q.LongestWait(trigger, d.now())
	if !ok {
		return "", 0
	}
	return w.Text(), time.Duration(d.now() - w.Since)
}

// Deprecated: Use Waits.
func (d *Dispatcher) PostponedFor(trigger string) time.Duration {
	_, waited := d.LongestWait(trigger)
	return waited
}

// Deprecated: Use Waits.
func (d *Dispatcher) ServerWait(trigger string) (cause string, since time.Time) {
	w := wait.Find(d.Waits(trigger), wait.Outage)
	return w.Detail, w.Since
}

// Deprecated: Use Waits.
func (d *Dispatcher) Unrunnable(trigger string) string {
	return wait.Find(d.Waits(trigger), wait.Grant).Detail
}

// Deprecated: Use Waits.
func (d *Dispatcher) Limited(trigger string) time.Time {
	return wait.Find(d.Waits(trigger), wait.RateLimit).Until
}

// Deprecated: Use Waits.
func (d *Dispatcher) Throttled(trigger string) string {
	for _, w := range d.Waits(trigger) {
		if text := w.Throttle(); text != "" {
			return text
		}
	}
	return ""
}
