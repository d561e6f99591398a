package node

import (
	"context"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
)

// openStoring returns the function that records the stripes which this process stores, and those
// that its predecessor has recorded. Both are optional: without them, the daily sweep frees what a
// killed process has not committed.
func (n *Node) openStoring() (func(fs.SessionID, fs.StripeID), datadir.Abandoned) {
	storing, left, err := datadir.OpenStoring(n.cfg.Data)
	if err != nil {
		n.log.Debug("cannot record the stripes that are being stored", "err", err)
		return nil, left
	}
	n.group.OnClose("the data directory", func(context.Context) error { return storing.Close() })
	return storing.Add, left
}

// deleteUncommitted frees what the previous process has stored in vain.
func (n *Node) deleteUncommitted(ctx context.Context, left datadir.Abandoned) {
	if len(left.Stripes) == 0 {
		return
	}
	err := n.janitor.Load().DeleteUncommitted(ctx, left.Sessions, left.Stripes)
	if err != nil && ctx.Err() == nil {
		n.log.Warn("cannot free the space of the writes that the last stop interrupted; the daily sweep will", "err", err)
	}
}
