// Package disks runs the chunk servers of a node, one for each disk.
//
// Local holds the node's own servers; Cluster adds those of other nodes, so that a shard is
// addressed in the same way wherever it is. Open starts a server in each slot (see package
// datadir) and registers it in the metadata. A disk that is missing or broken is left out, and is
// reopened when it returns. ReturnMisplaced moves shards to where restored metadata expects them.
// Manager adds, removes and replaces disks while the node runs.
//
// Invariant: a missing disk is never replaced if files would be lost by that, unless the operator
// has given up that very disk (missingdisks.go).
//
// Local, Cluster and Manager are safe for concurrent use. The mutexes of the first two are leaves.
package disks

import (
	"context"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/triggers/run"
)

// Cluster holds all chunk servers: the node's own, and those of other nodes over the network. It
// implements fs.Servers.
type Cluster struct {
	*Local
	remote   *wire.Servers
	adaptive fs.Servers // remote, with adaptive timeouts
	self     string     // this node's address

	updating  sync.Mutex // guards what follows
	index     uint64     // of the last cluster map
	hasRemote bool
}

// NewCluster returns a Cluster without any disks, for the node at the address self. The caller
// must close it.
func NewCluster(o wire.ClientOptions, self string) *Cluster {
	remote := wire.NewServers(o, nil)
	return &Cluster{Local: newLocal(), remote: remote, adaptive: client.WithTimeouts(remoteDisks{remote}), self: self}
}

// Close closes the connections to other nodes.
func (c *Cluster) Close() { c.remote.Close() }

// Server implements fs.Servers.
func (c *Cluster) Server(id fs.ServerID) (fs.ShardStore, error) {
	if s, err := c.Local.Server(id); err == nil {
		return s, nil
	}
	return c.adaptive.Server(id)
}

// SetServers updates the addresses of the remote servers, unless it has seen a newer map, and
// reports whether there are any.
func (c *Cluster) SetServers(m *fs.ClusterMap) (any bool) {
	c.updating.Lock()
	defer c.updating.Unlock()
	if m.Index < c.index {
		return c.hasRemote
	}
	others := slices.Clone(m.Servers)
	for i := range others {
		// a former disk of this node: do not forward requests to ourselves
		if others[i].Addr == c.self {
			others[i].Addr = ""
		}
	}
	c.remote.Update(others)
	c.index = m.Index
	c.hasRemote = slices.ContainsFunc(others, func(s fs.ServerInfo) bool { return s.Addr != "" && !s.Lost })
	return c.hasRemote
}

// remoteDisks counts reads from other nodes for the functions' statistics. It implements
// fs.Servers.
type remoteDisks struct{ fs.Servers }

// Server implements fs.Servers.
func (d remoteDisks) Server(id fs.ServerID) (fs.ShardStore, error) {
	s, err := d.Servers.Server(id)
	if err != nil {
		return nil, err
	}
	return remoteDisk{s}, nil
}

type remoteDisk struct{ fs.ShardStore }

// Get implements fs.ShardStore.
func (d remoteDisk) Get(ctx context.Context, addr fs.ShardAddr, off int, dst []byte) error {
	run.NoteRead(ctx, len(dst), false)
	return d.ShardStore.Get(ctx, addr, off, dst)
}

// Carried implements client.Carrier.
func (d remoteDisk) Carried() (machine string, bytes uint64) { return client.Carried(d.ShardStore) }
