package dispatch

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/retry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Every run of a function passes admit: that of one event or a batch, a retry, a backfill, and the
// repetition after a conflict. Package admit decides about each event, and this file acts.

// An admission is a call that may run now.
type admission struct {
	call  []fs.Invocation // as they are queued
	shown []fs.Invocation // the same, as the function gets them
	pass  gate.Pass
	notes string // lines for the call's log
}

// admit judges the invocations of a call. Those that may not run are dropped, become dead letters
// or go back to the queue, and are then no longer part of c. If none may run, the caller must
// return again to the queue.
func (d *Dispatcher) admit(c *activeCall, spec *script.Spec, call []fs.Invocation) (a admission, again []fs.Invocation) {
	var dropped []admit.Verdict
	var linked []admit.Verdict // the admitted arrivals of files with several names
judging:
	for i := range call {
		one := call[i : i+1]
		if spec.Batch > 0 && wasPickedAsNew(c, &call[i]) {
			again = append(again, dueNow(one)...)
			continue
		}

		v := d.judgeEvent(c, spec, &call[i], call[i+1:])
		switch v.Action {
		case admit.RunEvent:
			// The call for one name may make that for another a repetition. The rest keeps its order.
			if slices.ContainsFunc(linked, v.IsOtherNameOf) {
				again = append(again, dueNow(call[i:])...)
				break judging
			}
			if v.File.Nlink > 1 && v.File.IsRegular() {
				linked = append(linked, v)
			}
			a.add(&v, spec)
		case admit.DropEvent:
			dropped = append(dropped, v)
		case admit.ParkEvent:
			again = append(again, dueNow(one)...)
		case admit.FailEvent:
			again = append(again, d.failUncalled(c, one, v.Reason)...)
		case admit.HoldEvent:
			again = append(again, d.holdUnfinished(c, one, v.Reason)...)
		case admit.RefuseEvent:
			again = append(again, d.refuse(c, one, retry.Refuse(v.Stage, v.Reason))...)
		case admit.RestartEvent:
			again = append(again, d.restart(c, &v)...)
		case admit.RetryEvent:
			again = append(again, d.retryLater(one, v.Wait)...)
		}
	}

	// An event that is superseded must be gone before its successor runs, or a new leader could run
	// it on the same content.
	if err := d.dropJudged(c, dropped, a.call, spec); err != nil {
		for i := range dropped {
			a.call = append(a.call, *dropped[i].Inv)
		}
		return admission{}, append(again, d.retryLater(a.call, wait.ForMetadata(err))...)
	}

	if len(a.call) == 0 {
		return a, again
	}
	d.narrow(c, a.call, again)
	return a, nil
}

// failUncalled uses up an attempt of one invocation, without a call. It returns the invocation
// unless that has become a dead letter.
func (d *Dispatcher) failUncalled(c *activeCall, one []fs.Invocation, why string) (again []fs.Invocation) {
	end := run.Failed(&run.FunctionError{Msg: why})
	history := retry.History{Events: 1, Attempts: one[0].Attempt}
	decision := retry.Decide(end, retry.Policy{MaxAttempts: c.trigger.MaxAttempts}, history)

	again, _ = d.apply(d.newExecution(c, admission{call: one}), end, &decision)
	return again
}

// refuse makes a dead letter of one invocation, without a call. It returns the invocation if that
// fails.
func (d *Dispatcher) refuse(c *activeCall, one []fs.Invocation, decision retry.Decision) (again []fs.Invocation) {
	d.dropSuperseded(c.ctx, one, &c.trigger, "has a later content")

	again, _ = d.apply(d.newExecution(c, admission{call: one}), run.CallEnd{}, &decision)
	return again
}

func (a *admission) add(v *admit.Verdict, spec *script.Spec) {
	shown := v.Shown()
	isLaterStep := shown.Event.Step > 0 && admit.IsUnderReady(spec, &shown.Event)
	isReady := v.Ready || isLaterStep || sharesReadyRule(spec, &shown.Event)
	if isReady {
		a.pass.Ready = true
		a.pass.Waited = a.pass.Waited || v.Past.Met != nil && v.Past.Met.Ino != v.File.Ino
	}
	if isReady || shown.Event.Step > 0 {
		a.pass.Judged = append(a.pass.Judged, v.Reads...)
		a.pass.ReadIn = cmp.Or(a.pass.ReadIn, v.ReadIn)
	}
	if why := v.File.Unfinished(); why != "" && shown.Event.Step == 0 {
		a.notes += fmt.Sprintf("wakefs: %q is unfinished: %s\n", shown.Event.Path, why)
	}
	// Under ready, a person has released such a file.
	if v.HalfWritten || (!v.Ready && v.File.Unfinished() != "") {
		a.pass.HalfWritten = append(a.pass.HalfWritten, v.Inv.ID)
	}
	for _, note := range v.Notes {
		a.notes += "wakefs: " + note + "\n"
	}

	a.pass.Stages = fs.StageQuery{Upstream: v.Upstream, Except: append(a.pass.Stages.Except, v.Past.Except...)}
	a.pass.HasUnit = a.pass.HasUnit || v.IsUnit
	a.call = append(a.call, *v.Inv)
	a.shown = append(a.shown, shown)
}

// sharesReadyRule reports whether an event other than an arrival is listed with `ready`, as in
// "ready,remove". Its call reads only whole files too.
func sharesReadyRule(spec *script.Spec, e *fs.Event) bool {
	return e.Type != fs.EventArrive && slices.ContainsFunc(spec.Rules, func(r script.Rule) bool {
		typ := wake.EventType(e.Type.String())
		return r.Ready && (r.Matches(typ, e.Path) || r.Matches(typ, e.OldPath))
	})
}

// judgeEvent returns the verdict on an invocation, and enters a wait for a file in the table.
// behind holds the later invocations of its call.
func (d *Dispatcher) judgeEvent(c *activeCall, spec *script.Spec, inv *fs.Invocation, behind []fs.Invocation) admit.Verdict {
	var entered *admit.Verdict
	for {
		d.mu.Lock()
		v := admit.Verdict{Inv: inv, Past: d.mu.q.WaitOf(inv), Upstream: d.mu.stages.upstreamOf(inv.Trigger)}
		d.mu.Unlock()

		if err := d.judge.Decide(c.ctx, &c.trigger, spec, &v, behind); err != nil {
			v.Action = admit.RetryEvent
			v.Wait = wait.ForMetadata(err)
		}
		if v.Action != admit.ParkEvent {
			d.endWait(&v)
			return v
		}

		// The table sees only the changes from the entry on. A second look covers the time before.
		if entered != nil && entered.Awaited.OpenEvent == v.Awaited.OpenEvent && slices.EqualFunc(entered.Reads, v.Reads, sameItem) {
			return v
		}
		entered = &v

		d.mu.Lock()
		d.mu.q.Park(inv, sched.Wait{Reason: v.Wait}, v.Reads, d.now())
		if v.Awaited.ID != 0 && !d.mu.q.Await(inv, v.Awaited) {
			entered = nil
		}
		d.mu.Unlock()
	}
}

func sameItem(a, b fs.Pre) bool { return a.Ino == b.Ino && a.Name == b.Name }

func (d *Dispatcher) endWait(v *admit.Verdict) {
	if v.Past.Cause == "" {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.q.Admit(v.Inv)
}

// dropJudged drops the invocations of the verdicts, and the arrivals that the admitted ones have
// overtaken.
func (d *Dispatcher) dropJudged(c *activeCall, dropped []admit.Verdict, admitted []fs.Invocation, spec *script.Spec) error {
	dropped, err := d.addOvertaken(c, dropped, admitted, spec)
	if err != nil {
		return err
	}

	var ops []fs.Op
	var ids []fs.InvocationID
	for i := range dropped {
		v := &dropped[i]
		ids = append(ids, v.Inv.ID)
		ops = append(ops, v.Drop(spec))
	}
	if len(ops) == 0 {
		return nil
	}
	if _, err := d.o.Meta.Propose(c.ctx, &fs.Tx{Time: d.o.Clock(), Ops: ops}, fs.Accepted); err != nil {
		return err
	}

	d.mu.Lock()
	d.mu.q.Wake(ids)
	d.countUnselectedLocked(&c.trigger, dropped)
	d.mu.Unlock()

	for i := range dropped {
		if v := &dropped[i]; v.Reason != "" {
			d.recordDropped(v.Inv, &c.trigger, v.Reason)
		}
	}
	return nil
}

// addOvertaken adds the verdicts that drop the earlier arrivals which are back in the queue, and
// which the admitted invocations supersede.
func (d *Dispatcher) addOvertaken(
	c *activeCall, dropped []admit.Verdict, admitted []fs.Invocation, spec *script.Spec,
) ([]admit.Verdict, error) {
	for i := range admitted {
		for _, id := range d.overtakenBy(&admitted[i], spec) {
			if slices.ContainsFunc(dropped, func(v admit.Verdict) bool { return v.Inv.ID == id }) {
				continue
			}

			earlier, err := d.o.Meta.Invocation(c.ctx, id)
			if registry.IgnoreGone(err) != nil {
				return nil, err
			}

			v := admit.Verdict{Inv: &earlier, Ready: err == nil && admit.IsUnderReady(spec, &earlier.Event)}
			replaces, err := gate.Replaces(c.ctx, d.o.Meta, admitted[i].ID, &earlier)
			if err != nil {
				return nil, err
			}
			if !replaces {
				continue
			}

			earlier.ID = id // the scheduler must forget it, even if it has ended
			if v.Ready {
				if err := v.Look(c.ctx, d.o.Meta, c.trigger.Owner); err != nil {
					return nil, err
				}
			}
			v.DropFor(admitted[i].ID)
			dropped = append(dropped, v)
		}
	}
	return dropped, nil
}

// overtakenBy returns the IDs of those arrivals for one invocation.
func (d *Dispatcher) overtakenBy(inv *fs.Invocation, spec *script.Spec) (ids []fs.InvocationID) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, id := range d.mu.q.Overtaken(inv) {
		earlier := fs.Invocation{ID: id, Trigger: inv.Trigger, Event: fs.Event{Type: fs.EventArrive, Path: inv.Event.Path}}
		mergeable := d.mu.q.WaitOf(&earlier).ForFile || inv.Event.IsFolderArrival() || spec.WantsReady(inv.Event.Path)
		if mergeable && gate.Supersedes(inv, &earlier) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (d *Dispatcher) requeue(ctx context.Context, op *fs.Requeue) error {
	_, err := d.o.Meta.Propose(ctx, &fs.Tx{Time: d.o.Clock(), Ops: []fs.Op{op}}, fs.Accepted)
	return err
}

// recordDropped logs that an invocation was dropped without a call.
func (d *Dispatcher) recordDropped(inv *fs.Invocation, t *fs.Trigger, reason string) {
	e := run.EntryOf([]fs.Invocation{*inv}, t, d.o.Clock())
	e.Result = funcapi.ResultDropped
	e.Error = reason
	if inv.Dead {
		e.Attempt = inv.Attempt
		e.Latency = 0
	}
	d.record(&e)
}

// narrow reduces a call to the invocations in rest. Of the others, those in again go back to the
// queue.
func (d *Dispatcher) narrow(c *activeCall, rest, again []fs.Invocation) {
	if len(rest) == len(c.invocations) {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	for i := range c.invocations {
		delete(d.mu.underway, c.invocations[i].ID)
	}
	for i := range rest {
		d.mu.underway[rest[i].ID] = c
	}
	d.markUnpolledLocked(c.invocations, slices.Concat(rest, again))
	d.mu.q.Narrow(c.invocations, rest, again, d.now())
	c.invocations = rest
	d.mu.cond.Broadcast()
}
