package conscience

import (
	"math"
	"math/rand/v2"

	"github.com/wakefs/wakefs/fs"
)

// Groups creates placement groups of one scheme, one at a time, so that each server gets its fair
// share of all member slots: in proportion to score times size, but at most one slot per group.
// There are so few groups that independent sampling would put some servers in many and others in
// none, and the first disk to fill up would block all of its groups.
type Groups struct {
	scheme  fs.Scheme
	servers []Candidate // the usable servers, sorted by ID
	tree    *domains
	share   []float64 // each server's fair share of one group's slots
	has     []float64 // slots that each server has
	made    float64
	index   map[fs.ServerID]int // index into servers
	first   map[int]bool        // the indexes of the servers in bottlenecks
}

const (
	// fraction of its share that remains as weight once a server has no deficit
	minWeightFraction = 0.01
	deficitBoost      = 4 // a deficit of a whole slot multiplies the weight by e to this power
)

// NewGroups returns a Groups that takes the existing groups into account.
func NewGroups(servers []Candidate, scheme fs.Scheme, groups []fs.PG) *Groups {
	g := &Groups{scheme: scheme, servers: usable(servers, nil), index: make(map[fs.ServerID]int, len(servers))}
	g.tree, g.share, g.has = newDomains(g.servers), shares(g.servers, float64(scheme.Shards())), make([]float64,
		len(g.servers))
	for i := range g.servers {
		g.index[g.servers[i].Info.ID] = i
	}
	for i := range groups {
		g.Add(groups[i].Members)
	}
	return g
}

// NewGroupsFor is like NewGroups, but its groups survive t, as with PlaceFor, and fill the
// Bottlenecks of the usable servers.
func NewGroupsFor(servers []Candidate, scheme fs.Scheme, t fs.Tolerance, groups []fs.PG) *Groups {
	g := NewGroups(servers, scheme, groups)
	g.tree, g.first = domainsFor(g.servers, t), map[int]bool{}
	for _, b := range Bottlenecks(g.servers, scheme, t) {
		g.tree.loose = true
		for _, id := range b.Servers {
			g.first[g.index[id]] = true
		}
	}
	return g
}

// Add records a group with the given members.
func (g *Groups) Add(members []fs.ServerID) {
	g.made++
	for _, m := range members {
		if i, ok := g.index[m]; ok {
			g.has[i]++
		}
	}
}

// Has reports whether a server is in any group.
func (g *Groups) Has(id fs.ServerID) bool {
	i, ok := g.index[id]
	return ok && g.has[i] > 0
}

// Draw is like PlaceFor, but favors servers that have less than their share. The servers in keep
// must be usable. The new group counts only once it is passed to Add.
func (g *Groups) Draw(rng *rand.Rand, keep ...fs.ServerID) ([]fs.ServerID, error) {
	weights := make([]float64, len(g.servers))
	for i, share := range g.share {
		deficit := share*(g.made+1) - g.has[i]
		weights[i] = max(deficit, minWeightFraction*share) * math.Exp(deficitBoost*min(deficit, 1))
	}
	return place(g.servers, g.tree, sampleOrder(weights, g.first, rng), g.scheme, keep)
}

// shares divides slots among the servers in proportion to their weight, capped at one per server.
func shares(servers []Candidate, slots float64) []float64 {
	out := make([]float64, len(servers))
	for more := true; more; {
		total, left := 0.0, slots
		for i := range servers {
			if out[i] < 1 {
				total += servers[i].weight()
			} else {
				left--
			}
		}
		more = false
		for i := range servers {
			if out[i] < 1 {
				out[i] = min(1, left*servers[i].weight()/total)
				more = more || out[i] == 1
			}
		}
	}
	return out
}
