// Package peers is a node's view of the other nodes: who they are, how to call them, and which of
// them are healthy.
//
// Set lists the nodes and makes admin calls to them. Tracker derives from each heartbeat which
// nodes are candidates for the raft configuration, and finds nodes whose address has changed.
//
// The package holds no lock during a call to another node.
package peers

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// A Set is the nodes of a cluster as one of them knows them. It is safe for concurrent use.
type Set struct {
	self, addr string
	process    string
	trust      *trust.Authority
	identity   *trust.Identity
	options    wire.ClientOptions
}

// NewSet returns the nodes that the authority lists, as seen by the node self. Other nodes reach
// that node at addr, which is empty if it does not listen. id must be the identity with which o
// dials, because it records which node was met at each address.
func NewSet(self, addr string, a *trust.Authority, id *trust.Identity, o wire.ClientOptions) *Set {
	return &Set{self: self, addr: addr, process: rand.Text(), trust: a, identity: id, options: o}
}

// Self returns this node's ID.
func (s *Set) Self() string { return s.self }

// Addr returns this node's advertised address, or "" if it does not listen.
func (s *Set) Addr() string { return s.addr }

// Nodes returns all known nodes, including this one.
func (s *Set) Nodes() []fs.Member { return s.trust.Nodes() }

// Identity returns the identity with which this node dials.
func (s *Set) Identity() *trust.Identity { return s.identity }

// Options returns the options for connections to other nodes.
func (s *Set) Options() wire.ClientOptions { return s.options }

// Admin returns a client for admin calls to the node at addr. The caller must close it.
func (s *Set) Admin(addr string) *wire.Admin { return wire.NewAdmin(s.options, addr) }

// Call makes one admin call to the node at addr.
func Call[A any](ctx context.Context, s *Set, addr, name string, request any) (A, error) {
	peer := s.Admin(addr)
	defer peer.Close()
	return admin.Call[A](ctx, peer, name, request)
}

// DisplayName returns a node's name for messages. It adds the address if another node has the same
// name, as machines made from one image do.
func (s *Set) DisplayName(id, name, addr string) string {
	if slices.ContainsFunc(s.trust.Nodes(), func(o fs.Member) bool { return o.ID != id && o.Name == name }) {
		return fmt.Sprintf("%s (%s)", name, cmp.Or(addr, id))
	}
	return name
}

// Load describes a reachable node.
type Load struct {
	Idle    float64 // idle fraction of its CPUs at its last heartbeat
	Staying bool    // it is not being drained
}

// Loads returns the nodes that have a reachable disk, by ID.
func Loads(m *fs.ClusterMap) map[string]Load {
	by := make(map[string]Load)
	for i := range m.Servers {
		s := &m.Servers[i]
		if i < len(m.Status) && !s.Lost && m.Status[i].Failed == "" {
			old := by[s.Node()]
			by[s.Node()] = Load{max(old.Idle, m.Status[i].CPUIdle), old.Staying || !s.Draining}
		}
	}
	return by
}
