package dispatch

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
)

// nextStep returns the invocations of a call that has committed and asked to be called again, as
// the metadata has them now, except for fs.Event.Input.
func nextStep(call []fs.Invocation) (again []fs.Invocation) {
	for _, inv := range call {
		inv.Event.Step++
		again = append(again, fs.Invocation{ID: inv.ID, Trigger: inv.Trigger, Event: inv.Event})
	}
	return again
}

// restart replaces an event whose steps were interrupted by one for the first step. It returns the
// invocation if that fails.
func (d *Dispatcher) restart(c *activeCall, v *admit.Verdict) (again []fs.Invocation) {
	inv := v.Inv
	first := &fs.Enqueue{Trigger: inv.Trigger, Event: inv.Event, UnlessFrom: inv.ID + 1}
	first.Event.Step, first.Event.Input, first.Event.Time = 0, fs.Content{}, d.o.Clock()
	v.File.Describe(&first.Event)

	ops := []fs.Op{
		// It conflicts if another leader was first.
		&fs.Fail{ID: inv.ID, Attempt: inv.Attempt, Dead: true, Report: fs.Report{Stage: fs.StageFailed}},
		&fs.Requeue{IDs: []fs.InvocationID{inv.ID}, Drop: true},
	}
	later, err := d.judge.Arrivals.Later(c.ctx, d.o.Meta, inv)
	if later == 0 {
		ops = append(ops, first)
	}
	var res fs.Result
	if err == nil {
		res, err = d.o.Meta.Propose(c.ctx, &fs.Tx{Time: d.o.Clock(), Ops: ops}, fs.Accepted)
	}

	switch {
	case err != nil:
		return d.retryLater([]fs.Invocation{*inv}, wait.ForMetadata(err))
	case later == 0 && res.Ops[2].ID == 0:
		d.recordDropped(inv, &c.trigger, "its new content has been handled")
	default:
		d.recordDropped(inv, &c.trigger, fmt.Sprint("it begins again as invocation ", cmp.Or(uint64(later), res.Ops[len(ops)-1].ID)))
	}
	return nil
}

// atPresentStep returns the invocations of a call. One that has waited may have been at a node that
// was lost, and that has committed its step. It must not run with that step's key again. And only
// the metadata knows what the last step has left of its input.
func (d *Dispatcher) atPresentStep(c *activeCall) ([]fs.Invocation, error) {
	picked := c.invocations[0]
	if len(c.invocations) > 1 && c.waited {
		return registry.StillWaiting(c.ctx, d.o.Meta, c.invocations), nil
	}
	if len(c.invocations) > 1 || !c.waited && picked.Event.Step == 0 {
		return c.invocations, nil
	}

	now, err := d.o.Meta.Invocation(c.ctx, picked.ID)
	switch {
	case err != nil:
		return c.invocations, registry.IgnoreGone(err)
	case now.Event.Step > picked.Event.Step && !now.Dead:
		picked = now
	case now.Event.Step == picked.Event.Step:
		picked.Event.Input = now.Event.Input
	default:
		picked.Event.Input = fs.Content{}
	}
	return []fs.Invocation{picked}, nil
}

// maxStepping limits the result of Dispatcher.Stepping.
const maxStepping = 10

// Stepping returns the oldest events of a function that have asked for a further step.
func (d *Dispatcher) Stepping(trigger string) (list []funcapi.Stepping) {
	d.mu.Lock()
	steps, isBatch := d.mu.q.Stepping(trigger), d.mu.triggers[trigger].Batch > 0
	d.mu.Unlock()
	if isBatch { // its events are postponed, and simply wait
		return nil
	}

	ids := slices.Sorted(maps.Keys(steps))
	for _, id := range ids[:min(len(ids), maxStepping)] {
		list = append(list, funcapi.Stepping{ID: id, Steps: steps[id]})
	}
	return list
}
