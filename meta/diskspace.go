package meta

import (
	"context"

	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// ShortOfSpace reports whether this node's metadata disk has less than four reserves free: a
// quarter of a small disk, or 256 MiB. Inline data should then move to the data disks.
func (n *Node) ShortOfSpace() bool { return n.raft != nil && n.raft.LowOnSpace() }

// DiskFull reports whether this node, as the leader, refuses Txs that need space.
func (n *Node) DiskFull() bool { return n.log.DiskFull() }

func (h raftHost) CompactStep(ctx context.Context, from []byte, limit uint64) ([]byte, error) {
	h.n.restoring.RLock()
	defer h.n.restoring.RUnlock()
	if s, ok := h.n.store.(*statestore.Pebble); ok {
		return s.CompactStep(ctx, from, limit)
	}
	return nil, nil
}
