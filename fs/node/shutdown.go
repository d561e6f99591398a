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
	partWait  = time.Second      // to close its other sessions, which hold up no other node
)

// Close stops everything: first whoever brings work, then what runs in the background, then
// what they stand on, last opened first. It returns all errors.
func (n *Node) Close(ctx context.Context) error {
	n.health.stopping.Store(true)
	storing := ctx
	if n.home != nil && n.home.Others() {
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
	by := time.Now().Add(partWait)
	n.partBy.Store(&by)
	n.stop()
	if n.stopMetrics != nil {
		err = errors.Join(err, n.stopMetrics())
	}
	if n.wire != nil {
		err = errors.Join(err, n.wire.Close(ctx))
	}
	return errors.Join(err, n.end(ctx))
}

// endView closes the session of the mount, for whose locks and leases other mounts wait. It does so
// while this node still leads or votes: the next leader may be slow to serve, or have no quorum.
func (n *Node) endView(ctx context.Context) error {
	if n.viewing.stop == nil {
		return nil
	}
	if n.home.Others() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, viewWait)
		defer cancel()
		go func() {
			for fs.Sleep(ctx, partWait/4) == nil && (n.meta.Leads() || n.reachesAnother(ctx)) {
			}
			cancel()
		}()
	}
	return n.viewing.end(ctx)
}

// reachesAnother reports whether another node accepts a connection.
func (n *Node) reachesAnother(ctx context.Context) bool {
	for _, o := range *n.home.nodes.Load() {
		if o.ID == n.home.self || o.Addr == "" {
			continue
		}
		if c, err := n.options.Dial(ctx, o.Addr); err == nil {
			_ = c.Close() // nothing was sent
			return true
		}
	}
	return false
}

// partUntil is the deadline for closing the sessions of a part that ends now, or of the whole node.
func (n *Node) partUntil() time.Time {
	if by := n.partBy.Load(); by != nil {
		return *by
	}
	return time.Now().Add(partWait)
}

// closeBriefly closes a session of a process that ends. All its sessions share one deadline.
func (n *Node) closeBriefly(ctx context.Context, p *process, s fs.Meta) error {
	if !n.home.Others() {
		return s.Close(ctx)
	}
	if p.partBy.IsZero() {
		p.partBy = n.partUntil()
	}
	ctx, cancel := context.WithDeadline(ctx, p.partBy)
	defer cancel()
	return n.closeSession(ctx, s)
}

// closeSession closes a session. In a cluster it is no error if no leader hears of that: the
// session then expires.
func (n *Node) closeSession(ctx context.Context, s fs.Meta) error {
	if !n.home.Others() {
		return s.Close(ctx)
	}
	_, _ = s.Status(ctx) // finds the current leader; Close is tried only once, and reports a failure
	switch err := s.Close(ctx); fs.KindOf(err) {
	case fs.KindUnavailable, fs.KindNotLeader, fs.KindTimeout, fs.KindCanceled, fs.KindPermission:
		return nil
	default:
		return err
	}
}
