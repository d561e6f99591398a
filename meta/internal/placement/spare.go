package placement

import (
	"slices"
	"strconv"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// addSpares sees to it that some writable group leaves out any one host, or any one disk where all are on one host: whoever cannot reach that one writes there at
// once and without asking, and it stays in use for all others. Where every group has it, as with three disks, that takes groups of a smaller scheme. They
// have weight 0, which is for those who have no other. It gets the groups as they will be, and returns them with spares among and behind them.
func (p *planner) addSpares(groups []fs.PG) []fs.PG {
	// in counts the writable groups that a part has members of.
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

// isSpare tells whether a group is one for ever. The others are drawn so that each server has its share.
func isSpare(pg *fs.PG) bool { return pg.Weight == 0 }

// faultDomain is what fails together: a host, or a disk if there is one host only.
func (p *planner) faultDomain(id fs.ServerID) string {
	if c := p.byID[id]; c != nil && len(p.hosts) > 1 {
		return hostOf(c.Info.Domain)
	}
	return strconv.FormatUint(uint64(id), 10)
}

func (p *planner) usable(id fs.ServerID) bool {
	c := p.byID[id]
	return c != nil && c.Score > 0
}

// spareWithout finds a spare group that leaves out a part of the servers: one of groups, or, with index len(groups), a new one. It is not writable if there is none that
// bears the loss of another.
func (p *planner) spareWithout(out string, groups []fs.PG) (int, fs.PG) {
	var left []conscience.Candidate
	on := map[string]int{}
	for _, c := range p.healthy {
		if p.faultDomain(c.Info.ID) != out {
			left = append(left, c)
			on[hostOf(c.Info.Domain)]++
		}
	}
	var hosts []int
	for _, n := range on {
		hosts = append(hosts, n)
	}
	scheme := conscience.PolicyOn(hosts)
	fit := func(pg *fs.PG) bool {
		return pg.Scheme == scheme && len(pg.Next) == 0 && (len(p.hosts) < 2 || p.spreadOverHosts(pg.Members, scheme)) &&
			!slices.ContainsFunc(pg.Members, func(id fs.ServerID) bool { return p.faultDomain(id) == out || !p.usable(id) })
	}
	if scheme.M == 0 {
		return len(groups), fs.PG{}
	}
	for i := range groups {
		if !groups[i].Writable && isSpare(&groups[i]) && fit(&groups[i]) {
			pg := groups[i]
			pg.Writable = true
			return i, pg
		}
	}
	members, err := conscience.Place(left, scheme, p.rng)
	if err != nil {
		return len(groups), fs.PG{}
	}
	pg := fs.PG{Epoch: 1, Scheme: scheme, Members: members}
	pg.Writable = fit(&pg)
	return len(groups), pg
}
