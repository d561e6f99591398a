package dispatch

import (
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
	"github.com/wakefs/wakefs/triggers/run"
)

// At most one scheduled run of a function waits, and later times are skipped until it has begun.
// Skipped times are only in memory, so a new leader may catch up with the last of them.

// scheduledRuns is what the timer loop knows of a function's scheduled events.
type scheduledRuns struct {
	through fs.InvocationID   // the queue has been read up to here
	ids     []fs.InvocationID // those that may still be in it
	skipped int64             // the last time that was skipped, or 0 if a run was queued since
}

// skips reports whether the scheduled time at gets no run. It logs the first of a series.
func (d *Dispatcher) skips(ctx context.Context, t *fs.Trigger, runs *scheduledRuns, at int64) (bool, error) {
	until, err := d.earlierRun(ctx, t, runs)
	if err != nil {
		return false, err
	}
	if until == "" {
		runs.skipped = 0
		return false, nil
	}

	if runs.skipped == 0 {
		e := run.EntryOf([]fs.Invocation{{Trigger: t.Name, Event: fs.Event{Type: fs.EventEvery, Time: at}}}, t, d.o.Clock())
		e.Result, e.Attempt, e.Latency = funcapi.ResultSkipped, 0, 0
		e.Error = "scheduled runs are skipped until " + until
		d.record(&e)
	}
	runs.skipped = at
	return true, nil
}

// earlierRun says what must happen before another scheduled run can be queued, or returns "".
func (d *Dispatcher) earlierRun(ctx context.Context, t *fs.Trigger, runs *scheduledRuns) (until string, err error) {
	list, err := d.passes.Progress(ctx, t.Name)
	if err != nil {
		return "", err
	}
	if slices.ContainsFunc(list, func(p funcapi.PassProgress) bool { return p.Scheduled && p.Walking }) {
		return "the last pass has reached all of its files", nil
	}

	err = registry.EachWaiting(ctx, d.o.Meta, t.Name, runs.through, func(inv *fs.Invocation) {
		runs.through = inv.ID
		if inv.Event.Type == fs.EventEvery {
			runs.ids = append(runs.ids, inv.ID)
		}
	})
	if err != nil {
		return "", err
	}

	_, isPass := passes.Scheduled(t)
	underway := d.Underway()
	for i := 0; i < len(runs.ids); {
		inv, err := d.o.Meta.Invocation(ctx, runs.ids[i])
		if registry.IgnoreGone(err) != nil {
			return "", err
		}
		if err != nil || inv.Dead {
			runs.ids = slices.Delete(runs.ids, i, i+1)
			continue
		}

		if _, isRunning := underway[inv.ID]; isPass || !isRunning && (inv.Event.Step == 0 || t.Batch > 0) {
			return fmt.Sprintf("the one that waits, invocation %d, has begun", inv.ID), nil
		}
		i++
	}
	return "", nil
}
