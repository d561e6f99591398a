package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// How long a node that stops waits for the others, which may be stopping too.
const (
	storeWait = 15 * time.Second // to store what it has buffered
	viewWait  = 5 * time.Second  // to close the session of its mount, while any of them is reachable
)

// Close stops everything: first whoever brings work, then what runs in the background, then
// what they stand on, last opened first. It returns all errors.
func (n *Node) Close(ctx context.Context) error {
	n.health.MarkStopping()
	storing := ctx
	if n.router != nil && n.router.Others() {
		var cancel context.CancelFunc
		storing, cancel = context.WithTimeout(ctx, storeWait)
		defer cancel()
	}
	err := n.view.close(storing)
	if err != nil && storing.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("the other nodes are away, so what was written last and never synced is lost: %w", err)
	}
	err = errors.Join(err, n.endView(ctx))
	if n.meta != nil {
		n.meta.HandOver()
	}
	if n.sessions != nil {
		n.sessions.BeginShutdown()
	}
	n.group.Cancel()
	if n.stopMetrics != nil {
		err = errors.Join(err, n.stopMetrics())
	}
	if n.wire != nil {
		err = errors.Join(err, n.wire.Close(ctx))
	}
	return errors.Join(err, n.group.Close(ctx))
}

// endView closes the session of the mount, for whose locks and leases other mounts wait. It does so
// while this node still leads or votes: the next leader may be slow to serve, or have no quorum.
func (n *Node) endView(ctx context.Context) error {
	if n.viewing == nil {
		return nil
	}
	if n.router.Others() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, viewWait)
		defer cancel()
		go func() {
			for fs.Sleep(ctx, 250*time.Millisecond) == nil && (n.meta.Leads() || n.reachesAnother(ctx)) {
			}
			cancel()
		}()
	}
	return n.viewing.Close(ctx)
}

// reachesAnother reports whether another node accepts a connection.
func (n *Node) reachesAnother(ctx context.Context) bool {
	for _, o := range n.router.Nodes() {
		if o.ID == n.peers.Self() || o.Addr == "" {
			continue
		}
		if c, err := n.peers.Options().Dial(ctx, o.Addr); err == nil {
			_ = c.Close() // nothing was sent
			return true
		}
	}
	return false
}
