package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// How long a stopping node waits for its peers, which may be stopping too.
const (
	flushWait        = 15 * time.Second // to flush its buffers
	sessionCloseWait = 5 * time.Second  // to close the mount's session, while any peer is reachable
)

// Close stops the node: first the sources of work, then the background goroutines, then the parts
// they use, in reverse order of opening. It returns all errors.
func (n *Node) Close(ctx context.Context) error {
	n.health.MarkStopping()
	flushCtx := ctx
	if n.router != nil && n.router.Others() {
		var cancel context.CancelFunc
		flushCtx, cancel = context.WithTimeout(ctx, flushWait)
		defer cancel()
	}
	stopped := errors.Join(n.web.close(ctx), n.s3.close(ctx))
	err := n.frontend.close(flushCtx)
	if err != nil && flushCtx.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("the other nodes are unreachable, so the last writes that were not synced are lost: %w", err)
	}
	err = errors.Join(stopped, err, n.closeMountSession(ctx))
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

// closeMountSession closes the mount's session, whose locks and leases block other mounts. It runs
// while this node still leads or votes, because the next leader may be slow to serve or have no
// quorum.
func (n *Node) closeMountSession(ctx context.Context) error {
	if n.mountGroup == nil {
		return nil
	}
	if n.router.Others() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, sessionCloseWait)
		defer cancel()
		go func() {
			for fs.Sleep(ctx, 250*time.Millisecond) == nil && (n.meta.Leads() || n.reachesAnother(ctx)) {
			}
			cancel()
		}()
	}
	return n.mountGroup.Close(ctx)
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
