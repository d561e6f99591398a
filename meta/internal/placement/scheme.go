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
// to use for it. As long as it can, it does without slow servers, and without those that would
// refuse the shard of a full stripe. If no scheme is supported, it returns zero and all healthy
// servers.
func (p *planner) firstSupported(schemes []fs.Scheme) (fs.Scheme, []conscience.Candidate) {
	healthy := slices.DeleteFunc(slices.Clone(p.servers), func(c conscience.Candidate) bool { return c.Score == 0 })
	for _, allow := range []struct{ slow, nearlyFull bool }{{false, false}, {true, false}, {true, true}} {
		for _, s := range schemes {
			shard := uint64(s.ShardLen(fs.MaxStripe) + shardSlack)
			servers := slices.DeleteFunc(slices.Clone(healthy), func(c conscience.Candidate) bool {
				return p.slow[c.Info.ID] && !allow.slow || p.free[c.Info.ID] < shard && !allow.nearlyFull
			})
			if conscience.Supports(servers, s, p.writeTarget) {
				return s, servers
			}
		}
	}
	return fs.Scheme{}, healthy
}

// fillsBottlenecks reports whether writing to a group keeps all the free space usable.
func (p *planner) fillsBottlenecks(pg *fs.PG) bool {
	return !slices.ContainsFunc(p.bottlenecks, func(b conscience.Bottleneck) bool { return !b.FilledBy(pg.Members) })
}
