package dispatch

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/chain"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// The metadata stops a loop when one of its events gets too deep; see fs.Event.Loop. The scheduler
// runs the deepest first, so that this happens soon. This file keeps the queue current for both.

// loopStopped reports whether some events of a call have become dead letters with their loop. If
// so, the caller must return the others to the queue.
func (d *Dispatcher) loopStopped(c *activeCall) (others []fs.Invocation, stopped bool) {
	if !slices.ContainsFunc(c.invocations, func(inv fs.Invocation) bool { return inv.Event.Loop != 0 }) {
		return nil, false
	}

	others = registry.StillWaiting(c.ctx, d.o.Meta, c.invocations)
	if len(others) == len(c.invocations) {
		return nil, false
	}
	d.Forget(c.trigger.Name)
	return dueNow(others), true
}

// A call of a deep recursion keeps its slot for up to descentWait, until its events are fetched.
const (
	descentWait = time.Second
	descentPoll = time.Millisecond
)

// awaitDescent returns when the events that a committed call has caused have been fetched, if it is
// at least the third run of its function in a chain. Its slot would otherwise go to a sibling. An
// error only costs that order.
func (d *Dispatcher) awaitDescent(ctx context.Context, inv *fs.Invocation) {
	if chain.Runs(chain.Names(inv.Event.Chain), inv.Trigger) < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, descentWait)
	defer cancel()

	unseen, err := d.o.Meta.Waiting(ctx, "", d.fetchedThrough(), fetchLimit, false)
	for err == nil && len(unseen) > 0 && d.fetchedThrough() < unseen[len(unseen)-1].ID {
		err = fs.Sleep(ctx, descentPoll)
	}
}

func (d *Dispatcher) fetchedThrough() fs.InvocationID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.cursor
}
