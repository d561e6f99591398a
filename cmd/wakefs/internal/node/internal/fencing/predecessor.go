package fencing

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Succeed makes this node the successor of the identity that it had before it lost its data
// directory. The caller has registered the disks; before is the cluster map from before that.
func (f *Fence) Succeed(ctx context.Context, m fs.Maintenance, raftName string, before *fs.ClusterMap) error {
	cluster, err := m.ClusterMap(ctx)
	if err != nil {
		return err
	}
	if err := f.revokePredecessors(ctx, before, &cluster); err != nil {
		return err
	}
	return f.trust.Succeed(ctx, raftName, func(id string) bool {
		return slices.ContainsFunc(cluster.Servers, func(s fs.ServerInfo) bool { return !s.Lost && s.Node() == id })
	})
}

// revokePredecessors revokes unreachable nodes whose disks now all belong to this one. They are its
// former identities.
func (f *Fence) revokePredecessors(ctx context.Context, before, now *fs.ClusterMap) error {
	has := func(m *fs.ClusterMap, id string) bool {
		return slices.ContainsFunc(m.Servers, func(s fs.ServerInfo) bool { return !s.Lost && s.Node() == id })
	}
	for _, o := range f.trust.Nodes() {
		if o.ID == f.peers.Self() || !has(before, o.ID) || has(now, o.ID) ||
			o.Addr != f.peers.Addr() && f.reachable(ctx, &o) {
			continue
		}
		if err := f.trust.Revoke(ctx, o.ID); err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
	}
	return nil
}

// reachable reports whether a node responds at its listed address.
func (f *Fence) reachable(ctx context.Context, o *fs.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	nc, err := f.peers.Identity().Dial(ctx, o.Addr)
	if err == nil {
		_ = nc.Close() // nothing was sent
	}
	return err == nil && f.peers.Identity().NodeAt(o.Addr) == o.ID
}
