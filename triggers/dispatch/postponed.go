package dispatch

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
)

// A batch postpones an event with fs.Ack.Again, so in the metadata the event is at its next step.
// The delay is only in the leader's memory. sched/resumed.go has the rules for the later calls.

// applyPostponed ends a call that has committed and postponed some events. It returns those events.
func (d *Dispatcher) applyPostponed(x *execution, postponed funcapi.Postponements) (again []fs.Invocation) {
	var done []fs.Invocation
	mayWait := d.mayPostpone(x.active)
	for i, inv := range x.call {
		asked, isPostponed := postponed[inv.ID]
		next := nextStep(x.call[i : i+1])

		switch {
		case !isPostponed:
			done = append(done, inv)
		case asked.Delay > 0 && mayWait:
			reason := wait.Reason{Cause: wait.Function, Detail: cmp.Or(asked.Reason, "the function has postponed it")}
			w := sched.Wait{Reason: reason, Until: d.now() + int64(asked.Delay), Ran: true}
			again = append(again, d.delay(next, w)...)
		default:
			again = append(again, next...)
		}
	}

	// The log must not name a postponed event as done.
	x.entry.Postponed = nil
	if len(done) == 0 {
		d.recordAs(&x.entry, funcapi.ResultPostponed)
		return again
	}

	run.DescribeCall(&x.entry, done)
	d.recordAs(&x.entry, funcapi.ResultDone)
	d.dropSuperseded(x.active.ctx, done, &x.trigger, "has succeeded with a later content")
	return again
}

// wasPickedAsNew reports whether a lost node has postponed an event that the scheduler still takes
// for new. The event must be picked again, among the resumed events.
func wasPickedAsNew(c *activeCall, inv *fs.Invocation) bool {
	isNew := func(picked fs.Invocation) bool { return picked.ID == inv.ID && picked.Event.Step == 0 }
	return inv.Event.Step > 0 && c.invocations[0].Event.Step == 0 && slices.ContainsFunc(c.invocations, isNew)
}
