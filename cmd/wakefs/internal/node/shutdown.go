package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/frontend"
)

// How long a stopping node waits for its peers, which may be stopping too.
const (
	sessionCloseWait = 5 * time.Second // to close the mount's session, while any peer is reachable
)

// How long a stopping node waits for itself.
const (
	loneFlushWait = time.Minute     // to flush its buffers, if it has no peers
	callWait      = 2 * time.Second // for the calls that it serves, some of which wait for a leader
)

// Close stops the node: first the sources of work, then the background goroutines, then the parts
// they use, in reverse order of opening. It returns all errors.
func (n *Node) Close(ctx context.Context) error {
	defer n.front.CloseKeeper()
	n.health.MarkStopping()
	logging, endLogging := context.WithCancel(context.WithoutCancel(ctx))
	defer endLogging()
	go n.logSlowStop(logging)

	n.stopStep.Store(new("the requests to the console and to S3"))
	stopped := errors.Join(n.web.close(ctx), n.s3.close(ctx))

	n.stopStep.Store(new("the mount and its buffered writes"))
	err := n.flush(ctx)

	n.stopStep.Store(new("the mount's session"))
	err = errors.Join(stopped, err, n.closeMountSession(ctx))

	n.stopStep.Store(new("another node to take the lead"))
	if n.meta != nil {
		n.meta.HandOver()
	}

	n.stopStep.Store(new("commands, and the requests of other machines"))
	if n.sessions != nil {
		n.sessions.BeginShutdown()
	}
	n.group.Cancel()
	if n.stopMetrics != nil {
		err = errors.Join(err, n.stopMetrics())
	}
	if n.wire != nil {
		callCtx, cancel := context.WithTimeout(ctx, callWait)
		defer cancel()
		_ = n.wire.Close(callCtx) // only says that calls were canceled, of which their callers are told
	}

	n.stopStep.Store(new(""))
	return errors.Join(err, n.group.Close(ctx))
}

// stopWaits returns what Close waits for, or "" if it has not begun.
func (n *Node) stopWaits() string {
	step := n.stopStep.Load()
	if step == nil {
		return ""
	}
	return cmp.Or(*step, strings.Join(n.group.Active(), ", "))
}

// slowStopEvery is how often a stop logs what it waits for.
const slowStopEvery = 10 * time.Second

func (n *Node) logSlowStop(ctx context.Context) {
	for fs.Sleep(ctx, slowStopEvery) == nil {
		n.log.Warn("the stop waits for " + n.stopWaits())
		if n.pool == nil {
			continue
		}

		for _, at := range n.pool.HangingPaths() {
			n.log.Warn("a path does not answer, and the kernel may be unable to end the programs that use it; "+
				"bring its server back, or end its mount with `umount -f`", "path", at)
		}
	}
}

// flush unmounts and makes the buffered writes durable, as far as that is possible in time.
func (n *Node) flush(ctx context.Context) error {
	wait, cause := loneFlushWait, "the disks take no data"
	if n.router != nil && n.router.Others() {
		wait, cause = frontend.FlushWait, "the other nodes are unreachable"
	}
	flushCtx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	err := n.front.Close(flushCtx)
	if err != nil && !n.front.Paused() && flushCtx.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("%s, so the last writes that were not synced are lost: %w", cause, err)
	}
	return err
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
