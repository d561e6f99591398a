package placement

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// plan returns the placement groups to change or create, so that new stripes go to healthy servers,
// and all data approaches the protection that was asked for:
//
//   - A group is writable if all its members are healthy, it has the scheme and the tolerance that
//     the working servers allow (see chooseScheme), and it wastes no space. While a server is
//     unhealthy, groups with a smaller scheme over the others take over.
//   - There are about as many writable groups as servers, with data and parity in different orders,
//     plus spare groups (see addSpares).
//   - Each server gets its share of the shards, however late it has joined (evenOut, widen, weigh).
//   - A lost member is replaced by a healthy server outside the group, if one has room.
//   - Members move off draining disks, and out of domains that hold too many. A group that has too
//     little parity for that gets more (see rebalance).
//   - Members move off full disks if that lets writers use space on others (see makeRoom), or
//     if missing shards cannot be rebuilt there (see unblockRepairs).
//   - While only one of several hosts is reachable, see planOutage.
//   - With tiers, the writable groups are of one class, and a second set takes old data (tiers.go).
//
// Apart from rng, plan is pure.
func plan(state cluster, pgs []fs.PG, rng *rand.Rand) []fs.PG {
	p := newPlanner(state, pgs, rng)
	all := slices.Clone(pgs)
	for _, i := range p.leastProtectedFirst() {
		all[i] = p.revise(pgs[i])
	}
	p.unblockRepairs(all)
	p.makeRoom(all)
	all = p.openForOldData(p.addSpares(p.open(all)))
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

// open takes groups that are writable if they are fit. It returns them, and perhaps new ones, with
// as many writable as the healthy servers need, and with their weights.
func (p *planner) open(groups []fs.PG) []fs.PG {
	reserve := p.holdBack(groups)
	for i := range groups {
		if groups[i].Writable {
			p.writable = append(p.writable, groups[i])
		}
	}
	groups = p.evenOut(append(groups, p.create()...), reserve)
	p.weigh(groups)
	return groups
}

type planner struct {
	cluster
	pgs    []fs.PG // before the plan
	byID   map[fs.ServerID]*conscience.Candidate
	layout protection.Layout
	rng    *rand.Rand

	// target is what stored data should survive. It is lower than protection.Target only while
	// servers are overdue, so that their shards are rebuilt as well as the others allow.
	target fs.Tolerance
	moves  []fs.PG // the groups being moved

	// For new stripes; see chooseScheme.
	writeTarget fs.Tolerance
	class       fs.DiskClass           // of writers; empty if they may have both
	scheme      fs.Scheme              // zero if nothing is writable
	writers     []conscience.Candidate // the servers that could get them
	healthy     []conscience.Candidate // the servers that get them
	absent      []conscience.Candidate // unreachable servers that writable groups may include
	bottlenecks []conscience.Bottleneck
	scores      map[fs.ServerID]float64 // of healthy
	hosts       int                     // that have servers in healthy
	writable    []fs.PG
}

func newPlanner(state cluster, pgs []fs.PG, rng *rand.Rand) *planner {
	p := &planner{
		cluster: state, pgs: pgs, rng: rng,
		byID: map[fs.ServerID]*conscience.Candidate{},
	}
	p.headroom = sync.OnceValue(state.headroom)
	var m fs.ClusterMap
	for i := range p.servers {
		p.byID[p.servers[i].Info.ID] = &p.servers[i]
		m.Servers = append(m.Servers, p.servers[i].Info)
	}
	p.layout, p.target = protection.NewLayout(&m), protection.Target(p.protection, m.Servers)
	p.moves = slices.DeleteFunc(slices.Clone(pgs), func(pg fs.PG) bool { return len(pg.Next) == 0 })
	p.chooseScheme()
	p.noteHealthy()
	return p
}

// noteHealthy derives the other fields for new stripes from the scheme and its servers.
func (p *planner) noteHealthy() {
	p.bottlenecks = nil
	if p.scheme.K > 0 {
		p.bottlenecks = conscience.Bottlenecks(slices.Concat(p.healthy, p.absent), p.scheme, p.writeTarget)
	}
	p.scores = map[fs.ServerID]float64{}
	hosts := map[string]bool{}
	for _, c := range p.healthy {
		p.scores[c.Info.ID], hosts[c.Info.Node()] = c.Score, true
	}
	p.hosts = len(hosts)
}

// leastProtectedFirst returns the indexes of the groups in the order in which they get to move.
func (p *planner) leastProtectedFirst() []int {
	order, margin := make([]int, len(p.pgs)), make([]int, len(p.pgs))
	for i := range p.pgs {
		t, _ := p.layout.Survives(&p.pgs[i], 0)
		order[i], margin[i] = i, t.Disks+t.Nodes+t.Zones
	}
	slices.SortStableFunc(order, func(a, b int) int { return margin[a] - margin[b] })
	return order
}

// revise returns what an existing group should become.
func (p *planner) revise(pg fs.PG) fs.PG {
	if members := p.replaceLost(pg); !slices.Equal(members, pg.Members) {
		pg.Past, pg.Members = pastAfter(&pg, members), members
		p.cancelMove(&pg) // it was planned for other members
	}
	settled := p.rebalance(&pg) != moving
	pg.Writable = settled && p.isFit(&pg)
	pg.Absent = 0
	if pg.Writable {
		pg.Absent = p.absentMembers(&pg)
	}
	return pg
}

// isFit reports whether a group whose members stay can take new stripes.
func (p *planner) isFit(pg *fs.PG) bool {
	absent := p.absentMembers(pg)
	healthy := true
	for i, m := range pg.Members {
		healthy = healthy && (absent&(1<<i) != 0 || p.scores[m] > 0)
	}
	suits := pg.Scheme == p.scheme && p.layout.Meets(pg, p.writeTarget) && p.fillsBottlenecks(pg)
	return suits && healthy && bits.OnesCount32(absent) < len(pg.Members) && !isSpare(pg)
}

// pastAfter returns the Past of a group that gets the given members. Readers then find the shards
// of a lost disk that returns before they are rebuilt.
func pastAfter(pg *fs.PG, members []fs.ServerID) []fs.ServerID {
	past := make([]fs.ServerID, len(members))
	copy(past, pg.Past)
	for i, old := range pg.Members {
		if old != members[i] {
			past[i] = old
		}
	}
	return past
}

// replaceLost returns a group's members, with healthy servers in place of the lost ones if enough
// have room for their shards.
func (p *planner) replaceLost(pg fs.PG) []fs.ServerID {
	keep := slices.DeleteFunc(slices.Clone(pg.Members), p.lost)
	if len(keep) == len(pg.Members) || len(keep) == 0 {
		return pg.Members
	}
	if _, err := conscience.PlaceFor(p.servers, pg.Scheme, p.target, p.rng, keep...); err != nil {
		return pg.Members // known without the census
	}

	out := slices.Clone(pg.Members)
	for i, m := range out { // the destination of an interrupted move has some of the shards already
		if p.lost(m) && i < len(pg.Next) && p.usable(pg.Next[i]) && !slices.Contains(out, pg.Next[i]) {
			out[i], keep = pg.Next[i], append(keep, pg.Next[i])
		}
	}

	// Unhealthy members that are not lost stay, so they are candidates too.
	candidates := slices.DeleteFunc(slices.Clone(p.servers), func(c conscience.Candidate) bool {
		return !slices.Contains(keep, c.Info.ID) && !p.affords(&pg, c.Info.ID)
	})
	placed, err := p.placeInClass(&pg, candidates, pg.Scheme, keep)
	if err != nil {
		return pg.Members // its data is rewritten, as far as there is room
	}
	p.charge(&pg, placed[len(keep):])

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
		!slices.Equal(a.Next, b.Next) || a.Absent != b.Absent || a.TakesOld != b.TakesOld
}

// create returns new groups, until there are enough and every healthy server is in one.
func (p *planner) create() []fs.PG {
	var out []fs.PG
	if p.scheme.K == 0 {
		return nil
	}
	servers := slices.Concat(p.healthy, p.absent)
	groups := conscience.NewGroupsFor(servers, p.scheme, p.writeTarget, p.writable)
	add := func(members []fs.ServerID) {
		groups.Add(members)
		pg := fs.PG{Epoch: 1, Scheme: p.scheme, Members: members, Weight: evenWeight}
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
		members, err := p.draw(groups, c.Info.ID)
		if err != nil {
			break
		}
		add(members)
	}
	return out
}

// draw returns the members for a new group, in random order.
func (p *planner) draw(groups *conscience.Groups, keep ...fs.ServerID) ([]fs.ServerID, error) {
	members, err := groups.Draw(p.rng, keep...)
	p.rng.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return members, err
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
		ids, err := p.draw(groups)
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
