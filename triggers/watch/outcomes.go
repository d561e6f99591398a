package watch

import (
	"context"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// This file ends the events that a client has handled or failed on.

// maxError bounds the stored error of a Failure, in bytes.
const maxError = 1000

// done ends the events that a client has handled. A durable watch acknowledges them as a function
// does. An ephemeral one drops them, since no record of it may stay with the files.
func (w *Watches) done(ctx context.Context, name string, ids []fs.InvocationID, durable bool) error {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	for {
		handled, err := w.pending(ctx, name, ids...)
		if err != nil || len(handled) == 0 {
			return err
		}
		if !durable {
			return w.drop(ctx, idsOf(handled))
		}

		ops, err := w.dropSuperseded(ctx, name, handled)
		if err != nil {
			return err
		}
		for i := range handled {
			inv := &handled[i]
			ops = append(ops, &fs.Ack{ID: inv.ID, Attempt: inv.Attempt, Step: inv.Event.Step, NoUndo: true})
		}
		if err := w.commit(ctx, ops...); fs.KindOf(err) != fs.KindConflict { // else one has just ended
			return err
		}
	}
}

// fail counts a failed attempt, if there is one.
func (w *Watches) fail(ctx context.Context, name string, f *funcapi.WatchFailure) error {
	if f == nil {
		return nil
	}
	failed, err := w.pending(ctx, name, f.ID)
	if err != nil || len(failed) == 0 {
		return err
	}

	text := strings.ToValidUTF8(f.Error[:min(len(f.Error), maxError)], "")
	report := fs.Report{Error: "the command failed: " + text, Stage: fs.StageFailed}
	err = w.commit(ctx, &fs.Fail{ID: f.ID, Attempt: f.Attempt, Dead: f.GiveUp, Report: report})
	if f.GiveUp {
		w.letters.add(&failed[0])
	}
	if fs.KindOf(err) == fs.KindConflict { // it has been counted
		return nil
	}
	return err
}

// pending returns those of some events that wait for a watch. It ignores IDs of other triggers,
// because the client may be a mount, which has no authority over functions.
func (w *Watches) pending(ctx context.Context, name string, ids ...fs.InvocationID) (own []fs.Invocation, err error) {
	for _, id := range ids {
		inv, err := w.meta.Invocation(ctx, id)
		if err = registry.IgnoreGone(err); err != nil {
			return nil, err
		}
		if inv.Trigger == name && !inv.Dead {
			own = append(own, inv)
		}
	}
	return own, nil
}

func idsOf(list []fs.Invocation) (ids []fs.InvocationID) {
	for i := range list {
		ids = append(ids, list[i].ID)
	}
	return ids
}

func (w *Watches) drop(ctx context.Context, ids []fs.InvocationID) error {
	if len(ids) == 0 {
		return nil
	}
	_, err := w.meta.Propose(ctx, &fs.Tx{Time: w.clock(), Ops: []fs.Op{&fs.Requeue{IDs: ids, Drop: true}}}, fs.Accepted)
	return err
}

// commit returns when a Tx will outlast this leader.
func (w *Watches) commit(ctx context.Context, ops ...fs.Op) error {
	_, err := w.meta.Propose(ctx, &fs.Tx{Time: w.clock(), Ops: ops}, fs.Committed)
	return err
}
