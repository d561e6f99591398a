package dispatch

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/calllog"
	"github.com/wakefs/wakefs/triggers/internal/registry"
	"github.com/wakefs/wakefs/triggers/internal/run"
	"github.com/wakefs/wakefs/triggers/internal/sched"
	"github.com/wakefs/wakefs/triggers/internal/wait"
	"github.com/wakefs/wakefs/triggers/script"
)

// Retries that use up no attempt.
const (
	startRetry = time.Second // after no worker could be started
	// A long run is expensive to repeat, so only maxLongConflicts are.
	maxLongConflicts = 3
	// A failure that may be a conflict is repeated only so often, to spare a server that refuses.
	maxSuspectedConflicts = 3
	// To prevent starvation, after every exclusiveEvery conflicts no other call starts during the
	// next exclusiveRuns runs. The first of those can still conflict with a call that started
	// earlier. Other functions lose at most a fifth of their time, even to one that never succeeds.
	exclusiveEvery, exclusiveRuns = 10, 2
	maxExclusive                  = 2 * time.Second // longest run for which other calls are blocked
)

// needsExclusive reports whether the next run of a call should block new calls, given its conflicts
// so far and the duration of its last run.
func needsExclusive(conflicts int, took time.Duration) bool {
	return conflicts >= exclusiveEvery && conflicts%exclusiveEvery < exclusiveRuns && took <= maxExclusive
}

// run executes a call, repeating it after conflicts. It returns the invocations that must be
// retried, in their updated state.
func (d *Dispatcher) run(c *activeCall) (again []fs.Invocation, used sched.Usage) {
	withheld := sched.Usage{Withheld: true}
	saved, err := d.awaitsSave(c)
	if err != nil {
		return d.retryLater(c.invocations, wait.ForMetadata(err)), withheld
	}
	if saved {
		return dueNow(c.invocations), withheld
	}

	if others, stopped := d.loopStopped(c); stopped {
		return others, withheld
	}

	if again, waits := d.lacksSpace(c); waits {
		return again, withheld
	}

	prog, err := d.local.Program(c.ctx, &c.trigger)
	if err != nil {
		return d.awaitScript(c.ctx, c.invocations, &c.trigger, err), withheld
	}

	call, err := d.atPresentStep(c)
	if err == nil {
		call, err = d.beginPasses(c, call)
	}
	if err != nil {
		return d.retryLater(c.invocations, wait.ForMetadata(err)), withheld
	}

	a, again := d.admit(c, prog.Spec, call)
	if len(a.call) == 0 {
		return again, withheld
	}
	return d.runAdmitted(c, prog, a)
}

func (d *Dispatcher) runAdmitted(c *activeCall, prog *script.Program, a admission) (again []fs.Invocation, used sched.Usage) {
	ctx, t := c.ctx, c.trigger
	budget, capped := d.Budget(&t)
	t.Budget = budget
	d.executed.Add(1)
	e := run.EntryOf(a.call, &t, d.o.Clock())
	calllog.SetResumed(&e, c.resumed)
	used.Size = bytesOf(a.shown)
	exclusive, longRuns := false, 0
	suspected := 0
	defer func() {
		if exclusive {
			d.setExclusive(false)
		}
	}()

	var end run.CallEnd
	for {
		d.noteThrottle(prog.Spec, &e)
		end = d.attempt(c, &t, prog, &a, &e)
		if end.Kind == run.EndNoNode {
			break
		}
		used.CPU, used.Wall, used.Read, used.Ops = used.CPU+e.CPU, used.Wall+e.Wall, e.Read, e.Ops
		used.Node = c.ranOn
		if d.endsRevoked(c, end, &e) {
			return dueNow(a.call), used
		}
		if e.Wall > run.LongRun {
			longRuns++
		}
		repeat := false
		switch end.Kind {
		case run.EndConflict:
			repeat = true
		case run.EndSuspected:
			suspected++
			repeat = suspected <= maxSuspectedConflicts
		}
		if !repeat || ctx.Err() != nil || e.Conflicts >= run.MaxConflicts || longRuns > maxLongConflicts {
			break
		}
		call := registry.StillWaiting(ctx, d.o.Meta, a.call)
		if len(call) == 0 {
			// Its trigger was removed, another node ran it, or a newer event superseded it.
			e.Result = calllog.ResultDropped
			d.record(&e)
			return nil, used
		}
		e.Conflicts++
		used.Conflicts++
		if needsTurn(e.Conflicts, longRuns) && !exclusive {
			d.awaitTurn(c)
		}
		if now := needsExclusive(e.Conflicts, e.Wall); now != exclusive {
			exclusive = now
			d.setExclusive(now)
		}
		_ = fs.Sleep(ctx, time.Duration(rand.Int64N(int64(min(e.Conflicts, 20))*int64(time.Millisecond))))

		a, again = d.admit(c, prog.Spec, call)
		if len(a.call) == 0 {
			return again, used
		}
		run.DescribeCall(&e, a.call)
	}

	e.Output = a.notes + e.Output
	run.ExplainBudget(end.Err, prog.Spec, capped)
	return d.conclude(ctx, &a, &t, prog.Spec, end, &e), used
}

// conclude records how a call has ended, given the end of its last run. It returns the invocations
// that must be retried.
func (d *Dispatcher) conclude(
	ctx context.Context, a *admission, t *fs.Trigger, spec *script.Spec, end run.CallEnd, e *calllog.Entry,
) (again []fs.Invocation) {
	call := a.call
	switch {
	case context.Cause(ctx) == errCanceled:
		d.recordCanceled(call, e)
		return nil
	case ctx.Err() != nil: // shutdown: the invocations stay queued
		return call
	}

	switch end.Kind {
	case run.EndDone:
		e.Result = calllog.ResultDone
		if run.FailureOf(spec, &call[0]) != "" {
			e.Error = call[0].Error
		}
		d.record(e)
		if e.Again {
			return nextStep(call)
		}
		d.dropSuperseded(ctx, call, t, "has succeeded with a later content")
		d.awaitDescent(ctx, &call[0])
		return nil
	case run.EndObstacle:
		return d.awaitFile(ctx, a, end.Failure.Obstacle, e)
	case run.EndNoNode:
		return d.retryLater(call, wait.Reason{Cause: wait.Node})
	case run.EndNoSpace:
		return d.awaitSpace(ctx, call, t, end.Err, e)
	case run.EndFailover:
		d.o.Log.Warn("repeating a function call that lost its node or the metadata", "trigger", t.Name, "err", end.Err)
		return d.retryLater(call, wait.Reason{Cause: wait.Cluster, Detail: end.Err.Error()})
	case run.EndNoWorker:
		d.o.Log.Warn("cannot start a worker for a function; retrying", "trigger", t.Name, "err", end.Err)
		return d.retryLater(call, wait.Reason{Cause: wait.Worker, Detail: end.Err.Error()})
	}

	if end.Failure != nil {
		d.obeyServer(t, end.Failure.Outage)
	}
	// This comes before the check for a file that is gone, which the function may not need.
	if end.Failure != nil && spec.WaitsForServers && end.Failure.BlamesServer() {
		if again := d.awaitServer(call, end.Failure, e); again != nil {
			return again
		}
	}
	if d.gone(ctx, call) {
		e.Result = calllog.ResultDropped
		e.Error = "the file is gone: " + end.Err.Error()
		if d.drop(ctx, call) {
			d.record(e)
			return nil
		}
	}

	switch end.Kind {
	case run.EndPostponed:
		return d.postpone(call, end.Failure, e)
	case run.EndConflict:
		end.Err = fmt.Errorf("it ran %d times, and each time its reads conflicted with another change: %w",
			e.Conflicts+1, end.Err)
	}
	if spec.Failures && (end.Failure == nil || !end.Failure.Unfit) {
		return d.failedWithCall(ctx, call, t, spec, end, e)
	}
	return d.failed(ctx, call, t, end, run.ReportOf(e), e)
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

// awaitScript delays the events of a function whose live version cannot be loaded. If it does not
// compile, as can happen after an upgrade, they wait for a new version, like those of a disabled
// function.
func (d *Dispatcher) awaitScript(ctx context.Context, call []fs.Invocation, t *fs.Trigger, err error) []fs.Invocation {
	if ctx.Err() != nil {
		return call
	}
	if errs := (script.Errors)(nil); errors.As(err, &errs) {
		if _, known := d.broken.LoadOrStore(t.Name+"@"+t.Version, true); !known {
			d.o.Log.Error("a function no longer compiles; its events wait until it is saved again", "trigger", t.Name,
				"err", err)
			err = d.Refresh(ctx)
		}
	}
	if err != nil {
		d.o.Log.Warn("cannot load a function; retrying", "trigger", t.Name, "err", err)
	}
	return d.retryLater(call, wait.Reason{Cause: wait.Script})
}

// gone reports whether all files of a failed call have been unlinked. A retry is pointless then:
// they were removed, or replaced by files that have their own events.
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

// drop removes invocations from the metadata and reports whether it succeeded.
func (d *Dispatcher) drop(ctx context.Context, call []fs.Invocation) bool {
	op := &fs.Requeue{Drop: true}
	for i := range call {
		op.IDs = append(op.IDs, call[i].ID)
	}
	return d.requeue(ctx, op) == nil
}

// maxBatchError bounds the error stored with each event of a batch, in bytes.
const maxBatchError = 1 << 10

// splitSize returns the size of the batches into which a failed batch of n events is split, with
// left attempts remaining. The size shrinks to one at the last attempt, so a poison event does not
// turn others into dead letters.
func splitSize(n int, left uint32) int {
	// the cube root of 1000 is inexact in floating point
	parts := math.Ceil(math.Pow(float64(n), 1/float64(left)) - 1e-9)
	return int(math.Ceil(float64(n) / parts))
}

// failed records a failed attempt. The invocations are retried with exponential backoff, in smaller
// batches, or become dead letters.
func (d *Dispatcher) failed(ctx context.Context, call []fs.Invocation, t *fs.Trigger, end run.CallEnd, report fs.Report,
	e *calllog.Entry,
) (again []fs.Invocation) {
	retryAt := d.now() + int64(sched.Backoff(call[0].Attempt+1))
	report.Error = end.Err.Error()
	return d.endAttempt(ctx, call, t, retryAt, isFinal(call, t, end), report, e)
}

// isFinal reports whether the events of a failed call get no further attempt.
func isFinal(call []fs.Invocation, t *fs.Trigger, end run.CallEnd) bool {
	// A batch is split all the same: the cause may be its size, or only one of its events.
	isPermanent := end.Failure != nil && end.Failure.Permanent && len(call) == 1
	return isPermanent || call[0].Attempt+1 >= max(1, t.MaxAttempts)
}

// failedWithCall is failed for a function with //wake:failures; see run.FailureOf.
func (d *Dispatcher) failedWithCall(
	ctx context.Context, call []fs.Invocation, t *fs.Trigger, spec *script.Spec, end run.CallEnd, e *calllog.Entry,
) (again []fs.Invocation) {
	report := run.ReportOf(e)
	if first := run.FailureOf(spec, &call[0]); first != "" {
		report.Error = fmt.Sprintf("%s\nthe call for that failure has failed too: %v", first, end.Err)
		return d.endAttempt(ctx, call, t, d.now(), true, report, e)
	}
	if !isFinal(call, t, end) {
		return d.failed(ctx, call, t, end, report, e)
	}

	report.Error = run.ForGood + end.Err.Error()
	return d.endAttempt(ctx, call, t, d.now(), false, report, e)
}

// endAttempt records a failure with report.Error, in the metadata and in the log. The invocations
// wait until retryAt, unless they are dead.
func (d *Dispatcher) endAttempt(ctx context.Context, call []fs.Invocation, t *fs.Trigger, retryAt int64, dead bool,
	report fs.Report, e *calllog.Entry,
) (again []fs.Invocation) {
	attempts := call[0].Attempt + 1
	e.Result = calllog.ResultFailed
	e.Error = report.Error
	if len(call) > 1 && len(report.Error) > maxBatchError {
		report.Error = strings.ToValidUTF8(report.Error[:maxBatchError], "") + " …"
	}
	if nodes := d.noteFailedNode(call, e); dead {
		report.Error += nodes
	}
	together := len(call)
	if !dead && len(call) > 1 {
		together = splitSize(len(call), t.MaxAttempts-attempts)
	}
	// invocations with the same RetryAt form one batch
	at := func(i int) int64 { return retryAt + int64(i/together) }
	var repeated []fs.Invocation
	if dead {
		repeated = d.repeatedLetters(ctx, call, t)
	}
	var err error
	for range 3 {
		tx, offset := &fs.Tx{Time: d.o.Clock()}, d.wallOffset()
		for i := range call {
			tx.Ops = append(tx.Ops,
				&fs.Fail{ID: call[i].ID, Attempt: call[i].Attempt, RetryAt: at(i) + offset, Dead: dead, Report: report})
		}
		for i := range repeated {
			tx.Ops = append(tx.Ops, &fs.Requeue{IDs: []fs.InvocationID{repeated[i].ID}, Drop: true})
		}
		_, err = d.o.Meta.Propose(ctx, tx, fs.Accepted)
		if fs.KindOf(err) != fs.KindConflict {
			break
		}
		call = registry.StillWaiting(ctx, d.o.Meta, call)
		if len(call) == 0 {
			// They are no longer waiting: their trigger was removed, or another node ran them.
			e.Result = calllog.ResultDropped
			d.record(e)
			return nil
		}
		if call[0].Event.Step != e.Step || call[0].Attempt+1 != attempts { // another node has ended it
			return call
		}
	}
	again = slices.Clone(call)
	if err != nil {
		d.o.Log.Warn("cannot record a failed attempt; the invocation will run again", "trigger", t.Name,
			"invocation", call[0].ID, "err", err)
		for i := range again {
			again[i].RetryAt = at(i)
		}
		return again
	}
	if dead {
		e.Result = calllog.ResultDead
		d.letters.add(call)
		d.letters.forget(repeated)
		d.record(e)
		return nil
	}
	d.record(e)
	for i := range again {
		again[i].Attempt, again[i].RetryAt, again[i].Error = attempts, at(i), report.Error
	}
	return again
}

func (d *Dispatcher) record(e *calllog.Entry) { calllog.AddOrWarn(d.o.Output, *e, d.o.Log) }

// bytesOf returns the total size of a call's files.
func bytesOf(call []fs.Invocation) (n int64) {
	for i := range call {
		if e := &call[i].Event; e.Type != fs.EventRemove {
			n += e.Size
		}
	}
	return n
}
