package node

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// heartbeatInterval is how often a node sends a heartbeat to the leader.
const heartbeatInterval = time.Second

// openStripes creates the stripe reader and writer, and starts the heartbeats.
func (n *Node) openStripes(ctx context.Context) error {
	n.stripes = client.NewStripes(n.session, n.servers, uint64(n.clock()))
	n.stripes.LimitBuffers(int64(n.cfg.Buffers))
	if err := n.heartbeat(ctx); err != nil {
		return err
	}
	n.group.Go(func(ctx context.Context) {
		t := time.NewTicker(heartbeatInterval)
		defer t.Stop()
		for failing := false; ; {
			select {
			case <-t.C:
				err := n.heartbeat(ctx)
				if n.router.Others() && fs.KindOf(err) == fs.KindPermission {
					n.fence.Trip(n.fence.ConfirmRemoval(ctx))
					return
				}
				if err != nil && ctx.Err() == nil && !failing {
					n.log.Warn("cannot send a heartbeat with the status of the disks; retrying every second", "err", err)
				}
				failing = err != nil
			case <-ctx.Done():
				return
			}
		}
	})
	return nil
}

// heartbeat reports the status of the disks to the leader, and distributes the cluster map that it
// returns.
func (n *Node) heartbeat(ctx context.Context) error {
	disks := n.servers.Status(ctx)
	m, err := n.session.ReportStatus(ctx, disks)
	if err != nil {
		return err
	}
	n.servers.NoteRetained(disks, m.Status)
	n.stripes.SetMap(m)
	n.stripes.Patient.Store(n.servers.SetServers(m.Servers))
	if err := n.trust.Refresh(ctx); err != nil {
		return err
	}
	if n.health.Started() {
		n.fence.CheckDisplaced()
	}
	nodes := n.trust.Nodes()
	n.router.SetNodes(nodes)
	n.api.ObserveNodes(nodes, time.Unix(0, n.clock()))
	n.tracker.Update(nodes, &m, n.functions.LeaderSince())
	st, err := n.meta.Status()
	if err != nil && n.router.Others() { // the node goes on serving without its replica
		st, err = n.session.Status(ctx)
	}
	if err != nil {
		return err
	}
	n.repair.Observe(st.Degraded)
	shared := n.router.Others() || severalMounts(st.Sessions, n.mountName())
	if was := n.shared.Swap(shared); shared && !was {
		if m := n.frontend.mount.Load(); m != nil {
			m.Changed(fs.Change{}) // invalidate what the kernel cached with a long TTL
		}
	}
	return client.KeepSessionAlive(ctx, n.session)
}
