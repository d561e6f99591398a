package placement

import (
	"slices"
	"strconv"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// addSpares ensures that for every fault domain some writable group excludes it. A client that
// cannot reach the domain then writes to that group at once, without asking the leader, and the
// domain stays in use for other clients.
//
// If every regular group includes a domain, as with three disks, this takes a spare group with a
// smaller scheme. Spares have the weight 0, so only clients without another choice use them.
// addSpares takes the planned groups, and returns them with spares enabled or appended.
func (p *planner) addSpares(groups []fs.PG) []fs.PG {
	// in counts, for each fault domain, the writable groups that have a member there.
	in, writable := map[string]int{}, 0
	count := func(pg *fs.PG) {
		writable++
		seen := make([]string, 0, len(pg.Members))
		for _, m := range pg.Members {
			if s := p.faultDomain(m); !slices.Contains(seen, s) {
				seen = append(seen, s)
				in[s]++
			}
		}
	}
	for i := range groups {
		if groups[i].Writable {
			count(&groups[i])
		}
	}
	for _, c := range p.healthy {
		if out := p.faultDomain(c.Info.ID); writable > 0 && in[out] == writable {
			if i, pg := p.spareWithout(out, groups); i < len(groups) {
				groups[i] = pg
				count(&pg)
			} else if pg.Writable {
				groups = append(groups, pg)
				count(&pg)
			}
		}
	}
	return groups
}

// isSpare reports whether a group is a spare, which it stays forever. Only the other groups are
// drawn so that each server gets its share.
func isSpare(pg *fs.PG) bool { return pg.Weight == 0 }

// faultDomain returns the unit that fails together with a server: its host, or its disk if there is
// only one host.
func (p *planner) faultDomain(id fs.ServerID) string {
	if c := p.byID[id]; c != nil && p.hosts > 1 {
		return c.Info.Node()
	}
	return strconv.FormatUint(uint64(id), 10)
}

func (p *planner) usable(id fs.ServerID) bool {
	c := p.byID[id]
	return c != nil && c.Score > 0
}

// spareWithout returns a spare group that excludes a fault domain, and its index in groups. The
// index is len(groups) for a new group. The group is not writable if the remaining servers cannot
// protect new data as well as the regular groups do.
func (p *planner) spareWithout(out string, groups []fs.PG) (int, fs.PG) {
	excluded := func(id fs.ServerID) bool { return p.faultDomain(id) == out || p.scores[id] == 0 }
	left := slices.DeleteFunc(slices.Clone(p.healthy), func(c conscience.Candidate) bool { return excluded(c.Info.ID) })
	schemes := conscience.SchemesFor(p.writeTarget)
	best := slices.IndexFunc(schemes, func(s fs.Scheme) bool { return conscience.Supports(left, s, p.writeTarget) })
	if best < 0 {
		return len(groups), fs.PG{}
	}
	scheme := schemes[best]
	fit := func(pg *fs.PG) bool {
		placed := p.layout.Meets(pg, p.writeTarget) && !slices.ContainsFunc(pg.Members, excluded)
		return pg.Scheme == scheme && len(pg.Next) == 0 && placed
	}
	for i := range groups {
		if !groups[i].Writable && isSpare(&groups[i]) && fit(&groups[i]) {
			pg := groups[i]
			pg.Writable = true
			return i, pg
		}
	}
	members, err := conscience.PlaceFor(left, scheme, p.writeTarget, p.rng)
	if err != nil {
		return len(groups), fs.PG{}
	}
	pg := fs.PG{Epoch: 1, Scheme: scheme, Members: members}
	pg.Writable = fit(&pg)
	return len(groups), pg
}
