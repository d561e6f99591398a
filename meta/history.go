package meta

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/meta/kv"
)

// scanState calls f with a frozen state that has every Tx accepted before the call. It holds no
// lock meanwhile, so f may take long and may propose Txs. Errors: KindNotLeader, KindUnavailable,
// those of f.
func (n *Node) scanState(ctx context.Context, f func(kv.Reader) error) error {
	if err := n.leaderCheck.check(ctx); err != nil {
		return err
	}
	e, err := n.proposer.flush()
	if err == nil && e != nil {
		err = e.wait(ctx)
	}
	if err != nil {
		return err
	}
	return n.scanApplied(ctx, f)
}

// scanApplied is like scanState, but does not wait for the Txs that are only accepted.
func (n *Node) scanApplied(ctx context.Context, f func(kv.Reader) error) error {
	s, err := n.beginScan(ctx)
	if err != nil {
		return err
	}
	if err = f(s); s.Interrupted() != nil {
		err = s.Interrupted() // not a failure of the store
	}
	if closed := s.Close(); closed != nil {
		err = errors.Join(err, closed)
	}
	return checkStoreError(n, err)
}
