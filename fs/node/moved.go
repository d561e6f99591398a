package node

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// If all nodes get other addresses at once, no list has them, and --join names one.

// movedNode is a node that was found at another address than the list of nodes has.
type movedNode struct{ id, listed, found string }

// findMoved looks which node is at the addresses that this one has joined, until it is ready.
func (n *Node) findMoved(ctx context.Context, nodes []fs.Member, homes []string) {
	for len(homes) > 0 && !n.ready.Load() {
		for _, addr := range homes {
			id := n.nodeAt(ctx, addr)
			i := slices.IndexFunc(nodes, func(o fs.Member) bool { return o.ID == id })
			if i >= 0 && nodes[i].Meta != "" && nodes[i].Addr != addr {
				n.moved.Store(&movedNode{id: id, listed: nodes[i].Addr, found: addr})
				// If there are candidates, there is a leader, and learnPeers follows.
				n.candidates.CompareAndSwap(nil, &[]meta.Candidate{{Name: nodes[i].Meta, Addr: addr}})
				return
			}
		}
		if fs.Sleep(ctx, reportEvery) != nil {
			return
		}
	}
}

// nodeAt returns the ID of the node at an address; empty if none answers.
func (n *Node) nodeAt(ctx context.Context, addr string) string {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	c, err := n.options.Dial(ctx, addr)
	if err != nil {
		return ""
	}
	_ = c.Close() // nothing was sent
	return n.identity.Met(addr)
}

// addressOf returns where a node is. The list is outdated until a node that has moved has enrolled,
// and that may take its own vote.
func (n *Node) addressOf(o *fs.Member) string {
	m := n.moved.Load()
	if m == nil || m.id != o.ID {
		return o.Addr
	}
	if m.listed == o.Addr {
		return m.found
	}
	n.moved.Store(nil)
	return o.Addr
}
