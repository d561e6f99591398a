package meta

import (
	"context"

	"github.com/wakefs/wakefs/meta/internal/pending"
	"github.com/wakefs/wakefs/meta/state"
)

// HeldPaths returns the files whose arrival is still to come, because their writer has closed but
// not yet released them. It includes what has only been accepted. Errors: KindNotLeader.
func (n *Node) HeldPaths() ([]string, error) {
	paths, _, err := readPending(n, func() *pending.View { return n.mu.pending.View(n.store, 0) }, state.HeldPaths)
	return paths, checkStoreError(n, err)
}

// Drain returns when every Tx that has been accepted is in the change feed. A Tx is acknowledged
// earlier than that.
func (n *Node) Drain(ctx context.Context) error { return n.proposer.drain(ctx) }
