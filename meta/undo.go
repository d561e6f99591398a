package meta

import (
	"cmp"
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/pending"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/state"
	"github.com/wakefs/wakefs/meta/internal/txmemory"
	"github.com/wakefs/wakefs/meta/internal/undo"
)

// This file has what the leader does with history at an operator's request: undo, provenance and
// quotas. Besides their own errors, all methods return KindNotLeader and KindUnavailable.

// The types of Undo, FileVersions, CallChanges and CallFor.
type (
	UndoRequest  = undo.Request
	UndoReplay   = undo.Replay
	UndoProgress = undo.Progress
	UndoOutcome  = undo.Outcome
	UndoRerun    = undo.Rerun
	PathChange   = undo.Change
	FileVersion  = undo.Version
	RecordedCall = undo.Call
)

// Undo takes back the records that q selects, newest first, and calls report after each. With
// dryRun, the outcomes are the same, but nothing changes. Once Undo has returned without an error,
// the undos are durable and the mounts show them. KindUnsupported if history was never started.
func (n *Node) Undo(ctx context.Context, q UndoRequest, dryRun bool, report func(UndoProgress, *UndoOutcome) error,
) (p UndoProgress, err error) {
	losses := n.Losses()
	capacity := n.txCapacity()
	stage := &undo.Stage{Now: n.opts.Clock(), Limit: txmemory.ChangeLimit(&fs.Tx{}, capacity)}
	stage.Limit = min(stage.Limit, n.opts.maxTxBytes)
	if n.dir != nil {
		stage.Disk = rehearsalDisk{n}
	}

	if dryRun { // it holds one copy of one Tx at a time
		claim := txmemory.Claim{Abort: func(error) {}}
		defer n.txMemory.Release(&claim)
		if !n.txMemory.Charge(&claim, int64(stage.Limit), capacity) {
			return p, errNoMemoryToRehearse
		}
	}

	err = n.scanState(ctx, func(r kv.Reader) error {
		if c, err := state.GetCounters(r); err != nil || c.History.Mode == fs.HistoryNever {
			return cmp.Or(err, error(errNoHistory))
		}
		if dryRun {
			p, err = undo.DryRun(ctx, r, q, stage, report)
		} else {
			p, err = undo.Run(ctx, r, q, undoTarget{ctx, n, losses, stage}, report)
		}
		return err
	})
	if err != nil || dryRun {
		return p, err
	}
	if err := n.proposer.drain(ctx); err != nil {
		return p, err
	}
	if n.Losses() != losses {
		return p, raftlog.ErrLeaderChanged
	}
	return p, n.AwaitCaches(ctx)
}

// undoTarget is the node as the undo.Target of one run.
type undoTarget struct {
	ctx    context.Context
	n      *Node
	losses uint64 // when the run began
	stage  *undo.Stage
}

func (t undoTarget) Propose(op fs.Op, pre ...fs.Pre) (fs.OpResult, error) {
	if t.n.Losses() != t.losses { // older records must not be undone before the lost ones
		return fs.OpResult{}, raftlog.ErrLeaderChanged
	}
	return t.n.proposeOne(t.ctx, op, fs.Accepted, pre...)
}

func (t undoTarget) Read(f func(kv.Reader) error) error { return t.n.scanState(t.ctx, f) }

func (t undoTarget) Stage() *undo.Stage { return t.stage }

func (t undoTarget) Record(num fs.TxNum) (state.Hold, error) {
	accepted := func() *pending.View { return t.n.mu.pending.View(t.n.store, 0) }
	h, _, err := readPending(t.n, accepted, func(r kv.Reader) (state.Hold, error) { return state.GetHold(r, num) })
	return h, err
}

var errNoMemoryToRehearse = fs.Errorf("undo", fs.KindWouldBlock, "",
	"large calls are using the leader's memory; repeat the dry run after `wakefs function wait`")

var errNoHistory = fs.Errorf("undo", fs.KindUnsupported, "",
	"this file system keeps no history; start it with `wakefs history on`")

// proposeOne proposes an operation as a Tx of the node itself.
func (n *Node) proposeOne(ctx context.Context, op fs.Op, wait fs.Wait, pre ...fs.Pre) (fs.OpResult, error) {
	res, err := n.propose(ctx, nil, &fs.Tx{Pre: pre, Ops: []fs.Op{op}}, wait)
	if err != nil {
		return fs.OpResult{}, err
	}
	return res.Ops[0], nil
}

// FileVersions returns up to limit versions of the files that have or had a path, newest first.
// KindIsDir.
func (n *Node) FileVersions(ctx context.Context, path string, limit int) (list []FileVersion, err error) {
	err = n.scanState(ctx, func(r kv.Reader) error {
		list, err = undo.Versions(r, path, limit)
		return err
	})
	return list, err
}

// CallChanges returns what a call changed, and whether that has been undone. KindNotFound if it has
// no undo record.
func (n *Node) CallChanges(ctx context.Context, id fs.InvocationID) (list []PathChange, undone bool, err error) {
	err = n.scanState(ctx, func(r kv.Reader) error {
		h, err := state.RecordOfCall(r, id)
		if err == nil {
			undone = h.UndoneBy != 0
			list, err = undo.Changes(r, &h)
		}
		return err
	})
	return list, undone, err
}

// CallFor returns a call of a function for the file at a path, or nil if it finds no record of one.
func (n *Node) CallFor(ctx context.Context, trigger, path string) (c *RecordedCall, err error) {
	err = n.scanState(ctx, func(r kv.Reader) error {
		c, err = undo.CallFor(r, trigger, path)
		return err
	})
	return c, err
}
