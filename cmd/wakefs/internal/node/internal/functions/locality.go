package functions

import (
	"context"

	"github.com/wakefs/wakefs/chunks/ec"
	"github.com/wakefs/wakefs/fs"
)

// placement maps each member of each placement group to its node.
type placement struct {
	index  uint64 // of the cluster map
	groups map[fs.PGID]groupNodes
}

type groupNodes struct {
	scheme fs.Scheme
	nodes  []string
}

func (h *remoteNodes) updatePlacement(m *fs.ClusterMap) {
	if old := h.placement.Load(); old != nil && old.index == m.Index {
		return
	}
	on := make(map[fs.ServerID]string, len(m.Servers))
	for i := range m.Servers {
		on[m.Servers[i].ID] = m.Servers[i].Node()
	}
	l := &placement{m.Index, make(map[fs.PGID]groupNodes, len(m.PGs))}
	for i := range m.PGs {
		g := groupNodes{scheme: m.PGs[i].Scheme}
		for _, id := range m.PGs[i].Members {
			g.nodes = append(g.nodes, on[id])
		}
		l.groups[m.PGs[i].ID] = g
	}
	h.placement.Store(l)
}

const (
	sampledEvents = 16       // events of a call that are sampled
	sampledBytes  = 64 << 20 // bytes sampled of each file; the rest is extrapolated
)

// localBytes estimates how many bytes of a call's files each node stores, by node ID. It implements
// dispatch.Options.Near.
func (h *remoteNodes) localBytes(ctx context.Context, call []fs.Invocation) map[string]int64 {
	l := h.placement.Load()
	if l == nil {
		return nil
	}
	near := make(map[string]int64)
	for i := range call[:min(len(call), sampledEvents)] {
		ev := &call[i].Event
		if ev.Ino == 0 || ev.Size == 0 || ev.Type == fs.EventRemove {
			continue
		}
		part := min(ev.Size, sampledBytes)
		_, extents, err := h.o.Meta.Extents(ctx, ev.Ino, 0, part)
		if err != nil {
			continue // the file is gone, or the function will see the error
		}
		for j := range extents {
			l.add(near, &extents[j], float64(ev.Size)/float64(part))
		}
	}
	return near
}

// add adds the bytes of an extent, multiplied by times, to the nodes that store them.
func (l *placement) add(near map[string]int64, e *fs.Extent, times float64) {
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
