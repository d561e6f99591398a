package dispatch

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/retry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
)

// This file carries out the decisions of package retry. It decides nothing itself, except that the
// events go back to the queue if the metadata does not take a Tx.

// apply carries out a decision: it proposes the Tx, and writes the log entry. If that has ended the
// call, it returns the invocations that go back to the queue. Otherwise x.call is to run again.
func (d *Dispatcher) apply(x *execution, end run.CallEnd, decision *retry.Decision) (again []fs.Invocation, ended bool) {
	if decision.Action == retry.Repeat {
		return nil, !d.prepareRepeat(x, decision)
	}

	e := &x.entry
	e.Output, e.Error = x.notes+e.Output, decision.Error
	if decision.Pause > 0 && d.mayPostpone(x.active) {
		d.pauseFunction(&x.trigger, end.Failure.Outage.Cause, decision.Pause)
	}

	switch decision.Action {
	case retry.Done:
		return d.applyDone(x), true
	case retry.Wait:
		d.recordPostponed(e, decision)
		return d.applyWait(x, end, decision), true
	case retry.Return:
		d.recordPostponed(e, decision)
		return dueNow(x.call), true
	case retry.Drop:
		return d.applyDrop(x), true
	case retry.Canceled:
		d.recordCanceled(x.call, e)
		return nil, true
	}
	return d.applyFailure(x, decision), true
}

// prepareRepeat waits until a call may run again after a conflict. It returns false if none of its
// events is left: their trigger was removed, another node ran them, or newer ones superseded them.
func (d *Dispatcher) prepareRepeat(x *execution, decision *retry.Decision) bool {
	ctx := x.active.ctx
	x.call = registry.StillWaiting(ctx, d.o.Meta, x.call)
	if len(x.call) == 0 {
		d.recordAs(&x.entry, funcapi.ResultDropped)
		return false
	}

	x.entry.Conflicts++
	x.used.Conflicts++
	if decision.Alone && !x.exclusive {
		d.awaitTurn(x.active)
	}
	d.blockOthers(x, decision.Exclusive)
	_ = fs.Sleep(ctx, rand.N(decision.Delay)) // the next run finds out if ctx has ended
	return true
}

func (d *Dispatcher) applyDone(x *execution) (again []fs.Invocation) {
	if postponed := x.entry.Postponed; len(postponed) > 0 {
		return d.applyPostponed(x, postponed)
	}

	d.recordAs(&x.entry, funcapi.ResultDone)
	if x.entry.Again {
		return nextStep(x.call)
	}

	d.dropSuperseded(x.active.ctx, x.call, &x.trigger, "has succeeded with a later content")
	d.wakeOvertaken(x.call)
	d.awaitDescent(x.active.ctx, &x.call[0])
	return nil
}

// wakeOvertaken lets the arrivals be judged again whose files a pass has just handled. One that
// waits for the other part of its pair would otherwise go on waiting.
func (d *Dispatcher) wakeOvertaken(call []fs.Invocation) {
	for i := range call {
		if call[i].Event.Pass != 0 {
			d.mu.Lock()
			d.mu.q.Wake(d.mu.q.Overtaken(&call[i]))
			d.mu.Unlock()
		}
	}
}

func (d *Dispatcher) applyWait(x *execution, end run.CallEnd, decision *retry.Decision) (again []fs.Invocation) {
	if end.Kind == run.EndObstacle {
		return d.awaitFile(x.active.ctx, &x.admission, end.Failure.Obstacle)
	}

	w := sched.Wait{Reason: decision.Reason, Until: d.now() + int64(decision.Delay)}
	switch w.Cause {
	case wait.Space:
		return d.awaitSpace(x, w)
	case wait.Function, wait.Lock, wait.Server:
		w.Ran, w.Outage = true, x.outage
		if !d.mayPostpone(x.active) {
			w.Until = d.now()
		}
	case wait.Cluster:
		d.o.Log.Warn("repeating a function call that lost its node or the metadata", "trigger", x.trigger.Name, "err", end.Err)
	case wait.Worker:
		d.o.Log.Warn("cannot start a worker for a function; retrying", "trigger", x.trigger.Name, "err", end.Err)
	}
	return d.delay(x.call, w)
}

func (d *Dispatcher) applyDrop(x *execution) (again []fs.Invocation) {
	ctx, tx := x.active.ctx, &fs.Tx{Time: d.o.Clock()}
	for i := range x.call {
		later, err := d.judge.Arrivals.Later(ctx, d.o.Meta, &x.call[i])
		if err != nil {
			return d.retryLater(x.call, wait.ForMetadata(err))
		}
		v := admit.Verdict{Inv: &x.call[i], Overtaken: true, Successor: later}
		tx.Ops = append(tx.Ops, v.Drop(x.spec))
	}
	if _, err := d.o.Meta.Propose(ctx, tx, fs.Accepted); err != nil {
		return d.retryLater(x.call, wait.ForMetadata(err))
	}

	d.recordAs(&x.entry, funcapi.ResultDropped)
	return nil
}

// A failedAttempt is what the metadata stores with each event of a call that has failed.
type failedAttempt struct {
	report    fs.Report
	dead      bool
	retryAt   int64 // by Dispatcher.now
	batchSize int
	replaces  []fs.Invocation // earlier dead letters of the same files
}

// retryAtOf returns the RetryAt of a call's i-th event. Those with the same time form one batch.
func (f *failedAttempt) retryAtOf(i int) int64 { return f.retryAt + int64(i/f.batchSize) }

func (d *Dispatcher) describeFailure(x *execution, decision *retry.Decision) *failedAttempt {
	f := &failedAttempt{
		report: run.ReportOf(&x.entry), dead: decision.Dead(), retryAt: d.now() + int64(decision.Delay),
		batchSize: cmp.Or(decision.BatchSize, len(x.call)),
	}
	f.report.Error, f.report.Stage = decision.Error, decision.Stage
	if len(x.call) > 1 && len(decision.Error) > retry.MaxDetail {
		f.report.Error = strings.ToValidUTF8(decision.Error[:retry.MaxDetail], "") + " …"
	}

	if nodes := d.noteFailedNode(x.call, &x.entry); f.dead {
		f.report.Error += nodes
		f.replaces = d.repeatedLetters(x.active.ctx, x.call, &x.trigger, decision.Stage)
	}
	return f
}

// maxFailProposals bounds how often an fs.Fail is proposed while events keep leaving its call.
const maxFailProposals = 3

// applyFailure uses up an attempt of a call's events.
func (d *Dispatcher) applyFailure(x *execution, decision *retry.Decision) (again []fs.Invocation) {
	ctx, f, first := x.active.ctx, d.describeFailure(x, decision), x.call[0]
	if f.dead { // a pass may see the letters before the proposal returns, and it may return an error
		d.letters.add(x.call)
	}

	var err error
	for range maxFailProposals {
		if err = d.proposeFailure(ctx, x.call, f); fs.KindOf(err) != fs.KindConflict {
			break
		}

		x.call = registry.StillWaiting(ctx, d.o.Meta, x.call)
		if len(x.call) == 0 { // their trigger was removed, or another node ran them
			d.recordAs(&x.entry, funcapi.ResultDropped)
			return nil
		}
		if now := &x.call[0]; now.Event.Step != first.Event.Step || now.Attempt != first.Attempt {
			return x.call // another node has ended this attempt
		}
	}

	again = slices.Clone(x.call)
	for i := range again {
		again[i].RetryAt = f.retryAtOf(i)
	}
	switch {
	case err != nil:
		d.o.Log.Warn("cannot record a failed attempt; the invocation will run again", "trigger", x.trigger.Name,
			"invocation", x.call[0].ID, "err", err)
		return again
	case f.dead:
		x.active.noteLetters(x.call)
		d.letters.add(x.call)
		d.letters.forget(f.replaces)
		d.recordAs(&x.entry, funcapi.ResultDead)
		return nil
	}

	d.recordAs(&x.entry, funcapi.ResultFailed)
	for i := range again {
		again[i].Attempt, again[i].Error, again[i].StoredStage = first.Attempt+1, f.report.Error, f.report.Stage
	}
	return again
}

func (d *Dispatcher) proposeFailure(ctx context.Context, call []fs.Invocation, f *failedAttempt) error {
	tx, offset := &fs.Tx{Time: d.o.Clock()}, d.wallOffset()
	for i := range call {
		tx.Ops = append(tx.Ops,
			&fs.Fail{ID: call[i].ID, Attempt: call[i].Attempt, RetryAt: f.retryAtOf(i) + offset, Dead: f.dead, Report: f.report})
	}
	for i := range f.replaces {
		tx.Ops = append(tx.Ops, &fs.Requeue{IDs: []fs.InvocationID{f.replaces[i].ID}, Drop: true})
	}

	_, err := d.o.Meta.Propose(ctx, tx, fs.Accepted)
	return err
}

// recordPostponed logs a run that has used no attempt, if the decision has an entry for it.
func (d *Dispatcher) recordPostponed(e *funcapi.Entry, decision *retry.Decision) {
	e.Result = funcapi.ResultPostponed
	if decision.CountOnly {
		d.o.Output.CountOnly(e)
	} else if decision.Error != "" {
		d.record(e)
	}
}

func (d *Dispatcher) recordAs(e *funcapi.Entry, result string) {
	e.Result = result
	d.record(e)
}

// AwaitLogged returns when the log has the entries of a function's calls for a path whose events
// have left the queue. A call commits before its entry is written.
func (d *Dispatcher) AwaitLogged(ctx context.Context, trigger, path string) error {
	for c, call := range d.callsOfVersions(trigger, func(string) bool { return true }) {
		isForPath := slices.ContainsFunc(call, func(inv fs.Invocation) bool { return inv.Event.Path == path })
		if !isForPath || len(registry.StillWaiting(ctx, d.o.Meta, call)) > 0 {
			continue
		}

		select {
		case <-c.ended:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
