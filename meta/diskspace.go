package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// ShortOfSpace reports whether this node's metadata disk has less than four reserves free: a
// quarter of a small disk, or 256 MiB. Inline data should then move to the data disks.
func (n *Node) ShortOfSpace() bool { return n.raft != nil && n.raft.LowOnSpace() }

// submit is proposer.submit, except that a Tx that finds the disk full waits for one attempt to
// reclaim space.
func (n *Node) submit(ctx context.Context, svc *service, tx *fs.Tx, urgent bool) (receipt, error) {
	rc, err := n.proposer.submit(svc, tx, urgent)
	if fs.KindOf(err) != fs.KindNoSpace || n.raft == nil || rc.write != nil {
		return rc, err
	}
	n.raft.AwaitReclaim(ctx)
	return n.proposer.submit(svc, tx, urgent)
}

func (h raftHost) CompactStep(ctx context.Context, from []byte, limit uint64) ([]byte, error) {
	h.n.restoring.Lock()
	defer h.n.restoring.Unlock()
	if s, ok := h.n.store.(*statestore.Pebble); ok {
		return s.CompactStep(ctx, from, limit)
	}
	return nil, nil
}
