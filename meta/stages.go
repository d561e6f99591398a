package meta

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// sharedStageIndex serves all requests about open events. Lock order: before Node.mu.
type sharedStageIndex struct {
	sync.Mutex
	index  state.StageIndex
	tenure fs.Tenure // of its reads; the invocations of an earlier one may have been lost
}

// Awaited implements fs.Invocations.
func (svc *service) Awaited(ctx context.Context, q *fs.StageQuery) (fs.OpenEvent, error) {
	n := svc.n
	if q.Result != 0 { // most files are none, and need no index
		isResult, err := readAccepted(n, func(r kv.Reader) (bool, error) { return state.MayBeResult(r, q.Result) })
		if !isResult || err != nil {
			return fs.OpenEvent{}, err
		}
	}
	if err := n.leaderCheck.check(ctx); err != nil {
		return fs.OpenEvent{}, err
	}

	n.stages.Lock()
	defer n.stages.Unlock()
	return n.stages.index.Awaited(func(f func(kv.Reader) error) error { return n.stageTurnLocked(ctx, f) }, q)
}

// stageTurnLocked implements state.StageTurn, on the state after all accepted Txs.
func (n *Node) stageTurnLocked(ctx context.Context, f func(kv.Reader) error) (err error) {
	s := &n.stages
	for current := false; !current && err == nil; {
		if err := ctx.Err(); err != nil {
			return err
		}
		current, err = readAccepted(n, func(r kv.Reader) (bool, error) {
			if present := n.proposer.tenure.present(); s.tenure != present {
				s.index, s.tenure = state.StageIndex{}, present
			}
			if current, err := s.index.Update(r); !current || err != nil {
				return false, err
			}
			return true, f(r)
		})
	}
	return err
}
