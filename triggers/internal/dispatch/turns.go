package dispatch

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/triggers/internal/run"
)

// Calls that change the same file conflict: one commits, and the others are repeated. With many at
// once, the last would use up its attempts that way. So a call that keeps losing waits until it is
// the only one of its function that runs.

// needsTurn reports whether the next run of a call should be the only one of its function, given
// the call's conflicts so far, and how many of its runs were long.
func needsTurn(conflicts, longRuns int) bool { return longRuns >= 2 || conflicts >= run.MaxConflicts/2 }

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
