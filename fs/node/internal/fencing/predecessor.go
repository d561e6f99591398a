package fencing

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// succeed puts this node in the place of what it was before its data directory was lost, once its disks are its own. Before is the map without them.
func (f *Fence) Succeed(ctx context.Context, m fs.Maintenance, raftName string, before *fs.ClusterMap) error {
	cluster, err := m.ClusterMap(ctx)
	if err != nil {
		return err
	}
	if err := f.inherit(ctx, before, &cluster); err != nil {
		return err
	}
	return f.trust.Succeed(ctx, raftName, func(id string) bool {
		return slices.ContainsFunc(cluster.Servers, func(s fs.ServerInfo) bool { return !s.Lost && s.Node() == id })
	})
}

// inherit takes nodes off the list whose disks are all here now, and which do not answer: they are what this one was before it lost its data directory.
func (f *Fence) inherit(ctx context.Context, before, now *fs.ClusterMap) error {
	has := func(m *fs.ClusterMap, id string) bool {
		return slices.ContainsFunc(m.Servers, func(s fs.ServerInfo) bool { return !s.Lost && s.Node() == id })
	}
	for _, o := range f.trust.Nodes() {
		if o.ID == f.peers.Self() || !has(before, o.ID) || has(now, o.ID) || o.Addr != f.peers.Addr() && f.answers(ctx, &o) {
			continue
		}
		if err := f.trust.Revoke(ctx, o.ID); err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
	}
	return nil
}

// answers tells whether a node is where it was.
func (f *Fence) answers(ctx context.Context, o *fs.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	nc, err := f.peers.Identity().Dial(ctx, o.Addr)
	if err == nil {
		_ = nc.Close() // nothing was said
	}
	return err == nil && f.peers.Identity().Met(o.Addr) == o.ID
}
