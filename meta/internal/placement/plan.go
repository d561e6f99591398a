package placement

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// cluster is the state of the servers that a plan is made for.
type cluster struct {
	servers []conscience.Candidate // one that must get no new data has the score 0
	// away holds the servers of unreachable hosts, unless an operator has drained or removed them.
	away         map[fs.ServerID]bool
	full         map[fs.ServerID]bool // servers without room for the shards of a move
	waitForHosts bool                 // see Config.WaitForHosts
}

// plan returns the placement groups to change or create, so that new stripes go to healthy servers
// with the redundancy that their number allows:
//
//   - A group is writable if all its members are healthy and its scheme suits the number of healthy
//     servers. While a server is unhealthy, groups with a smaller scheme over the others take over.
//   - There are about as many writable groups as servers, with data and parity in different orders,
//     plus spare groups (see addSpares).
//   - A lost member is replaced by a healthy server outside the group, if there is one.
//   - No host has more members of a group than parity covers, and a draining disk has none. Such
//     members move to healthy servers. A group that has too little parity for that gets more.
//   - While only one of several hosts is reachable, see planOutage.
//
// Apart from rng, plan is pure.
func plan(state cluster, pgs []fs.PG, rng *rand.Rand) []fs.PG {
	p := planner{cluster: state, rng: rng, byID: map[fs.ServerID]*conscience.Candidate{}, possible: map[fs.Scheme]bool{}}
	hosts, registered := map[string]int{}, 0
	for i := range p.servers {
		c := &p.servers[i]
		p.byID[c.Info.ID] = c
		// If all others are draining, the last one stays writable.
		if !c.Info.Lost && !c.Info.Draining || p.away[c.Info.ID] {
			registered++
		}
		if p.targets = append(p.targets, *c); p.full[c.Info.ID] {
			p.targets[i].Score = 0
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
		p.scheme = fs.Scheme{} // refuse writes rather than store them without redundancy
	}
	if len(p.hosts) == 1 && len(p.away) > 0 {
		p.planOutage()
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
	cluster
	byID     map[fs.ServerID]*conscience.Candidate
	healthy  []conscience.Candidate
	targets  []conscience.Candidate // servers, with the score 0 for the full ones
	absent   []conscience.Candidate // unreachable servers that writable groups may include
	scheme   fs.Scheme              // for new stripes; zero if nothing is writable
	writable []fs.PG
	rng      *rand.Rand
	hosts    []int              // the number of healthy servers on each host that has any
	moving   int                // the number of groups being moved
	possible map[fs.Scheme]bool // cache of hostTolerantScheme
}

// hostOf returns a failure domain's path without its last element, the disk.
func hostOf(domain string) string {
	d := strings.Trim(domain, "/")
	if i := strings.LastIndexByte(d, '/'); i >= 0 {
		return d[:i]
	}
	return ""
}

// revise returns what an existing group should become.
func (p *planner) revise(pg fs.PG) fs.PG {
	if members := p.replaceLost(pg); !slices.Equal(members, pg.Members) {
		pg.Members = members
		p.cancelMove(&pg) // it was planned for other members
	}
	settled := p.rebalance(&pg)
	var scores []float64
	absent := p.absentMembers(&pg)
	for i, m := range pg.Members {
		if absent&(1<<i) != 0 {
			continue
		}
		score := 0.0
		if c := p.byID[m]; c != nil {
			score = c.Score
		}
		scores = append(scores, score)
	}
	w := conscience.Weight(scores)
	pg.Writable = pg.Scheme == p.scheme && w > 0 && settled && !isSpare(&pg)
	pg.Absent = 0
	if pg.Writable {
		pg.Absent = absent
		if n := max(uint32(w), 1); n > 2*pg.Weight || 2*n < pg.Weight {
			pg.Weight = n // smaller changes are not worth a Tx
		}
	}
	return pg
}

// replaceLost returns a group's members, with healthy servers in place of the lost ones if there
// are enough.
func (p *planner) replaceLost(pg fs.PG) []fs.ServerID {
	keep := slices.DeleteFunc(slices.Clone(pg.Members), p.lost)
	if len(keep) == len(pg.Members) || len(keep) == 0 {
		return pg.Members
	}
	out := slices.Clone(pg.Members)
	for i, m := range out { // the destination of an interrupted move has some of the shards already
		if p.lost(m) && i < len(pg.Next) && p.usable(pg.Next[i]) && !slices.Contains(out, pg.Next[i]) {
			out[i], keep = pg.Next[i], append(keep, pg.Next[i])
		}
	}
	// Unhealthy members that are not lost stay, so all servers are candidates.
	placed, err := conscience.Place(p.servers, pg.Scheme, p.rng, keep...)
	if err != nil {
		return pg.Members // no server can replace it yet
	}
	fresh := placed[len(keep):]
	for i, m := range out {
		if p.lost(m) {
			out[i], fresh = fresh[0], fresh[1:]
		}
	}
	return out
}

func (p *planner) lost(id fs.ServerID) bool {
	c := p.byID[id]
	return c != nil && c.Info.Lost
}

func changed(a, b *fs.PG) bool {
	return a.Writable != b.Writable || a.Weight != b.Weight || !slices.Equal(a.Members, b.Members) ||
		!slices.Equal(a.Next, b.Next) || a.Absent != b.Absent
}

// create returns new groups, until there are enough and every healthy server is in one.
func (p *planner) create() []fs.PG {
	var out []fs.PG
	if p.scheme.K == 0 {
		return nil
	}
	servers := slices.Concat(p.healthy, p.absent)
	groups := conscience.NewGroups(servers, p.scheme, p.writable)
	add := func(members []fs.ServerID) {
		groups.Add(members)
		pg := fs.PG{Epoch: 1, Scheme: p.scheme, Members: members, Weight: 1}
		pg = p.revise(pg)
		p.writable = append(p.writable, pg)
		out = append(out, pg)
	}
	want := conscience.GroupsFor(len(servers), p.scheme)
	for len(p.writable) < want {
		members, ok := p.newMembers(servers, groups)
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

// newMembers returns a member list that no writable group has. If every server is in every group,
// the lists are rotations, so that each server holds each shard index once.
func (p *planner) newMembers(servers []conscience.Candidate, groups *conscience.Groups) ([]fs.ServerID, bool) {
	if len(servers) == p.scheme.Shards() {
		var ids []fs.ServerID
		for _, c := range servers {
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
	for range 8 { // a random list is unlikely to exist already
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
