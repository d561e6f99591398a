package dispatch

import (
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/registry"
)

// nextStep returns the invocations of a call that has committed and asked to be called again, as
// the metadata has them now.
func nextStep(call []fs.Invocation) (again []fs.Invocation) {
	for _, inv := range call {
		inv.Event.Step++
		again = append(again, fs.Invocation{ID: inv.ID, Trigger: inv.Trigger, Event: inv.Event})
	}
	return again
}

// atPresentStep returns the invocations of a call. One that has waited may have been at a node that
// was lost, and that has committed its step. It must not run with that step's key again.
func (d *Dispatcher) atPresentStep(c *activeCall) []fs.Invocation {
	if len(c.invocations) > 1 || !c.waited {
		return c.invocations
	}
	if present := registry.StillWaiting(c.ctx, d.o.Meta, c.invocations); len(present) > 0 {
		return present
	}
	return c.invocations
}

// Stepping describes an event that is handled in steps.
type Stepping struct {
	ID    fs.InvocationID `json:"id"`
	Steps uint64          `json:"steps"` // how many have committed
}

// maxStepping limits the result of Dispatcher.Stepping.
const maxStepping = 10

// Stepping returns the oldest events of a function that have asked for a further step.
func (d *Dispatcher) Stepping(trigger string) (list []Stepping) {
	d.mu.Lock()
	steps := d.q.Stepping(trigger)
	d.mu.Unlock()

	ids := slices.Sorted(maps.Keys(steps))
	for _, id := range ids[:min(len(ids), maxStepping)] {
		list = append(list, Stepping{id, steps[id]})
	}
	return list
}
