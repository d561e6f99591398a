package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// ShortOfSpace reports whether this node's metadata disk has less than four reserves free: a
// quarter of a small disk, or 256 MiB. Inline data should then move to the data disks.
func (n *Node) ShortOfSpace() bool { return n.raft != nil && n.raft.LowOnSpace() }

// maxSpaceWaits limits how often one Tx waits for space. The compaction that frees some also takes
// some, so the disk may be full again before the Tx's next turn.
const maxSpaceWaits = 8

// submit is submitInOrder, except that a Tx that finds the disk full waits for an attempt to
// reclaim space.
func (n *Node) submit(ctx context.Context, svc *service, tx *fs.Tx, urgent bool) (receipt, error) {
	for waits := 0; ; waits++ {
		rc, err := n.submitInOrder(ctx, svc, tx, urgent)
		full := fs.KindOf(err) == fs.KindNoSpace && n.raft != nil && rc.write == nil
		if !full || waits == maxSpaceWaits || !n.raft.AwaitReclaim(ctx) {
			return rc, err
		}
	}
}

func (h raftHost) CompactStep(ctx context.Context, from []byte, limit uint64) ([]byte, error) {
	h.n.restoring.RLock()
	defer h.n.restoring.RUnlock()
	if s, ok := h.n.store.(*statestore.Pebble); ok {
		return s.CompactStep(ctx, from, limit)
	}
	return nil, nil
}
