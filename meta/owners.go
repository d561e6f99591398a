package meta

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// EachID is state.EachID on this member's store, once that has the entry with an index.
// KindUnavailable if it lags.
func (n *Node) EachID(ctx context.Context, index uint64, fn func(id uint32)) error {
	if err := n.awaitApplied(ctx, index); err != nil {
		return err
	}
	return n.scanApplied(ctx, func(r kv.Reader) error { return state.EachID(r, fn) })
}

// awaitApplied waits until this member has applied the entry with an index.
func (n *Node) awaitApplied(ctx context.Context, index uint64) error {
	for began := time.Now(); n.applied.Load() < index; {
		if time.Since(began) > catchUpWait {
			return fs.Errorf("read", fs.KindUnavailable, n.opts.Name, "its copy of the metadata lags; try again later")
		}
		if err := fs.Sleep(ctx, erasePoll); err != nil {
			return err
		}
	}
	return nil
}
