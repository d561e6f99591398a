package peers

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// movedNode is a node that was found at an address other than its listed one.
type movedNode struct{ id, listed, found string }

// FindMoved probes the addresses in seeds for a known node that has moved, until started returns
// true. If all nodes change address at once, every list is outdated, and only --join names a
// current address.
func (t *Tracker) FindMoved(ctx context.Context, nodes []fs.Member, seeds []string, started func() bool) {
	for len(seeds) > 0 && !started() {
		for _, addr := range seeds {
			id := t.nodeAt(ctx, addr)
			i := slices.IndexFunc(nodes, func(o fs.Member) bool { return o.ID == id })
			if i >= 0 && nodes[i].Meta != "" && nodes[i].Addr != addr {
				t.moved.Store(&movedNode{id: id, listed: nodes[i].Addr, found: addr})
				// If candidates exist, so does a leader, and Update takes over.
				t.candidates.CompareAndSwap(nil, &[]meta.Candidate{{Name: nodes[i].Meta, Addr: addr}})
				return
			}
		}
		if fs.Sleep(ctx, time.Second) != nil {
			return
		}
	}
}

// nodeAt returns the ID of the node at addr, or "" if none responds.
func (t *Tracker) nodeAt(ctx context.Context, addr string) string {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	c, err := t.set.options.Dial(ctx, addr)
	if err != nil {
		return ""
	}
	_ = c.Close() // nothing was sent
	return t.set.identity.NodeAt(addr)
}

// addressOf returns a node's current address. The list is outdated until a moved node has enrolled
// again, which may need that node's own vote.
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
