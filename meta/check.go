package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// CheckResult is what Check found.
type CheckResult struct {
	Found    uint64   // violations of the state's invariants
	Left     uint64   // violations that remain after the repair
	Problems []string // descriptions of the first violations
}

// maxRepairSteps limits one Check. Each step reads the whole state.
const maxRepairSteps = 32

// Check verifies the invariants of the committed state while the node keeps serving. With repair,
// it restores those that it can (see state.Machine.Repair). Errors: KindNotLeader, KindUnavailable.
func (n *Node) Check(ctx context.Context, repair bool) (r CheckResult, err error) {
	n.repairing.Lock()
	defer n.repairing.Unlock()
	term, err := n.proposer.servedTerm()
	if err == nil {
		err = n.proposer.drain(ctx) // a repair whose caller gave up may still be queued
	}
	if err != nil {
		return r, err
	}
	for step := 0; ; step++ {
		f, err := n.inspect(ctx)
		if err != nil {
			return r, err
		}
		r.Left = f.Count
		if step == 0 {
			r.Found, r.Problems = f.Count, f.Problems
		}
		if !repair || !f.NeedsRepair() || step == maxRepairSteps {
			return r, nil
		}
		e, changes, err := n.proposer.submitRepair(term, f)
		if err != nil || e == nil {
			return r, checkStoreError(n, err)
		}
		invalidated := n.leases.Invalidate(0, changes)
		if err := e.wait(ctx); err != nil {
			return r, err
		}
		invalidated.Wait(ctx)
	}
}

func (n *Node) inspect(ctx context.Context) (f *state.Findings, err error) {
	err = n.scanApplied(ctx, func(r kv.Reader) error {
		f, err = state.Inspect(r)
		return err
	})
	return f, err
}

// servedTerm returns the term in which the proposer accepts Txs.
func (p *proposer) servedTerm() (uint64, error) {
	p.Lock()
	defer p.Unlock()
	if !p.leading {
		return 0, p.n.notLeading()
	}
	return p.term, nil
}

// submitRepair queues one step of a repair and returns its entry, or nil if nothing could be
// repaired. The findings must be from the current term, because another leader may have repaired
// them already.
func (p *proposer) submitRepair(term uint64, f *state.Findings) (*entry, []fs.Change, error) {
	n := p.n
	p.Lock()
	defer p.Unlock()
	if !p.leading || p.term != term {
		return nil, nil, raftlog.ErrLeaderChanged
	}
	n.mu.RLock()
	delta := kv.NewOverlay(n.mu.pending.View(n.store, 0))
	effects, err := p.machine.Repair(delta, f, n.opts.Clock())
	n.mu.RUnlock()
	if err != nil || delta.Len() == 0 {
		return nil, nil, err
	}
	tx, v := &fs.Tx{}, outcome{delta: delta, effects: effects}
	if err := n.checkLogSize(tx, delta); err != nil {
		return nil, nil, err
	}
	e := p.enqueueLocked(tx, &v)
	e.public = true
	p.addWaiterLocked(e, needApplied)
	return e, effects.Changes, nil
}
