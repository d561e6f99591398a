package api

import (
	"context"
	"math/bits"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// stripeSample is how many stripes a status examines, of all and of the degraded ones.
const stripeSample = 4096

// stripeHealth counts the stripes of the samples that are in danger.
type stripeHealth struct {
	lost       uint64 // they miss more shards than parity covers
	unreadable uint64 // likewise, counting the shards on unusable disks; includes the lost ones
	// Both are zero if there is only one disk; see diagnosis.Facts.
	exposed    uint64
	singleCopy bool
}

// groupHealth is the state of a placement group's members.
type groupHealth struct {
	away, lost uint32 // bit masks of members, as in Stripe.Missing
	parity     int
	// crowded says that one node holds more members than parity covers, and that some are moving.
	crowded bool
}

// margin returns how many more shards a stripe may lose. It is negative if it is unreadable.
func (g groupHealth) margin(missing uint32) int { return g.parity - bits.OnesCount32(missing|g.away) }

func examineGroup(cluster *fs.ClusterMap, pg *fs.PG) groupHealth {
	g, onNode := groupHealth{parity: int(pg.Scheme.M)}, map[string]int{}
	for member, id := range pg.Members {
		i := slices.IndexFunc(cluster.Servers, func(s fs.ServerInfo) bool { return s.ID == id })
		if i < 0 {
			continue
		}
		s := &cluster.Servers[i]
		if s.Lost {
			g.lost |= 1 << member
		}
		if s.Lost || cluster.Status[i].Failed != "" {
			g.away |= 1 << member
		}
		onNode[s.Node()]++
		g.crowded = g.crowded || len(pg.Next) > 0 && !s.Draining && onNode[s.Node()] > g.parity
	}
	return g
}

// examineStripes reads the samples, unless no stripe can be in danger.
func examineStripes(ctx context.Context, s fs.Meta, cluster *fs.ClusterMap, degraded uint64) (stripeHealth, error) {
	disks, nodes := 0, map[string]bool{}
	for _, server := range cluster.Servers {
		if !server.Lost && !server.Draining {
			disks, nodes[server.Node()] = disks+1, true
		}
	}
	exposed := func(g groupHealth, missing uint32) bool {
		return g.margin(missing) == 0 && disks > 1 || g.crowded && len(nodes) > 1
	}
	var h stripeHealth
	groups, endangered := make(map[fs.PGID]groupHealth, len(cluster.PGs)), false
	for _, pg := range cluster.PGs {
		g := examineGroup(cluster, &pg)
		groups[pg.ID], endangered = g, endangered || g.margin(0) < 0 || exposed(g, 0)
		inUse := pg.Writable && pg.Weight > 0 || g.parity == 0 && len(pg.Next) > 0
		h.singleCopy = h.singleCopy || inUse && pg.Scheme.K == 1 && g.margin(0) == 0 && disks > 1
	}
	seen := make(map[fs.StripeID]bool)
	for filter, needed := range map[fs.StripeFilter]bool{fs.MissingStripes: degraded > 0, fs.AllStripes: endangered} {
		if !needed {
			continue
		}
		list, err := s.Stripes(ctx, filter, 0, stripeSample)
		if err != nil {
			return h, err
		}
		for _, stripe := range list {
			if stripe.Live == 0 || seen[stripe.ID] {
				continue
			}
			seen[stripe.ID] = true
			g := groups[stripe.PG]
			if bits.OnesCount32(stripe.Missing|g.lost) > g.parity {
				h.lost++
			}
			if g.margin(stripe.Missing) < 0 {
				h.unreadable++
			} else if exposed(g, stripe.Missing) {
				h.exposed++
			}
		}
	}
	return h, nil
}
