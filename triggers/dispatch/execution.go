package dispatch

import (
	"cmp"
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/retry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
)

// An execution is an admitted call, from its first run to the decision that ends it. Its runner
// owns it.
type execution struct {
	admission // renewed before each repetition

	active  *activeCall
	trigger fs.Trigger   // with the budget that applies
	spec    *script.Spec // nil unless the function is called
	entry   funcapi.Entry
	used    sched.Usage

	history   retry.History
	outage    sched.Outage // zero unless the last run has found a server unavailable
	exclusive bool         // it blocks the start of other calls; see setExclusive
}

func (d *Dispatcher) newExecution(c *activeCall, a admission) *execution {
	x := &execution{admission: a, active: c, trigger: c.trigger}
	x.entry = run.EntryOf(a.call, &c.trigger, d.o.Clock())
	return x
}

// execute runs an admitted call until a decision ends it. It returns the invocations that go back
// to the queue, in their updated state.
func (d *Dispatcher) execute(c *activeCall, prog *script.Program, a admission) (again []fs.Invocation, used sched.Usage) {
	x, spec := d.newExecution(c, a), prog.Spec
	x.spec = spec
	var capped []string
	x.trigger.Budget, capped = d.Budget(&x.trigger)
	x.used.Size = bytesOf(a.shown)
	x.entry.Resumed = c.resumed
	d.executed.Add(1)
	defer d.blockOthers(x, false)

	policy := retry.Policy{
		MaxAttempts: x.trigger.MaxAttempts, WaitsForServers: spec.WaitsForServers, HasFailureCall: spec.Failures,
	}
	for {
		d.noteThrottle(spec, &x.entry)
		end := d.attempt(c, &x.trigger, prog, &x.admission, &x.entry)
		run.ExplainBudget(end.Err, spec, capped)

		d.noteRun(x, spec, end)
		x.history.FilesGone = retry.DependsOnFiles(end, policy, x.history) && d.gone(c.ctx, x.call)
		decision := retry.Decide(end, policy, x.history)
		if back, ended := d.apply(x, end, &decision); ended {
			return back, x.used
		}

		x.admission, again = d.admit(c, spec, x.call)
		if len(x.call) == 0 {
			return again, x.used
		}
		run.DescribeCall(&x.entry, x.call)
	}
}

// noteRun adds a run to the usage and to the history of its call.
func (d *Dispatcher) noteRun(x *execution, spec *script.Spec, end run.CallEnd) {
	e, h := &x.entry, &x.history
	h.Events, h.Attempts, h.GivenUpFor = len(x.call), x.call[0].Attempt, run.FailureOf(spec, &x.call[0])
	h.Stop = d.stopOf(x.active, end)
	x.outage, h.Outage = d.continueOutage(x.call, end)
	lacksProgram := end.Kind == run.EndPostponed && end.Failure.Unfit
	h.OtherNodeMayRun = lacksProgram && d.noteLack(lack{x.trigger.Name, cmp.Or(e.NodeID, d.o.ID)})
	if end.Kind == run.EndNoNode { // nothing has run
		return
	}

	x.used.CPU += e.CPU
	x.used.Wall += e.Wall
	x.used.Read, x.used.Ops, x.used.Node = e.Read, e.Ops, x.active.ranOn

	h.Repeats, h.Took = e.Conflicts, e.Wall
	if e.Wall > run.LongRun {
		h.LongRuns++
	}
	if end.Kind == run.EndSuspected {
		h.Suspected++
	}
}

// stopOf returns why a call must not go on after a run.
func (d *Dispatcher) stopOf(c *activeCall, end run.CallEnd) retry.Stop {
	switch {
	case end.Kind != run.EndDone && end.Kind != run.EndNoNode && d.isRevoked(c):
		return retry.StopRevoked
	case context.Cause(c.ctx) == errCanceled:
		return retry.StopCanceled
	case c.ctx.Err() != nil:
		return retry.StopLeader
	}
	return retry.NotStopped
}

// gone reports whether all files of a failed call have been unlinked.
func (d *Dispatcher) gone(ctx context.Context, call []fs.Invocation) bool {
	for i := range call {
		ev := &call[i].Event
		if ev.Ino == 0 || ev.Type == fs.EventRemove || ev.Step > 0 { // a step may have removed it
			return false
		}
		if a, err := d.o.Meta.GetAttr(ctx, ev.Ino); err == nil && a.Nlink > 0 ||
			err != nil && fs.KindOf(err) != fs.KindNotFound {
			return false
		}
	}
	return true
}
