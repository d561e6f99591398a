package node

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/frontend"
)

// openStripes creates the stripe reader and writer, and starts the heartbeats.
func (n *Node) openStripes(ctx context.Context) error {
	n.stripes = client.NewStripes(serverLearner{n.session, n}, n.servers, uint64(n.clock()))
	n.stripes.YieldTo(n.metrics.Users.Busy)
	sizes := n.cfg.sizes()
	n.stripes.LimitBuffers(sizes.Buffers)
	n.stripes.LimitRelayed(sizes.relayedStripes())
	n.connectOffsite()
	if err := n.heartbeat(ctx); err != nil {
		return err
	}
	n.relay.Store(n.stripes)
	n.group.Go("a heartbeat", func(ctx context.Context) {
		for failing := false; ; {
			select {
			case <-time.After(fs.UntilTick(frontend.Heartbeat)):
				err := n.heartbeat(ctx)
				if n.router.Others() && fs.KindOf(err) == fs.KindPermission {
					n.fence.Trip(n.fence.ConfirmRemoval(ctx))
					return
				}
				if err != nil && ctx.Err() == nil && !failing {
					n.log.Warn("cannot send a heartbeat with the status of the disks; retrying every second", "err", err)
				}
				failing = err != nil
				n.offsite.Tick()
			case <-ctx.Done():
				return
			}
		}
	})
	return nil
}

// serverLearner learns the servers' addresses from each cluster map that the stripes fetch. A read
// may need a node that has joined since the last heartbeat.
type serverLearner struct {
	fs.Meta
	n *Node
}

// ClusterMap implements fs.Maintenance.
func (l serverLearner) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	m, err := l.Meta.ClusterMap(ctx)
	if err == nil {
		l.n.learnServers(&m)
	}
	return m, err
}

// ReportStatus implements fs.Maintenance.
func (l serverLearner) ReportStatus(ctx context.Context, status []fs.ServerStatus) (fs.ClusterMap, error) {
	m, err := l.Meta.ReportStatus(ctx, status)
	if err == nil {
		l.n.learnServers(&m)
	}
	return m, err
}

func (n *Node) learnServers(m *fs.ClusterMap) { n.stripes.Patient.Store(n.servers.SetServers(m)) }

// heartbeat reports the status of the disks to the leader, and distributes the cluster map that it
// returns.
func (n *Node) heartbeat(ctx context.Context) error {
	disks := n.servers.Status(ctx)
	m, err := serverLearner{n.session, n}.ReportStatus(ctx, disks)
	if err != nil {
		return err
	}
	n.servers.NoteRetained(disks, m.Status)
	n.servers.NoteSlow(m.Status)
	n.diskManager.NoteClasses(&m)
	n.stripes.SetMap(m)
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
	if err := n.updateSharing(); err != nil {
		return err
	}
	return client.KeepSessionAlive(ctx, n.session)
}
