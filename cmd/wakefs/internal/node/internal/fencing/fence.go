// Package fencing keeps nodes with stale or duplicated state out of a cluster, to prevent split
// brain. A node is fenced in these cases:
//
//   - Another node has started a new generation of the metadata, with `wakefs restore` or `wakefs
//     recover` (generation.go). The old metadata must neither be served nor form a second cluster.
//     The node's disks still hold shards that files need, so it can rejoin with a token.
//   - It was removed with `wakefs node remove` (removed.go). It deletes its keys once a peer
//     confirms that.
//   - Its machine, or the leader's, was rolled back to an older image (rollback.go).
//   - A clone of it runs at another address (clone.go).
//
// Guard makes the checks that precede the opening of the metadata. Fence watches a running node and
// records why it must stop. Fencing never deletes metadata or shards, and each error tells the
// operator how to proceed.
//
// A node that was restored without its trust.json cannot prove its generation. A starting node that
// meets such a claim exits unless a verified peer is ready. So a stranger at a former peer's
// address can keep stopped nodes from starting, but cannot stop a running one or read data. A node
// that rejoins moves its metadata to a folder given-up-…; damaged metadata must be moved away
// first.
package fencing

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/trust"
)

// A Fence tells a running node that it must stop taking part in the cluster. It is safe for
// concurrent use.
type Fence struct {
	data  string // path of dir
	dir   disk.FS
	trust *trust.Authority
	peers *peers.Set

	once   sync.Once
	done   chan struct{}
	reason error // set before done is closed
}

// New returns the Fence of the node with the data directory dir at the path data.
func New(data string, dir disk.FS, a *trust.Authority, set *peers.Set) *Fence {
	return &Fence{data: data, dir: dir, trust: a, peers: set, done: make(chan struct{})}
}

// Done returns a channel that is closed when the node is fenced.
func (f *Fence) Done() <-chan struct{} { return f.done }

// Err waits until the node is fenced and returns the reason.
func (f *Fence) Err() error {
	<-f.done
	return f.reason
}

// Trip fences the node. Only the first reason is kept.
func (f *Fence) Trip(reason error) {
	f.once.Do(func() {
		f.reason = reason
		close(f.done)
	})
}

// WatchGeneration fences the node when it meets a node of a later generation. It returns then, or
// when ctx is canceled.
func (f *Fence) WatchGeneration(ctx context.Context) {
	select {
	case at := <-f.trust.Fenced():
		f.Trip(&SupersededError{data: f.data, at: at})
	case <-ctx.Done():
	}
}
