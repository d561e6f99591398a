package triggers

import (
	"context"
	"iter"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
)

// A PassSelection says which files a pass is for.
type PassSelection = passes.Selection

// ScheduledPass returns the selection of a function's schedule, if that has globs.
func ScheduledPass(t *fs.Trigger) (s PassSelection, ok bool) { return passes.Scheduled(t) }

// PassBase returns the longest path that contains every match of a glob.
func PassBase(glob string) string { return passes.Base(glob) }

// A PassPlan is a PassSelection whose files have been counted; see Dispatcher.StartPass.
type PassPlan = passes.Plan

// A PassEntry is a name that WalkPass has seen.
type PassEntry = passes.Entry

// WalkPass iterates over the names at which a pass may have files, in the order in which it takes
// them. It ends at the first error.
func WalkPass(ctx context.Context, m fs.Meta, clock func() int64, t *fs.Trigger, s PassSelection) iter.Seq2[PassEntry, error] {
	return passes.Walk(ctx, m, clock, t, s)
}

// PassProgress describes a pass that has not ended.
type PassProgress = passes.Progress

// Stepping describes an event that is handled in steps.
type Stepping = dispatch.Stepping

// PassUnit returns the path that arrives when a pass reaches a file: its own, or that of its quiet
// folder.
func PassUnit(t *fs.Trigger, arrival fs.Event) string { return registry.UnitOf(t, arrival).Path }
