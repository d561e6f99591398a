package dispatch

import (
	"context"
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/registry"
)

// errCanceled ends a call, and is the error of its dead letters.
var errCanceled = errors.New("canceled by `wakefs function cancel`")

// Cancel stops a function's running calls, on whichever node: those that handle the given events,
// or all if there are none. The events of these calls become dead letters, and Cancel returns their
// number once the calls have ended. A call that commits first is not counted. It is KindNotFound if
// one of the events is not running.
func (d *Dispatcher) Cancel(ctx context.Context, trigger string, ids []fs.InvocationID) (events int, err error) {
	calls, err := d.callsOf(trigger, ids)
	if len(calls) == 0 {
		return 0, err
	}
	// A call may have returned its events to the queue in the meantime.
	defer d.Forget(trigger)
	var stopped []*activeCall
	for _, c := range calls {
		// The events die first. That decides between this and the call's commit, and keeps a new
		// leader from running them.
		d.mu.Lock()
		call := c.invocations
		d.mu.Unlock()
		n, err := d.bury(ctx, call)
		if err != nil {
			return events, err
		}
		events += n
		if n > 0 {
			c.cancel(errCanceled)
			stopped = append(stopped, c)
		}
	}
	for _, c := range stopped {
		select {
		case <-c.ended:
		case <-ctx.Done():
			return events, ctx.Err()
		}
	}
	return events, d.Refresh(ctx)
}

// callsOf returns the active calls that Cancel selects.
func (d *Dispatcher) callsOf(trigger string, ids []fs.InvocationID) (calls []*activeCall, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range ids {
		if c := d.underway[id]; c == nil || c.invocations[0].Trigger != trigger {
			return nil, fs.Errorf("function", fs.KindNotFound, trigger, "the function is not running for event %d; "+
				"see `wakefs function waiting`, and discard a waiting event with `wakefs function drop`", id)
		}
	}
	for _, c := range d.calls {
		named := slices.ContainsFunc(ids, func(id fs.InvocationID) bool { return d.underway[id] == c })
		if named || len(ids) == 0 && c.invocations[0].Trigger == trigger {
			calls = append(calls, c)
		}
	}
	return calls, nil
}

// bury makes dead letters of those invocations of a call that are still waiting, and returns their
// number.
func (d *Dispatcher) bury(ctx context.Context, call []fs.Invocation) (int, error) {
	tx := &fs.Tx{Time: d.o.Clock()}
	for _, inv := range registry.StillWaiting(ctx, d.o.Meta, call) {
		tx.Ops = append(tx.Ops,
			&fs.Fail{ID: inv.ID, Attempt: inv.Attempt, Dead: true, Report: fs.Report{Error: errCanceled.Error()}})
	}
	if len(tx.Ops) == 0 {
		return 0, nil
	}
	_, err := d.o.Meta.Propose(ctx, tx, fs.Committed)
	if fs.KindOf(err) == fs.KindConflict { // the call has just ended
		return 0, nil
	}
	return len(tx.Ops), err
}
