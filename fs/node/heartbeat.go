package node

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// reportEvery is how often a node and the metadata tell each other how things are.
const reportEvery = time.Second

// openStripes makes the way to all disks there are, and tells the others of those here.
func (n *Node) openStripes(ctx context.Context) error {
	n.stripes = client.NewStripes(n.session, n.servers, uint64(n.clock()))
	n.stripes.LimitBuffers(int64(n.cfg.Buffers))
	if err := n.report(ctx); err != nil {
		return err
	}
	n.group.Go(func(background context.Context) {
		t := time.NewTicker(reportEvery)
		defer t.Stop()
		for {
			select {
			case <-t.C:
				err := n.report(background)
				if n.router.Others() && fs.KindOf(err) == fs.KindPermission {
					n.fence.Trip(n.fence.ConfirmRemoval(background))
					return
				}
				if err != nil && background.Err() == nil {
					n.log.Warn("the disks' state cannot be reported", "err", err)
				}
			case <-background.Done():
				return
			}
		}
	})
	return nil
}

// report tells the metadata how the disks feel and learns the cluster as it is.
func (n *Node) report(ctx context.Context) error {
	disks := n.servers.Status(ctx)
	m, err := n.session.ReportStatus(ctx, disks)
	if err != nil {
		return err
	}
	n.servers.NoteRetained(disks, m.Status)
	n.stripes.Learn(m)
	n.stripes.Patient.Store(n.servers.Learn(m.Servers))
	if err := n.trust.Learn(ctx); err != nil {
		return err
	}
	if n.health.Started() {
		n.fence.CheckDisplaced()
	}
	nodes := n.trust.Nodes()
	n.router.SetNodes(nodes)
	n.tracker.Update(nodes, &m, n.functions.LeaderSince())
	st, err := n.meta.Status()
	if err != nil {
		return err
	}
	n.repair.Observe(st.Degraded)
	shared := n.router.Others() || severalMounts(st.Sessions, n.mountName())
	if was := n.shared.Swap(shared); shared && !was {
		if m := n.view.mount.Load(); m != nil {
			m.Changed(fs.Change{}) // what its kernel believes for long, it shall ask again from now on
		}
	}
	return client.KeepSession(ctx, n.session)
}
