package placement

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// chooseScheme decides what new stripes must survive, their scheme, and the servers that get them.
// Failed servers lower that tolerance, so that writes go on during an outage. Full and slow ones
// alone never do: a slow server is used if it is needed, and writes fail if a full one is.
func (p *planner) chooseScheme() {
	var working []conscience.Candidate
	var down []fs.ServerInfo
	registered := 0
	for _, c := range p.servers {
		id := c.Info.ID
		staying := !c.Info.Lost && !c.Info.Draining
		// If all others are draining, the last one stays writable.
		if staying || p.away[id] {
			registered++
		}
		if _, works := p.free[id]; works && staying {
			working = append(working, c)
		} else if !p.givenUp(id) && !p.wasFull[id] {
			c.Info.Draining = false // it may be overdue
			down = append(down, c.Info)
		}
	}

	working, p.writeTarget = protection.ForWrites(p.protection, working, down)
	hosts := map[string]bool{}
	for _, c := range working {
		hosts[c.Info.Node()] = true
		if c.Score > 0 {
			p.writers = append(p.writers, c)
		}
	}

	schemes := conscience.SchemesFor(p.writeTarget)
	if len(working) == 1 && registered > 1 {
		schemes = nil // refuse writes rather than store them without redundancy
	}
	p.chooseClass(schemes)
	p.scheme, p.healthy = p.firstSupported(schemes)
	p.narrowForScores(schemes)
	if len(hosts) == 1 && len(p.away) > 0 {
		p.planOutage(working[0].Info.Node())
	}
}

// narrowForScores changes to a narrower scheme that takes no more space, if the scores differ much
// and the present scheme needs too many of the servers to follow them. With 4+2 on six disks, for
// example, every disk gets the same.
func (p *planner) narrowForScores(schemes []fs.Scheme) {
	wide := p.scheme
	at := slices.IndexFunc(schemes, func(s fs.Scheme) bool { return s.K < wide.K && s.K*wide.M == wide.K*s.M })
	if at < 0 {
		return
	}
	narrow, servers := p.firstOn(p.healthy, schemes[at:at+1], allowed{stalled: true})
	if len(servers) < len(p.healthy) {
		return
	}

	// The best score must be spread times the worst, and gain of all shards must go elsewhere. It
	// takes less to keep the narrow scheme than to change to it.
	spread, gain := 2.0, 0.1
	if slices.ContainsFunc(p.pgs, func(pg fs.PG) bool { return pg.Writable && !isSpare(&pg) && pg.Scheme == narrow }) {
		spread, gain = 1.5, 0.05
	}

	servers = p.byStanding(servers)
	byScore := func(a, b conscience.Candidate) int { return cmp.Compare(a.Score, b.Score) }
	unequal := slices.MaxFunc(servers, byScore).Score >= spread*slices.MinFunc(servers, byScore).Score
	if unequal && p.misfit(servers, wide)-p.misfit(servers, narrow) >= gain {
		p.scheme = narrow
	}
}

// misfit returns the part of a scheme's shards that cannot go where scores and sizes would put
// them.
func (p *planner) misfit(servers []conscience.Candidate, s fs.Scheme) (part float64) {
	ideal := conscience.Shares(servers, fs.Scheme{K: 1}, fs.Tolerance{})
	for i, share := range conscience.Shares(servers, s, p.writeTarget) {
		part += max(0, share/float64(s.Shards())-ideal[i])
	}
	return part
}

// firstSupported returns the first of the schemes that the healthy servers support, and the servers
// to use for it. It does without slow servers while the others can spare the space. As long as it
// can, it does without stalled ones, and without those that would refuse the shard of a full
// stripe. If no scheme is supported, it returns zero and all healthy servers.
func (p *planner) firstSupported(schemes []fs.Scheme) (fs.Scheme, []conscience.Candidate) {
	healthy := p.writers
	for _, allow := range []allowed{{}, {stalled: true}, {stalled: true, nearlyFull: true}} {
		scheme, servers := p.firstOn(healthy, schemes, allow)
		if scheme.K == 0 {
			continue
		}
		if len(p.slow) == 0 {
			return scheme, servers
		}

		fast := slices.DeleteFunc(slices.Clone(healthy), func(c conscience.Candidate) bool { return p.slow[c.Info.ID] })
		if without, rest := p.firstOn(fast, schemes, allow); without.K > 0 && p.canSpare(rest, without != scheme) {
			return without, rest
		}
		return scheme, servers
	}
	return fs.Scheme{}, healthy
}

// allowed names the kinds of server that may get new data although they had better not.
type allowed struct{ stalled, nearlyFull bool }

// firstOn returns the first of the schemes that the allowed ones of some servers support, and those
// servers. The scheme is zero if there is none.
func (p *planner) firstOn(
	all []conscience.Candidate, schemes []fs.Scheme, allow allowed,
) (fs.Scheme, []conscience.Candidate) {
	for _, s := range schemes {
		servers := slices.DeleteFunc(slices.Clone(all), func(c conscience.Candidate) bool {
			return p.stalled[c.Info.ID] && !allow.stalled || !protection.Takes(p.free[c.Info.ID], s) && !allow.nearlyFull
		})
		if conscience.Supports(servers, s, p.writeTarget) {
			return s, servers
		}
	}
	return fs.Scheme{}, nil
}

// canSpare reports whether the fast servers have the space to take all new data: a quarter of what
// they hold, or half if their scheme is narrower and so needs more. A slow disk can only be filled
// together with others, so it must get data before they are full.
func (p *planner) canSpare(fast []conscience.Candidate, narrower bool) bool {
	empty := slices.Clone(fast)
	for i := range empty {
		empty[i].Free = empty[i].Size
	}
	size, _ := conscience.Capacity(empty, p.writeTarget)
	room, _ := conscience.Capacity(fast, p.writeTarget)
	return room > size/2 || room > size/4 && !narrower
}

// fillsBottlenecks reports whether writing to a group keeps all the free space usable.
func (p *planner) fillsBottlenecks(pg *fs.PG) bool {
	return !slices.ContainsFunc(p.bottlenecks, func(b conscience.Bottleneck) bool { return !b.FilledBy(pg.Members) })
}
