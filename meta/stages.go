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

// readStages runs f on the state after all accepted Txs, with an index of that state. f must be
// brief, since no Tx is accepted meanwhile.
func readStages[T any](ctx context.Context, n *Node, f func(kv.Reader, *state.StageIndex) (T, error)) (out T, err error) {
	if err := n.leaderCheck.check(ctx); err != nil {
		return out, err
	}
	s := &n.stages
	s.Lock()
	defer s.Unlock()

	for current := false; !current && err == nil; {
		if err := ctx.Err(); err != nil {
			return out, err
		}
		out, err = readAccepted(n, func(r kv.Reader) (out T, err error) {
			if present := n.proposer.tenure.present(); s.tenure != present {
				s.index, s.tenure = state.StageIndex{}, present
			}
			if current, err = s.index.Update(r); !current || err != nil {
				return out, err
			}
			return f(r, &s.index)
		})
	}
	return out, err
}

// Awaited implements fs.Invocations.
func (svc *service) Awaited(ctx context.Context, q *fs.StageQuery) (fs.OpenEvent, error) {
	if q.Result != 0 { // most files are none, and need no index
		isResult, err := readAccepted(svc.n, func(r kv.Reader) (bool, error) { return state.IsResult(r, q.Result) })
		if !isResult || err != nil {
			return fs.OpenEvent{}, err
		}
	}
	return readStages(ctx, svc.n, func(r kv.Reader, x *state.StageIndex) (fs.OpenEvent, error) { return x.Awaited(r, q) })
}
