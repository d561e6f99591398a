package fencing

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
)

// listedElsewhere returns the address that the membership list has for this node, and whether that
// differs from its own.
func (f *Fence) listedElsewhere() (addr string, elsewhere bool) {
	nodes := f.trust.Nodes()
	i := slices.IndexFunc(nodes, func(o fs.Member) bool { return o.ID == f.peers.Self() })
	if i < 0 || len(nodes) < 2 || f.peers.Addr() == "" {
		return "", false
	}
	return nodes[i].Addr, nodes[i].Addr != "" && nodes[i].Addr != f.peers.Addr()
}

// CheckClone refuses to take a new address while the same node is still running at its old one.
func (f *Fence) CheckClone(ctx context.Context) error {
	addr, elsewhere := f.listedElsewhere()
	if !elsewhere {
		return nil
	}
	p, err := f.peers.PositionAt(ctx, addr)
	_, isRefused := errors.AsType[*wire.ReleaseError](err)
	isAnother := isRefused || (err == nil && p.Process != f.peers.Process())
	if isAnother && f.peers.Identity().NodeAt(addr) == f.peers.Self() {
		return cloneError(f.peers.Self(), "is already running at", addr)
	}
	return nil
}

// CheckDisplaced fences a started node if a clone has taken over its entry in the membership list.
// That happens when the clone could not reach it at startup.
func (f *Fence) CheckDisplaced() {
	if addr, elsewhere := f.listedElsewhere(); elsewhere {
		f.Trip(cloneError(f.peers.Self(), "was also started at", addr))
	}
}

func cloneError(id, how, addr string) error {
	return conflictError{fmt.Errorf("node %s %s %s: one of the two machines is a clone of the other\n"+
		"  to run the node here, stop it there first\n"+
		"  to add a node, start it with --join, and with another data directory and other disks that are empty", id, how, addr)}
}
