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
	"github.com/wakefs/wakefs/triggers/internal/sched"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// The retries of an invocation.
const (
	firstRetry   = 100 * time.Millisecond // doubled twice with each further attempt
	longestRetry = time.Minute
	startRetry   = time.Second // after no worker could be started
	maxConflicts = 50          // runs whose reads were overtaken, before that counts as a failure
	// After each aloneEvery of them no other call begins during the next aloneRuns. The first of these can still be overtaken by a call that had begun
	// before. So others lose a fifth of their time at most, also to a function that never gets on.
	aloneEvery, aloneRuns = 10, 2
	aloneMost             = 2 * time.Second // that a run may take for which others wait
)

// inNeed tells whether no other call is to begin during the next run of one that was overtaken so often, and whose last run took so long.
func inNeed(conflicts int, took time.Duration) bool {
	return conflicts >= aloneEvery && conflicts%aloneEvery < aloneRuns && took <= aloneMost
}

// run makes a call to its end and returns those of its invocations that must be run again, as the metadata now
// has them.
func (d *Dispatcher) run(ctx context.Context, call []fs.Invocation) (again []fs.Invocation, used sched.Usage) {
	d.mu.Lock()
	t := d.triggers[call[0].Trigger]
	d.mu.Unlock()
	if t.Settle > 0 {
		// A newer event of the file may have taken an invocation's place since it was fetched.
		if call = d.stillWaiting(ctx, call); len(call) == 0 {
			return nil, used
		}
	}
	prog, err := d.here.program(ctx, &t)
	if err != nil {
		return d.postpone(ctx, call, &t, err), used
	}
	d.executed.Add(1)
	e := entryOf(call, &t, d.o.Clock())
	used.Size = bytesOf(call)
	alone := false
	defer func() {
		if alone {
			d.alone(false)
		}
	}()
	for err == nil {
		if d.others.any.Load() {
			err = d.attempt(ctx, &t, prog, call, &e)
		} else {
			err = d.here.attempt(ctx, &t, prog, call, &e, true)
		}
		used.CPU, used.Wall, used.Read = used.CPU+e.CPU, used.Wall+e.Wall, e.Read
		if err == nil || ctx.Err() != nil || !conflict(err) || e.Conflicts >= maxConflicts {
			break
		}
		if call = d.stillWaiting(ctx, call); len(call) == 0 {
			// Its trigger was removed, another node ran it, or its file was not quiet after all.
			e.Result = "dropped"
			d.record(&e)
			return nil, used
		}
		e.Conflicts++
		used.Conflicts++
		if now := inNeed(e.Conflicts, e.Wall); now != alone {
			alone = now
			d.alone(now)
		}
		err = nil
		_ = fs.Sleep(ctx, time.Duration(rand.Int64N(int64(min(e.Conflicts, 20))*int64(time.Millisecond))))
	}
	if ctx.Err() != nil { // the node stops: the invocations still wait, for its next start
		return call, used
	}
	if err == nil {
		e.Result = "done"
		d.record(&e)
		return nil, used
	}
	if elsewhere := (*elsewhereError)(nil); errors.As(err, &elsewhere) { // the lead has been lost, as it seems: no failure of the function
		d.o.Log.Warn("a function is called once more", "trigger", t.Name, "err", err)
		return d.later(call), used
	}
	if start := (*worker.StartError)(nil); errors.As(err, &start) { // the function has not run: no attempt
		d.o.Log.Warn("a function waits for a worker", "trigger", t.Name, "err", err)
		return d.later(call), used
	}
	if d.gone(ctx, call) {
		e.Result, e.Error = "dropped", "the file is gone: "+err.Error()
		if d.drop(ctx, call) {
			d.record(&e)
			return nil, used
		}
	}
	if conflict(err) && e.Conflicts >= maxConflicts {
		err = fmt.Errorf("it ran %d times, and each time others had changed what it read before it was done: %w", e.Conflicts+1, err)
	}
	return d.failed(ctx, call, &t, err, e.report(), &e), used
}

// alone keeps other calls from beginning, for one that others have overtaken again and again, or lets them. What programs change is no obstacle to it by then,
// see package meta; what other functions read and write is.
func (d *Dispatcher) alone(on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if on {
		d.starving++
		return
	}
	d.starving--
	d.cond.Broadcast()
}

// later makes the events of a call that was not made wait for a moment.
func (d *Dispatcher) later(call []fs.Invocation) []fs.Invocation {
	again := slices.Clone(call)
	for i := range again {
		again[i].RetryAt = d.o.Clock() + int64(startRetry)
	}
	return again
}

// postpone keeps the events of a function whose live version cannot be had. If it does not compile, as may be after an upgrade, they wait until
// there is another version, as those of a disabled function do.
func (d *Dispatcher) postpone(ctx context.Context, call []fs.Invocation, t *fs.Trigger, err error) []fs.Invocation {
	if ctx.Err() != nil {
		return call
	}
	if errs := (script.Errors)(nil); errors.As(err, &errs) {
		if _, known := d.broken.LoadOrStore(t.Name+"@"+t.Version, true); !known {
			d.o.Log.Error("a function does not compile any more; its events wait until it is saved anew", "trigger", t.Name, "err", err)
			err = d.Refresh(ctx)
		}
	}
	if err != nil {
		d.o.Log.Warn("a function cannot be read; trying again", "trigger", t.Name, "err", err)
	}
	return d.later(call)
}

// gone tells whether the files that a failed call was about have no name any more. Somebody took them back, or others are in their place,
// whose events are their own: there is nothing to try again.
func (d *Dispatcher) gone(ctx context.Context, call []fs.Invocation) bool {
	for i := range call {
		ev := &call[i].Event
		if ev.Ino == 0 || ev.Type == fs.EventRemove {
			return false
		}
		if a, err := d.o.Meta.GetAttr(ctx, ev.Ino); err == nil && a.Nlink > 0 || err != nil && fs.KindOf(err) != fs.KindNotFound {
			return false
		}
	}
	return true
}

// drop forgets invocations.
func (d *Dispatcher) drop(ctx context.Context, call []fs.Invocation) bool {
	op := &fs.Requeue{Drop: true}
	for i := range call {
		op.IDs = append(op.IDs, call[i].ID)
	}
	_, err := d.o.Meta.Propose(ctx, &fs.Tx{Time: d.o.Clock(), Ops: []fs.Op{op}}, fs.Accepted)
	return err == nil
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

// conflict tells whether a Tx failed because the file system changed since the function read
// it: of its preconditions, or because an operation no longer applies.
func conflict(err error) bool {
	_, ours := err.(*fs.Error)
	return ours && fs.KindOf(err) != fs.KindUnavailable
}

// stillWaiting returns those of a call's invocations that the metadata has as they are.
func (d *Dispatcher) stillWaiting(ctx context.Context, call []fs.Invocation) []fs.Invocation {
	var left []fs.Invocation
	for _, inv := range call {
		now, err := d.o.Meta.Invocation(ctx, inv.ID)
		if err == nil && (now.Dead || now.Attempt != inv.Attempt) || fs.KindOf(err) == fs.KindNotFound {
			continue
		}
		left = append(left, inv) // if it could not be asked for, the next try finds out
	}
	return left
}

// Preview calls a function for an event and drops what it did; the entry says what that was. An error says that it could not be
// called; that the function failed is in the entry.
func (d *Dispatcher) Preview(ctx context.Context, t *fs.Trigger, ev fs.Event) (Entry, error) {
	call := []fs.Invocation{{Trigger: t.Name, Event: ev}}
	e := entryOf(call, t, d.o.Clock())
	e.Result, e.Latency = "done", 0
	prog, err := d.here.program(ctx, t)
	var h *host
	if err == nil {
		h, _, err = d.here.call(ctx, t, prog, call, &e, true)
	}
	if failed, ok := err.(*functionError); ok {
		e.Result, e.Error = "failed", failed.msg
		return e, nil
	}
	if err == nil {
		h.abandon(context.WithoutCancel(ctx))
		h.forget()
	}
	return e, err
}

// maxBatchError bounds the error that each event of a batch keeps, in bytes.
const maxBatchError = 1 << 10

// apart is how many events of a failed call for n each of the next calls gets, if so many attempts are left: ever fewer, and one at the last. So an event
// that always fails takes no others with it.
func apart(n int, left uint32) int {
	parts := math.Ceil(math.Pow(float64(n), 1/float64(left)) - 1e-9) // 1000 to the power of a third is 9.999…
	return int(math.Ceil(float64(n) / parts))
}

// failed records a failed attempt: the invocations wait to be tried again, in smaller batches, or are dead letters.
func (d *Dispatcher) failed(ctx context.Context, call []fs.Invocation, t *fs.Trigger, cause error, report fs.Report, e *Entry) (again []fs.Invocation) {
	attempts := call[0].Attempt + 1
	wait := min(firstRetry<<(2*min(call[0].Attempt, 10)), longestRetry)
	retryAt, dead := d.o.Clock()+int64(wait), attempts >= max(1, t.MaxAttempts)
	report.Error = cause.Error()
	if len(call) > 1 && len(report.Error) > maxBatchError {
		report.Error = strings.ToValidUTF8(report.Error[:maxBatchError], "") + " …"
	}
	e.Result, e.Error = "failed", cause.Error()
	together := len(call)
	if !dead {
		together = apart(len(call), t.MaxAttempts-attempts)
	}
	at := func(i int) int64 { return retryAt + int64(i/together) } // those of one RetryAt are one batch
	var err error
	for range 3 {
		tx := &fs.Tx{Time: d.o.Clock()}
		for i := range call {
			tx.Ops = append(tx.Ops, &fs.Fail{ID: call[i].ID, Attempt: call[i].Attempt, RetryAt: at(i), Dead: dead, Report: report})
		}
		_, err = d.o.Meta.Propose(ctx, tx, fs.Accepted)
		if fs.KindOf(err) != fs.KindConflict {
			break
		}
		if call = d.stillWaiting(ctx, call); len(call) == 0 {
			// They are not waiting any more: their trigger was removed, or another node ran them.
			e.Result = "dropped"
			d.record(e)
			return nil
		}
	}
	again = slices.Clone(call)
	if err != nil {
		d.o.Log.Warn("a failed invocation cannot be recorded; it is run again", "trigger", t.Name, "invocation", call[0].ID, "err", err)
		for i := range again {
			again[i].RetryAt = at(i)
		}
		return again
	}
	if dead {
		e.Result = "dead"
		d.record(e)
		return nil
	}
	d.record(e)
	for i := range again {
		again[i].Attempt, again[i].RetryAt, again[i].Error = attempts, at(i), report.Error
	}
	return again
}

func (d *Dispatcher) record(e *Entry) {
	if err := d.o.Output.Add(*e); err != nil {
		d.o.Log.Warn("the log of functions cannot be written", "err", err)
	}
}

// eventsOf returns what a call is told.
func eventsOf(call []fs.Invocation) []wake.Event {
	events := make([]wake.Event, len(call))
	for i := range call {
		events[i] = eventOf(&call[i].Event)
	}
	return events
}

// chainOf returns the longest chain of a call's events: what it leads to is as deep as the deepest of them.
func chainOf(call []fs.Invocation) []string {
	var chain []string
	for i := range call {
		if c := call[i].Event.Chain; len(c) > len(chain) {
			chain = c
		}
	}
	return chain
}

// latency is how long the oldest event of a call has waited for its time, which is now.
func latency(call []fs.Invocation, now int64) time.Duration {
	first := call[0].Event.Time
	for i := range call {
		first = min(first, call[i].Event.Time)
	}
	return time.Duration(now - first)
}

// bytesOf is how long the files of a call are together.
func bytesOf(call []fs.Invocation) (n int64) {
	for i := range call {
		if e := &call[i].Event; e.Type != fs.EventRemove {
			n += e.Size
		}
	}
	return n
}
