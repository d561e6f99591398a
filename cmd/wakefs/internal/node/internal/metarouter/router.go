// Package metarouter connects the parts of a node to the metadata leader.
//
// Router opens sessions in the node's own replica while that leads, and over the network otherwise.
// Sessions adds the policy for the start and end of a session: it waits for a quorum at startup,
// and bounds how long a node that shuts down waits for peers, which may be shutting down too.
//
// Both are safe for concurrent use and hold no locks.
package metarouter

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

// A Router is the metadata service as the parts of a node see it: the node's own replica while that
// leads, and the remote leader otherwise. It implements client.Mover. A local session moves to the
// network when leadership does. It never moves back, because the network also reaches a local
// leader.
type Router struct {
	local  *meta.Node
	remote *wire.MetaClient
	key    []byte // signs session tokens
	self   string // this node's ID
	addr   string // and its address

	nodes atomic.Pointer[[]fs.Member] // all known nodes
}

// New returns a Router for a node whose own replica is here and which signs its sessions with key.
// It looks for the leader among nodes and at the addresses in seeds. The caller must close it.
func New(here *meta.Node, set *peers.Set, key []byte, nodes []fs.Member, seeds []string) *Router {
	addrs := slices.Concat(addresses(nodes), seeds)
	if len(addrs) == 0 {
		addrs = []string{"nowhere"} // a single node never dials
	} else if set.Addr() != "" {
		addrs = append(addrs, set.Addr()) // its own replica may know a leader at a new address
	}
	r := &Router{
		local: here, remote: wire.NewMetaClient(set.Options(), addrs...), key: key, self: set.Self(),
		addr: set.Addr(),
	}
	r.nodes.Store(&nodes)
	return r
}

// Close closes the connections to other nodes.
func (r *Router) Close() { r.remote.Close() }

// Remote returns the metadata service as reached over the network, whichever node leads.
func (r *Router) Remote() *wire.MetaClient { return r.remote }

// Nodes returns the known nodes, including this one. The caller must not modify the slice.
func (r *Router) Nodes() []fs.Member { return *r.nodes.Load() }

// Others implements client.Mover.
func (r *Router) Others() bool {
	return slices.ContainsFunc(*r.nodes.Load(), func(o fs.Member) bool { return o.ID != r.self })
}

// Here implements client.Mover.
func (r *Router) Here(s fs.Meta) bool { return !r.remote.Has(s) }

// Move implements client.Mover.
func (r *Router) Move(s fs.Meta, name string) fs.Meta {
	var last fs.Seq
	if own, ok := s.(interface{ LastSeq() fs.Seq }); ok {
		last = own.LastSeq()
	}
	return r.remote.Adopt(s.Session(), name, r.key, last)
}

// OpenSession implements fs.MetaService.
func (r *Router) OpenSession(ctx context.Context, name string) (fs.Meta, error) {
	if r.local.Leads() || !r.Others() {
		s, err := r.local.OpenSession(ctx, name)
		if err == nil || !r.Others() {
			return s, err
		}
	}
	return r.remote.OpenSession(ctx, name)
}

// Resume implements client.Resumer. A node needs no token, since it has the key.
func (r *Router) Resume(ctx context.Context, id fs.SessionID, name string, _ []byte) (fs.Meta, error) {
	if r.local.Leads() || !r.Others() {
		s, err := r.local.Resume(ctx, id)
		if err == nil || !r.Others() {
			return s, err
		}
	}
	return r.remote.Adopt(id, name, r.key, 0), nil
}

// SetNodes updates the list of nodes.
func (r *Router) SetNodes(nodes []fs.Member) {
	r.nodes.Store(&nodes)
	if addrs := addresses(nodes); len(addrs) > 0 {
		r.remote.SetAddrs(addrs...)
	}
}

func addresses(nodes []fs.Member) []string {
	var list []string
	for _, o := range nodes {
		if o.Addr != "" {
			list = append(list, o.Addr)
		}
	}
	return list
}

// Leader returns the address of the leader. A node whose replica is outside the raft group, such
// as a far node, knows it from its sessions.
func (r *Router) Leader() (string, error) {
	for _, m := range r.local.Members() {
		if m.Leader {
			return m.Addr, nil
		}
	}
	if addr := r.remote.Addr(); addr != "" {
		return addr, nil
	}
	return "", fs.Errorf("find the leader", fs.KindUnavailable, "", "no leader is known; try again")
}
