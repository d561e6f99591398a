package triggers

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
	"github.com/wakefs/wakefs/triggers/internal/chain"
	"github.com/wakefs/wakefs/triggers/internal/sched"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// Retries that use up no attempt.
const (
	startRetry   = time.Second // after no worker could be started
	maxConflicts = 50          // conflicts after which the attempt counts as failed
	// A run that takes more than longRun is expensive to repeat, so only maxLongConflicts are.
	longRun, maxLongConflicts = 2 * time.Second, 3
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
	ctx, call := c.ctx, c.invocations
	d.mu.Lock()
	t := d.triggers[call[0].Trigger]
	d.mu.Unlock()
	if t.Settle > 0 {
		// A newer event of the file may have superseded an invocation since it was fetched.
		call = stillWaiting(ctx, d.o.Meta, call)
		if len(call) == 0 {
			return nil, used
		}
	}
	prog, err := d.local.program(ctx, &t)
	if err != nil {
		return d.awaitScript(ctx, call, &t, err), used
	}
	if prog.Spec.IgnoreOwn {
		others, ok := d.dropOwn(ctx, call, &t)
		if !ok {
			return d.retryLater(call), used
		}
		if len(others) == 0 {
			return nil, used
		}
		call = others
	}
	budget, capped := d.Budget(&t)
	t.Budget = budget
	d.executed.Add(1)
	e := entryOf(call, &t, d.o.Clock())
	e.resumed = c.resumed
	used.Size = bytesOf(call)
	exclusive, longRuns := false, 0
	defer func() {
		if exclusive {
			d.setExclusive(false)
		}
	}()
	for err == nil {
		if err = d.attempt(c, &t, prog, call, &e); err == errNoNode {
			break
		}
		used.CPU, used.Wall, used.Read = used.CPU+e.CPU, used.Wall+e.Wall, e.Read
		if e.Wall > longRun {
			longRuns++
		}
		if err == nil || ctx.Err() != nil || !conflict(err) || e.Conflicts >= maxConflicts || longRuns > maxLongConflicts {
			break
		}
		call = stillWaiting(ctx, d.o.Meta, call)
		if len(call) == 0 {
			// Its trigger was removed, another node ran it, or a newer event superseded it.
			e.Result = ResultDropped
			d.record(&e)
			return nil, used
		}
		e.Conflicts++
		used.Conflicts++
		if now := needsExclusive(e.Conflicts, e.Wall); now != exclusive {
			exclusive = now
			d.setExclusive(now)
		}
		err = nil
		_ = fs.Sleep(ctx, time.Duration(rand.Int64N(int64(min(e.Conflicts, 20))*int64(time.Millisecond))))
	}
	explainBudget(err, prog.Spec, capped)
	return d.conclude(ctx, call, &t, prog.Spec, err, &e), used
}

// conclude records how a call has ended, given the error of its last run. It returns the
// invocations that must be retried.
func (d *Dispatcher) conclude(
	ctx context.Context, call []fs.Invocation, t *fs.Trigger, spec *script.Spec, err error, e *Entry,
) (again []fs.Invocation) {
	switch {
	case context.Cause(ctx) == errCanceled:
		e.Result = ResultDead
		e.Error = errCanceled.Error()
		d.letters.add(call)
		d.record(e)
		return nil
	case ctx.Err() != nil: // shutdown: the invocations stay queued
		return call
	case err == nil:
		e.Result = ResultDone
		d.record(e)
		d.dropSuperseded(ctx, call, t)
		return nil
	case err == errNoNode:
		return d.retryLater(call)
	}
	// leadership was probably lost; not the function's failure
	if failover := (*failoverError)(nil); errors.As(err, &failover) {
		d.o.Log.Warn("repeating a function call that lost its node or the metadata", "trigger", t.Name, "err", err)
		return d.retryLater(call)
	}
	// the function never ran, so no attempt is used
	if start := (*worker.StartError)(nil); errors.As(err, &start) {
		d.o.Log.Warn("cannot start a worker for a function; retrying", "trigger", t.Name, "err", err)
		return d.retryLater(call)
	}
	// This comes before the check for a file that is gone, which the function may not need.
	if failure, ok := err.(*functionError); ok && spec.WaitsForServers && failure.blamesServer() {
		if again := d.awaitServer(call, failure, e); again != nil {
			return again
		}
	}
	if d.gone(ctx, call) {
		e.Result = ResultDropped
		e.Error = "the file is gone: " + err.Error()
		if d.drop(ctx, call) {
			d.record(e)
			return nil
		}
	}
	if asked, ok := err.(*functionError); ok && asked.retryAfter > 0 {
		return d.postpone(call, asked, e)
	}
	if conflict(err) {
		err = fmt.Errorf("it ran %d times, and each time its reads conflicted with another change: %w", e.Conflicts+1, err)
	}
	return d.failed(ctx, call, t, err, e.report(), e)
}

// setExclusive blocks or unblocks the start of new calls, for the sake of one that keeps
// conflicting. By then package meta shields it from the changes of programs, but not from other
// functions.
func (d *Dispatcher) setExclusive(on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if on {
		d.exclusive++
		return
	}
	d.exclusive--
	d.cond.Broadcast()
}

// retryLater delays the invocations of a call that did not run, without using up an attempt.
func (d *Dispatcher) retryLater(call []fs.Invocation) []fs.Invocation {
	again := slices.Clone(call)
	for i := range again {
		again[i].RetryAt = d.now() + int64(startRetry)
	}
	return again
}

// postpone delays the invocations of a call as its function has asked, without using up an attempt.
func (d *Dispatcher) postpone(call []fs.Invocation, asked *functionError, e *Entry) []fs.Invocation {
	p := sched.Postponement{Until: d.now() + int64(asked.retryAfter), Reason: clipTo(asked.msg, maxBatchError)}
	p.Outage, _ = d.continueOutage(call, asked.outage)
	p.Outage.Asked = true
	again := d.delay(call, p)

	e.Result = ResultPostponed
	e.Error = asked.Error()
	d.record(e)
	return again
}

// delay records a postponement, and returns the invocations to retry.
func (d *Dispatcher) delay(call []fs.Invocation, p sched.Postponement) []fs.Invocation {
	d.mu.Lock()
	d.q.Postpone(call, p, d.now())
	d.mu.Unlock()

	again := slices.Clone(call)
	for i := range again {
		again[i].RetryAt = p.Until
	}
	return again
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
	return d.retryLater(call)
}

// gone reports whether all files of a failed call have been unlinked. A retry is pointless then:
// they were removed, or replaced by files that have their own events.
func (d *Dispatcher) gone(ctx context.Context, call []fs.Invocation) bool {
	for i := range call {
		ev := &call[i].Event
		if ev.Ino == 0 || ev.Type == fs.EventRemove {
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
	_, err := d.o.Meta.Propose(ctx, &fs.Tx{Time: d.o.Clock(), Ops: []fs.Op{op}}, fs.Accepted)
	return err == nil
}

// dropOwn drops the invocations of a call that the function's own changes have caused, and returns
// the others. It reports whether it succeeded.
func (d *Dispatcher) dropOwn(ctx context.Context, call []fs.Invocation, t *fs.Trigger) (others []fs.Invocation, ok bool) {
	var own []fs.Invocation
	for _, inv := range call {
		if causes := chain.Names(inv.Event.Chain); len(causes) > 0 && causes[len(causes)-1] == t.Name {
			own = append(own, inv)
		} else {
			others = append(others, inv)
		}
	}
	if len(own) == 0 {
		return call, true
	}
	if !d.drop(ctx, own) {
		return nil, false
	}
	e := entryOf(own, t, d.o.Clock())
	e.Result = ResultDropped
	e.Error = "the function made this change itself, and has //wake:ignore own"
	d.record(&e)
	return others, true
}

func entryOf(call []fs.Invocation, t *fs.Trigger, started int64) Entry {
	inv := &call[0]
	e := Entry{
		Trigger: inv.Trigger, Version: t.Version, Invocation: uint64(inv.ID), Attempt: inv.Attempt + 1,
		Event: inv.Event.Type.String(), Path: inv.Event.Path, Chain: chainOf(call),
		Time: time.Unix(0, started), Latency: latency(call, started),
		owner: &fs.Cred{UID: t.Owner.UID, GID: t.Owner.GID},
	}
	if len(call) > 1 {
		for i := range call {
			e.Batch, e.Paths = append(e.Batch, uint64(call[i].ID)), append(e.Paths, call[i].Event.Path)
		}
	}
	return e
}

// conflict reports whether a Tx failed because the file system changed after the function read it:
// a precondition failed, or an operation no longer applies.
func conflict(err error) bool {
	_, ours := err.(*fs.Error)
	return ours && fs.KindOf(err) != fs.KindUnavailable
}

// stillWaiting returns the invocations of a call that are unchanged in the metadata.
func stillWaiting(ctx context.Context, m fs.Meta, call []fs.Invocation) []fs.Invocation {
	var left []fs.Invocation
	for _, inv := range call {
		now, err := m.Invocation(ctx, inv.ID)
		if err == nil && (now.Dead || now.Attempt != inv.Attempt) || fs.KindOf(err) == fs.KindNotFound {
			continue
		}
		left = append(left, inv) // after a read error, the next try finds out
	}
	return left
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
func (d *Dispatcher) failed(ctx context.Context, call []fs.Invocation, t *fs.Trigger, cause error, report fs.Report,
	e *Entry,
) (again []fs.Invocation) {
	attempts := call[0].Attempt + 1
	retryAt, dead := d.now()+int64(sched.Backoff(attempts)), attempts >= max(1, t.MaxAttempts)
	// A batch is split all the same: the cause may be its size, or only one of its events.
	if failure, ok := cause.(*functionError); ok && failure.permanent && len(call) == 1 {
		dead = true
	}
	report.Error = cause.Error()
	if len(call) > 1 && len(report.Error) > maxBatchError {
		report.Error = strings.ToValidUTF8(report.Error[:maxBatchError], "") + " …"
	}
	e.Result = ResultFailed
	e.Error = cause.Error()
	together := len(call)
	if !dead {
		together = splitSize(len(call), t.MaxAttempts-attempts)
	}
	// invocations with the same RetryAt form one batch
	at := func(i int) int64 { return retryAt + int64(i/together) }
	var err error
	for range 3 {
		tx, offset := &fs.Tx{Time: d.o.Clock()}, d.wallOffset()
		for i := range call {
			tx.Ops = append(tx.Ops,
				&fs.Fail{ID: call[i].ID, Attempt: call[i].Attempt, RetryAt: at(i) + offset, Dead: dead, Report: report})
		}
		_, err = d.o.Meta.Propose(ctx, tx, fs.Accepted)
		if fs.KindOf(err) != fs.KindConflict {
			break
		}
		call = stillWaiting(ctx, d.o.Meta, call)
		if len(call) == 0 {
			// They are no longer waiting: their trigger was removed, or another node ran them.
			e.Result = ResultDropped
			d.record(e)
			return nil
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
		e.Result = ResultDead
		d.letters.add(call)
		d.record(e)
		return nil
	}
	d.record(e)
	for i := range again {
		again[i].Attempt, again[i].RetryAt, again[i].Error = attempts, at(i), report.Error
	}
	return again
}

func (d *Dispatcher) record(e *Entry) { d.o.Output.addOrWarn(*e, d.o.Log) }

// eventsOf returns the events that the function receives.
func eventsOf(call []fs.Invocation) []wake.Event {
	events := make([]wake.Event, len(call))
	for i := range call {
		events[i] = eventOf(&call[i].Event)
	}
	return events
}

// chainOf returns the longest chain among a call's events. The events that the call causes continue
// it.
func chainOf(call []fs.Invocation) []string {
	var longest []string
	for i := range call {
		if c := chain.Names(call[i].Event.Chain); len(c) > len(longest) {
			longest = c
		}
	}
	return longest
}

// latency returns the age of a call's oldest event.
func latency(call []fs.Invocation, now int64) time.Duration {
	first := call[0].Event.Time
	for i := range call {
		first = min(first, call[i].Event.Time)
	}
	return time.Duration(now - first)
}

// bytesOf returns the total size of a call's files.
func bytesOf(call []fs.Invocation) (n int64) {
	for i := range call {
		if e := &call[i].Event; e.Type != fs.EventRemove {
			n += e.Size
		}
	}
	return n
}
