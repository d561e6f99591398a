package placement

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// plan tells which placement groups to change or make, so that new stripes go to servers that are well, with
// the redundancy that the number of servers promises:
//
//   - A group is writable if its scheme is the one for as many servers as are well, and all its members
//     are well. When a server falls sick, groups of a smaller scheme over the others take over, until it is back.
//   - There are about as many writable groups as servers, with data and parity in different orders, and spare ones (see spares).
//   - A lost member is replaced by a server that is well and not in the group, if there is one.
//   - No host has more members of a group than may be lost, and no disk that is drained has any: such members move, to
//     servers that are well. A group with too little parity for that gets more.
//
// Servers with score 0 get nothing new. It is pure but for rng.
func plan(servers []conscience.Candidate, pgs []fs.PG, rng *rand.Rand) []fs.PG {
	p := planner{servers: servers, rng: rng, byID: map[fs.ServerID]*conscience.Candidate{}, possible: map[fs.Scheme]bool{}}
	hosts, registered := map[string]int{}, 0
	for i := range servers {
		c := &servers[i]
		p.byID[c.Info.ID] = c
		if !c.Info.Lost && !c.Info.Draining { // who drains all others wants the last one to go on
			registered++
		}
		if c.Score > 0 {
			p.healthy = append(p.healthy, *c)
			hosts[hostOf(c.Info.Domain)]++
		}
	}
	p.hosts = slices.Collect(maps.Values(hosts))
	for i := range pgs {
		if len(pgs[i].Next) > 0 {
			p.moving++
		}
	}
	p.scheme = conscience.PolicyOn(p.hosts)
	if len(p.healthy) == 0 || p.scheme.M == 0 && registered > 1 {
		p.scheme = fs.Scheme{} // nothing is better than what loses data with the next server
	}
	var all []fs.PG
	for _, pg := range pgs {
		if pg = p.revise(pg); pg.Writable {
			p.writable = append(p.writable, pg)
		}
		all = append(all, pg)
	}
	all = p.addSpares(append(all, p.create()...))
	var out []fs.PG
	for i := range all {
		if i >= len(pgs) {
			out = append(out, all[i])
		} else if changed(&pgs[i], &all[i]) {
			all[i].Epoch++
			out = append(out, all[i])
		}
	}
	return out
}

type planner struct {
	servers  []conscience.Candidate
	byID     map[fs.ServerID]*conscience.Candidate
	healthy  []conscience.Candidate
	scheme   fs.Scheme // for new stripes; zero: none
	writable []fs.PG
	rng      *rand.Rand
	hosts    []int              // servers that are well, of each host that has any
	moving   int                // groups
	possible map[fs.Scheme]bool // see bearable
}

// hostOf is a domain path without its last element, the disk.
func hostOf(domain string) string {
	d := strings.Trim(domain, "/")
	if i := strings.LastIndexByte(d, '/'); i >= 0 {
		return d[:i]
	}
	return ""
}

// revise is what an existing group should be.
func (p *planner) revise(pg fs.PG) fs.PG {
	pg.Members = p.replaceLost(pg)
	settled := p.rebalance(&pg)
	var scores []float64
	for _, m := range pg.Members {
		score := 0.0
		if c := p.byID[m]; c != nil {
			score = c.Score
		}
		scores = append(scores, score)
	}
	w := conscience.Weight(scores)
	pg.Writable = pg.Scheme == p.scheme && w > 0 && settled && !isSpare(&pg)
	if pg.Writable {
		if n := max(uint32(w), 1); n > 2*pg.Weight || 2*n < pg.Weight {
			pg.Weight = n // smaller changes are not worth a Tx
		}
	}
	return pg
}

func (p *planner) replaceLost(pg fs.PG) []fs.ServerID {
	var keep []fs.ServerID
	for _, m := range pg.Members {
		if c := p.byID[m]; c == nil || !c.Info.Lost {
			keep = append(keep, m)
		}
	}
	if len(keep) == len(pg.Members) || len(keep) == 0 {
		return pg.Members
	}
	// Members that are sick but not lost stay, so all servers are candidates.
	placed, err := conscience.Place(p.servers, pg.Scheme, p.rng, keep...)
	if err != nil {
		return pg.Members // nobody can take its place yet
	}
	fresh := placed[len(keep):]
	out := slices.Clone(pg.Members)
	for i, m := range out {
		if c := p.byID[m]; c != nil && c.Info.Lost {
			out[i], fresh = fresh[0], fresh[1:]
		}
	}
	return out
}

func changed(a, b *fs.PG) bool {
	return a.Writable != b.Writable || a.Weight != b.Weight || !slices.Equal(a.Members, b.Members) || !slices.Equal(a.Next, b.Next)
}

// create makes groups until there are enough and every server that is well is in one.
func (p *planner) create() []fs.PG {
	var out []fs.PG
	if p.scheme.K == 0 {
		return nil
	}
	groups := conscience.NewGroups(p.healthy, p.scheme, p.writable)
	add := func(members []fs.ServerID) {
		groups.Add(members)
		pg := fs.PG{Epoch: 1, Scheme: p.scheme, Members: members, Weight: 1}
		pg = p.revise(pg)
		p.writable = append(p.writable, pg)
		out = append(out, pg)
	}
	want := conscience.GroupsFor(len(p.healthy), p.scheme)
	for len(p.writable) < want {
		members, ok := p.newMembers(groups)
		if !ok {
			break
		}
		add(members)
	}
	for _, c := range p.healthy {
		if groups.Has(c.Info.ID) {
			continue
		}
		members, err := groups.Draw(p.rng, c.Info.ID)
		if err != nil {
			break
		}
		p.rng.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
		add(members)
	}
	return out
}

// newMembers finds members in an order that no writable group has. When every server is in every group, the
// orders are rotations: each server is each shard's once.
func (p *planner) newMembers(groups *conscience.Groups) ([]fs.ServerID, bool) {
	if len(p.healthy) == p.scheme.Shards() {
		var ids []fs.ServerID
		for _, c := range p.healthy {
			ids = append(ids, c.Info.ID)
		}
		slices.Sort(ids)
		for range ids {
			if !p.taken(ids) {
				return ids, true
			}
			ids = append(slices.Clone(ids[1:]), ids[0])
		}
		return nil, false
	}
	for range 8 { // a random order that exists already is unlikely
		ids, err := groups.Draw(p.rng)
		if err != nil {
			return nil, false
		}
		if !p.taken(ids) {
			return ids, true
		}
	}
	return nil, false
}

func (p *planner) taken(ids []fs.ServerID) bool {
	return slices.ContainsFunc(p.writable, func(pg fs.PG) bool { return slices.Equal(pg.Members, ids) })
}
