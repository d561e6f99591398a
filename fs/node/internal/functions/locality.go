package functions

import (
	"context"

	"github.com/wakefs/wakefs/chunks/ec"
	"github.com/wakefs/wakefs/fs"
)

// lie is where data lies: the node of each member of the placement groups.
type lie struct {
	index  uint64 // of the cluster map
	groups map[fs.PGID]laidOut
}

type laidOut struct {
	scheme fs.Scheme
	nodes  []string
}

func (h *hosts) learn(m *fs.ClusterMap) {
	if old := h.lie.Load(); old != nil && old.index == m.Index {
		return
	}
	on := make(map[fs.ServerID]string, len(m.Servers))
	for i := range m.Servers {
		on[m.Servers[i].ID] = m.Servers[i].Node()
	}
	l := &lie{m.Index, make(map[fs.PGID]laidOut, len(m.PGs))}
	for i := range m.PGs {
		g := laidOut{scheme: m.PGs[i].Scheme}
		for _, id := range m.PGs[i].Members {
			g.nodes = append(g.nodes, on[id])
		}
		l.groups[m.PGs[i].ID] = g
	}
	h.lie.Store(l)
}

const (
	lookedAt = 16       // events of a call whose files are looked at,
	lookedIn = 64 << 20 // and bytes of each: the rest lies as these do
)

// near tells how many bytes of a call's files each node has on its own disks, by its ID. It implements triggers.Options.Near.
func (h *hosts) near(ctx context.Context, call []fs.Invocation) map[string]int64 {
	l := h.lie.Load()
	if l == nil {
		return nil
	}
	near := make(map[string]int64)
	for i := range call[:min(len(call), lookedAt)] {
		ev := &call[i].Event
		if ev.Ino == 0 || ev.Size == 0 || ev.Type == fs.EventRemove {
			continue
		}
		part := min(ev.Size, lookedIn)
		_, extents, err := h.o.Meta.Extents(ctx, ev.Ino, 0, part)
		if err != nil {
			continue // it is gone, or the function will find out
		}
		for j := range extents {
			l.add(near, &extents[j], float64(ev.Size)/float64(part))
		}
	}
	return near
}

// add counts the bytes of an extent, each so many times.
func (l *lie) add(near map[string]int64, e *fs.Extent, times float64) {
	g, ok := l.groups[e.PG]
	if !ok || e.Inline != nil {
		return
	}
	var arr [8]ec.Piece
	for _, p := range ec.Locate(arr[:0], g.scheme, int(e.StripeLen), int(e.StripeOff), int(e.Len)) {
		if p.Shard < len(g.nodes) {
			near[g.nodes[p.Shard]] += int64(times * float64(p.Len))
		}
	}
}
