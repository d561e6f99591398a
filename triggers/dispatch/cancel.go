package dispatch

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/retry"
	"github.com/wakefs/wakefs/triggers/run"
)

// errCanceled ends a call, and is the error of its dead letters.
var errCanceled = errors.New(retry.CanceledText)

// Cancel stops a function's running calls, on whichever node: those that handle the given events,
// or all if there are none. An event counts as running between its steps too. The events of these
// calls become dead letters, and Cancel returns their number once the calls have ended. A call that
// commits its last step first is not counted. It is KindNotFound if one of the events is not
// running.
func (d *Dispatcher) Cancel(ctx context.Context, trigger string, ids []fs.InvocationID) (events int, err error) {
	calls, err := d.callsOf(trigger, ids)
	if len(calls) == 0 {
		return 0, err
	}
	// A call may have returned its events to the queue in the meantime.
	defer d.Forget(trigger)

	var stopped []*activeCall
	for _, call := range calls {
		// The events die first. That decides between this and the call's commit, and keeps a new
		// leader from running them.
		dead, err := d.bury(ctx, call)
		if err != nil {
			return events, err
		}
		if len(dead) == 0 {
			continue
		}
		events += len(dead)

		d.mu.Lock()
		c, t := d.mu.underway[dead[0].ID], d.mu.triggers[trigger]
		d.mu.Unlock()
		if c != nil {
			c.cancel(errCanceled)
			stopped = append(stopped, c)
		} else {
			e := run.EntryOf(dead, &t, d.o.Clock())
			d.recordCanceled(dead, &e)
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

func (d *Dispatcher) recordCanceled(call []fs.Invocation, e *funcapi.Entry) {
	e.Result = funcapi.ResultDead
	e.Error = errCanceled.Error()
	d.letters.add(call)
	d.record(e)
}

// callsOf returns the events of the calls that Cancel selects.
func (d *Dispatcher) callsOf(trigger string, ids []fs.InvocationID) (calls [][]fs.Invocation, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	stepping := d.mu.q.Stepping(trigger)
	for _, id := range ids {
		if c := d.mu.underway[id]; stepping[id] == 0 && (c == nil || c.invocations[0].Trigger != trigger) {
			return nil, fs.Errorf("function", fs.KindNotFound, trigger, "the function is not running for event %d; "+
				"see `wakefs function waiting`, and discard a waiting event with `wakefs function drop`", id)
		}
	}

	for _, c := range d.mu.calls {
		named := slices.ContainsFunc(ids, func(id fs.InvocationID) bool { return d.mu.underway[id] == c })
		if named || len(ids) == 0 && c.invocations[0].Trigger == trigger {
			calls = append(calls, c.invocations)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(stepping)) {
		if d.mu.underway[id] == nil && (len(ids) == 0 || slices.Contains(ids, id)) {
			calls = append(calls, []fs.Invocation{{ID: id, Trigger: trigger}}) // StillWaiting completes it
		}
	}
	return calls, nil
}

// bury makes dead letters of those invocations of a call that are still waiting, and returns them.
func (d *Dispatcher) bury(ctx context.Context, call []fs.Invocation) ([]fs.Invocation, error) {
	for {
		call = registry.StillWaiting(ctx, d.o.Meta, call)
		if len(call) == 0 {
			return nil, nil
		}

		tx := &fs.Tx{Time: d.o.Clock()}
		report := fs.Report{Error: errCanceled.Error(), Stage: fs.StageFailed}
		for _, inv := range call {
			tx.Ops = append(tx.Ops, &fs.Fail{ID: inv.ID, Attempt: inv.Attempt, Dead: true, Report: report})
		}
		_, err := d.o.Meta.Propose(ctx, tx, fs.Committed)
		if err == nil {
			return call, nil
		}
		if fs.KindOf(err) != fs.KindConflict { // else the call, or its step, has just ended
			return nil, err
		}
	}
}
