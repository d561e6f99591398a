package placement

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// Stranded returns the groups whose data should be rewritten into other groups now, the least
// protected first. It fails unless the host leads.
func (p *Placer) Stranded() ([]fs.PGID, error) {
	m, ready, err := p.readMap()
	if err != nil || !ready {
		return nil, err
	}
	census := lazyCensus{take: p.host.Census}
	groups := stranded(p.survey(&m, &census), &m, census.rows)
	if census.err != nil {
		return nil, census.err
	}
	return groups, nil
}

// stranded returns the groups with readable data that no move or repair can bring to the target, or
// off the disks that were given up. It returns none unless new data meets the target. It returns
// those that need a rebuild while the budget for that lasts, and the others until the space for
// such data is 80 % full.
func stranded(state cluster, m *fs.ClusterMap, census func() []fs.CensusRow) []fs.PGID {
	target := protection.Target(m.Protection, m.Servers)
	p := newPlanner(state, m.PGs, rand.New(rand.NewPCG(m.Index, 0)))
	writable := false
	for i := range m.PGs {
		pg := &m.PGs[i]
		if !pg.Writable {
			continue
		}
		if pg.Absent != 0 || !p.layout.Meets(pg, target) {
			return nil
		}
		writable = true
	}
	if !writable {
		return nil
	}

	groups := slices.Clone(m.PGs)
	p.unblockRepairs(groups)
	// A move that lacks room may find it once the others have ended.
	othersMove := len(p.moves) > 0
	toRebuild := sync.OnceValue(func() map[fs.PGID]uint64 {
		bytes, _ := protection.ToRebuild(m, census())
		return bytes
	})

	rebuild, rewrite := map[fs.PGID]bool{}, map[fs.PGID]bool{}
	for _, pg := range groups {
		if len(pg.Next) > 0 {
			continue
		}
		members := p.replaceLost(pg)
		replaced := !slices.Equal(members, pg.Members)
		pg.Members = members
		prospect := p.rebalance(&pg)
		blocked := prospect == sound && slices.ContainsFunc(pg.Members, p.refusesShards)
		switch {
		case replaced || prospect != stuck && !blocked:
		case othersMove && !slices.ContainsFunc(pg.Members, p.lost):
		case toRebuild()[pg.ID] > 0:
			rebuild[pg.ID] = true
		case !p.layout.Meets(&pg, target) && p.headroom() > 0:
			rewrite[pg.ID] = true
		}
	}
	if len(rebuild) > 0 && p.budget().Headroom() > 0 {
		maps.Copy(rewrite, rebuild)
	}
	if len(rewrite) == 0 {
		return nil
	}
	return slices.DeleteFunc(protection.Assess(m, census()).Groups, func(id fs.PGID) bool { return !rewrite[id] })
}
