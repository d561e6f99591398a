package peers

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
func (t *Tracker) FindMoved(ctx context.Context, nodes []fs.Member, homes []string, started func() bool) {
	for len(homes) > 0 && !started() {
		for _, addr := range homes {
			id := t.nodeAt(ctx, addr)
			i := slices.IndexFunc(nodes, func(o fs.Member) bool { return o.ID == id })
			if i >= 0 && nodes[i].Meta != "" && nodes[i].Addr != addr {
				t.moved.Store(&movedNode{id: id, listed: nodes[i].Addr, found: addr})
				// If there are candidates, there is a leader, and learnPeers follows.
				t.candidates.CompareAndSwap(nil, &[]meta.Candidate{{Name: nodes[i].Meta, Addr: addr}})
				return
			}
		}
		if fs.Sleep(ctx, time.Second) != nil {
			return
		}
	}
}

// nodeAt returns the ID of the node at an address; empty if none answers.
func (t *Tracker) nodeAt(ctx context.Context, addr string) string {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	c, err := t.set.options.Dial(ctx, addr)
	if err != nil {
		return ""
	}
	_ = c.Close() // nothing was sent
	return t.set.identity.Met(addr)
}

// addressOf returns where a node is. The list is outdated until a node that has moved has enrolled,
// and that may take its own vote.
func (t *Tracker) addressOf(o *fs.Member) string {
	m := t.moved.Load()
	if m == nil || m.id != o.ID {
		return o.Addr
	}
	if m.listed == o.Addr {
		return m.found
	}
	t.moved.Store(nil)
	return o.Addr
}
