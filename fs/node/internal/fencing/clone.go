package fencing

import (
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/internal/peers"
)

// listedElsewhere returns the address at which the others know this node, if that is not its own.
func (f *Fence) listedElsewhere() (addr string, elsewhere bool) {
	nodes := f.trust.Nodes()
	i := slices.IndexFunc(nodes, func(o fs.Member) bool { return o.ID == f.peers.Self() })
	if i < 0 || len(nodes) < 2 || f.peers.Addr() == "" {
		return "", false
	}
	return nodes[i].Addr, nodes[i].Addr != "" && nodes[i].Addr != f.peers.Addr()
}

// checkClone refuses to take a new address while this node also runs at its former one.
func (f *Fence) CheckClone(ctx context.Context) error {
	addr, elsewhere := f.listedElsewhere()
	if !elsewhere {
		return nil
	}
	p, err := f.peers.PositionAt(ctx, addr)
	older := fs.KindOf(err) == fs.KindUnsupported // release 10a41b0 does not know the call
	if (older || err == nil && p.Process != peers.ProcessID()) && f.peers.Identity().Met(addr) == f.peers.Self() {
		return cloneError(f.peers.Self(), "already runs at", addr)
	}
	return nil
}

// checkDisplaced ends the node if a clone has taken its place, which could not reach it to notice.
func (f *Fence) CheckDisplaced() {
	if addr, elsewhere := f.listedElsewhere(); elsewhere {
		f.Trip(cloneError(f.peers.Self(), "was also started at", addr))
	}
}

func cloneError(id, how, addr string) error {
	return conflictError{fmt.Errorf("node %s %s %s: one of the two machines is a copy of the other\n"+
		"  to run the node here, stop it there first\n"+
		"  to add a node, start it with an empty data directory, empty disks and --join", id, how, addr)}
}
