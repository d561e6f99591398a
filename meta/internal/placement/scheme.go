package placement

import (
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// chooseScheme decides what new stripes must survive, their scheme, and the servers that get them.
// Failed servers lower that tolerance, so that writes go on during an outage. Full and slow ones
// never do: a slow server is used if it is needed, and writes fail if a full one is.
func (p *planner) chooseScheme() {
	var working []fs.ServerInfo
	hosts, registered := map[string]bool{}, 0
	for _, c := range p.servers {
		staying := !c.Info.Lost && !c.Info.Draining
		// If all others are draining, the last one stays writable.
		if staying || p.away[c.Info.ID] {
			registered++
		}
		if _, works := p.free[c.Info.ID]; works && staying {
			working = append(working, c.Info)
			hosts[c.Info.Node()] = true
		}
	}
	p.writeTarget = protection.Target(p.protection, working)
	schemes := conscience.SchemesFor(p.writeTarget)
	if len(working) == 1 && registered > 1 {
		schemes = nil // refuse writes rather than store them without redundancy
	}
	p.scheme, p.healthy = p.firstSupported(schemes)
	if len(hosts) == 1 && len(p.away) > 0 {
		p.planOutage()
	}
	if p.scheme.K > 0 {
		p.bottlenecks = conscience.Bottlenecks(slices.Concat(p.healthy, p.absent), p.scheme, p.writeTarget)
	}
}

// shardSlack is more than a server needs to store a shard besides its bytes.
const shardSlack = 64 << 10

// firstSupported returns the first of the schemes that the healthy servers support, and the servers
// to use for it. It does without slow servers while the others can spare the space. As long as it
// can, it does without stalled ones, and without those that would refuse the shard of a full
// stripe. If no scheme is supported, it returns zero and all healthy servers.
func (p *planner) firstSupported(schemes []fs.Scheme) (fs.Scheme, []conscience.Candidate) {
	healthy := slices.DeleteFunc(slices.Clone(p.servers), func(c conscience.Candidate) bool { return c.Score == 0 })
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
		shard := uint64(s.ShardLen(fs.MaxStripe) + shardSlack)
		servers := slices.DeleteFunc(slices.Clone(all), func(c conscience.Candidate) bool {
			return p.stalled[c.Info.ID] && !allow.stalled || p.free[c.Info.ID] < shard && !allow.nearlyFull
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
