package dispatch

import (
	"context"
	"slices"
)

// This file keeps other calls away from one that keeps conflicting. Package retry says when.

// blockOthers begins or ends the exclusive runs of a call.
func (d *Dispatcher) blockOthers(x *execution, on bool) {
	if x.exclusive != on {
		x.exclusive = on
		d.setExclusive(on)
	}
}

// setExclusive blocks or unblocks the start of new calls, for the sake of one that keeps
// conflicting. By then package meta shields it from the changes of programs, but not from other
// functions.
func (d *Dispatcher) setExclusive(on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if on {
		d.mu.exclusive++
		return
	}
	d.mu.exclusive--
	d.mu.cond.Broadcast()
}

// awaitTurn returns when the function's other calls have ended or wait behind this one, or when the
// call is canceled. No further call of the function starts until all of these have ended.
func (d *Dispatcher) awaitTurn(c *activeCall) {
	stop := context.AfterFunc(c.ctx, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.mu.turns.Broadcast()
	})
	defer stop()

	d.mu.Lock()
	defer d.mu.Unlock()

	d.mu.q.Drain(c.trigger.Name)
	c.awaitsTurn = true
	d.mu.turns.Broadcast()

	// The call whose turn it is must find a slot, however many wait.
	if !c.unplaced {
		d.peers.waiting++
		defer func() { d.peers.waiting-- }()
	}
	for c.ctx.Err() == nil && !d.hasTurnLocked(c) {
		d.mu.turns.Wait()
	}
	c.awaitsTurn = false
}

func (d *Dispatcher) hasTurnLocked(c *activeCall) bool {
	at := slices.Index(d.mu.calls, c)
	for i, other := range d.mu.calls {
		if other.trigger.Name == c.trigger.Name && (i < at || !other.awaitsTurn) {
			return false
		}
	}
	return true
}
