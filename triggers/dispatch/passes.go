package dispatch

import (
	"context"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
	"github.com/wakefs/wakefs/triggers/run"
)

// This file connects package passes to the queue.

// StartPass begins a pass over files. It returns when its first events are queued.
func (d *Dispatcher) StartPass(ctx context.Context, t *fs.Trigger, plan *passes.Plan) error {
	if err := d.Refresh(ctx); err != nil {
		return err
	}
	return d.passes.Start(ctx, t, plan)
}

// CancelPasses ends a function's passes with the given globs, or all if over is empty. Calls that
// have begun go on. It returns how far the passes had got.
func (d *Dispatcher) CancelPasses(ctx context.Context, trigger, over string) ([]funcapi.PassProgress, error) {
	d.mu.Lock()
	t := d.mu.triggers[trigger]
	d.mu.Unlock()

	t.Name = trigger // it may be unknown
	return d.passes.Cancel(ctx, &t, over)
}

// AheadOfPasses returns a test for the files that a function's passes have yet to reach.
func (d *Dispatcher) AheadOfPasses(ctx context.Context, t *fs.Trigger) (func(*passes.Entry) bool, error) {
	return d.passes.Ahead(ctx, t)
}

// Passes describes a function's passes over files, oldest first.
func (d *Dispatcher) Passes(ctx context.Context, trigger string) ([]funcapi.PassProgress, error) {
	return d.passes.Progress(ctx, trigger)
}

// HandOverPasses moves the passes of a function to its new name.
func (d DeployerView) HandOverPasses(ctx context.Context, from, to string) error {
	if err := d.Refresh(ctx); err != nil {
		return err
	}
	return d.passes.Hand(ctx, from, to)
}

// passQueue implements passes.Queue.
type passQueue struct{ *Dispatcher }

func (d passQueue) Stage(trigger string, id fs.InvocationID) sched.Stage {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.q.Stage(trigger, id)
}

func (d passQueue) Discard(ctx context.Context, trigger string, ids []fs.InvocationID) ([]fs.InvocationID, error) {
	d.setExclusive(true) // no call may begin, only to be discarded
	defer d.setExclusive(false)
	defer d.Forget(trigger)

	d.mu.Lock()
	ids = slices.DeleteFunc(ids, func(id fs.InvocationID) bool { return d.mu.underway[id] != nil })
	d.mu.Unlock()

	for part := range slices.Chunk(ids, registry.DropAtOnce) {
		if err := d.requeue(ctx, &fs.Requeue{IDs: part, Drop: true}); err != nil {
			return nil, err
		}
	}
	return ids, nil
}

func (d passQueue) Outdated(t *fs.Trigger, p *funcapi.PassProgress) {
	e := run.EntryOf([]fs.Invocation{{Trigger: t.Name, Event: fs.Event{Type: fs.EventEvery, Time: d.o.Clock()}}}, t, d.o.Clock())
	e.Result, e.Attempt = funcapi.ResultDropped, 0
	e.Error = fmt.Sprintf("the pass over %s has ended with %s left, because this version has other globs",
		p.Over, english.Plural(int(p.Canceled), "file", ""))
	d.record(&e)
}

// beginPasses replaces the scheduled events of a call by a pass, if the schedule has globs. It
// returns the call's other events.
func (d *Dispatcher) beginPasses(c *activeCall, call []fs.Invocation) (others []fs.Invocation, err error) {
	selection, hasGlobs := passes.Scheduled(&c.trigger)
	isScheduled := func(inv fs.Invocation) bool { return inv.Event.Type == fs.EventEvery && inv.Event.Step == 0 }
	if !hasGlobs || !slices.ContainsFunc(call, isScheduled) {
		return call, nil
	}

	var scheduled []fs.Invocation
	for _, inv := range registry.StillWaiting(c.ctx, d.o.Meta, call) {
		if isScheduled(inv) {
			scheduled = append(scheduled, inv)
		} else {
			others = append(others, inv)
		}
	}
	if len(scheduled) == 0 {
		return others, nil
	}

	e := run.EntryOf(scheduled[:1], &c.trigger, d.o.Clock())
	plan := passes.Plan{Selection: selection, Due: scheduled[0].Event.Time}
	for entry, err := range passes.Walk(c.ctx, d.o.Meta, d.o.Clock, &c.trigger, selection) {
		if err != nil {
			return nil, err
		}
		plan.Count(&entry)
	}

	replace := &fs.Requeue{Drop: true}
	for i := range scheduled {
		replace.IDs = append(replace.IDs, scheduled[i].ID)
	}
	if err := d.passes.Start(c.ctx, &c.trigger, &plan, replace); err != nil {
		return nil, err
	}

	e.Result = funcapi.ResultDone
	e.Output = fmt.Sprintf("wakefs: began a pass over %s\n", english.Plural(int(plan.Total), "file", ""))
	d.record(&e)
	return others, nil
}

// RunNext makes a file's arrival, or that of its quiet folder, the next call of a function, after
// the earlier events of that file. It queues the event unless one is waiting, and reports whether
// it has.
func (d *Dispatcher) RunNext(ctx context.Context, t *fs.Trigger, arrival fs.Event) (queued bool, err error) {
	if sched.OrdersFiles(t.Order) {
		return false, fs.Errorf("run", fs.KindInvalid, t.Name,
			"the function has //wake:order %v, so no file can go before the others; omit --now", t.Order)
	}

	var ids, own []fs.InvocationID
	underway := d.Underway()
	unit := registry.UnitOf(t, arrival)
	err = registry.EachWaiting(ctx, d.o.Meta, t.Name, 0, func(inv *fs.Invocation) {
		e := &inv.Event
		isSame := e.Ino == unit.Ino || e.IsFolderArrival() && unit.IsFolderArrival()
		if _, runs := underway[inv.ID]; !runs && (e.Path == unit.Path || e.Ino == arrival.Ino) {
			ids = append(ids, inv.ID)
			if e.Type == fs.EventArrive && e.Path == unit.Path && isSame {
				own = append(own, inv.ID)
			}
		}
	})
	if err != nil {
		return false, err
	}

	// An arrival that would be skipped, or that waits for the rest of its pair, does not stand for a
	// person's run.
	waits := false
	for _, id := range own {
		rep, err := d.o.Meta.Repetition(ctx, t.Name, id, false)
		if err != nil {
			return false, err
		}
		waits = waits || rep == fs.Repetition{}
	}

	if !waits {
		arrival.Pass, arrival.Selector = fs.PassOfOne, registry.SelectorOfNamed(t, arrival)
		tx := &fs.Tx{Time: d.o.Clock(), Ops: []fs.Op{&fs.Enqueue{Trigger: t.Name, Event: arrival}}}
		res, err := d.o.Meta.Propose(ctx, tx, fs.Committed)
		// The file is hidden from the function's owner, or its folder runs.
		if err != nil || res.Ops[0].ID == 0 {
			return false, err
		}
		ids = append(ids, fs.InvocationID(res.Ops[0].ID))
	}
	return !waits, d.expedite(ctx, ids)
}

func (d *Dispatcher) expedite(ctx context.Context, ids []fs.InvocationID) error {
	d.mu.Lock()
	d.mu.q.BeginRead()
	d.mu.Unlock()

	var list []fs.Invocation
	var failed error
	for _, id := range ids {
		inv, err := d.o.Meta.Invocation(ctx, id)
		if err == nil && !inv.Dead {
			list = append(list, inv)
		} else if registry.IgnoreGone(err) != nil {
			list, failed = nil, err
			break
		}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.q.EndRead()
	d.mu.q.Expedite(list, d.now())
	d.mu.cond.Broadcast()
	return failed
}
