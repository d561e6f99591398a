package placement

import (
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// mirror is the scheme of a cluster with two hosts, however many disks they have.
var mirror = fs.Scheme{K: 1, M: 1}

// planOutage chooses the scheme for the time in which only one of several hosts has healthy
// servers, and others are unreachable. No stripe that is written then survives the loss of that
// host. If that is accepted, a cluster of two hosts goes on with mirrors, which the other host
// completes when it returns:
//
//   - With two or more healthy disks, both copies are stored, and one moves later.
//   - With a single disk, the regular groups stay writable, and the second copy is missing.
func (p *planner) planOutage() {
	if p.waitForHosts {
		p.scheme = fs.Scheme{}
		return
	}
	hosts := map[string]bool{}
	for _, c := range p.servers {
		if p.away[c.Info.ID] || !c.Info.Lost && !c.Info.Draining {
			hosts[hostOf(c.Info.Domain)] = true
		}
	}
	if len(hosts) != 2 {
		return
	}
	p.scheme = mirror
	if len(p.healthy) > 1 {
		return
	}
	for _, c := range p.servers {
		if p.away[c.Info.ID] {
			c.Score, c.Size, c.Info.Draining = 1, p.healthy[0].Size, false
			p.absent = append(p.absent, c)
		}
	}
}

// absentMembers returns the members that writers of a group would skip, as a bit mask.
func (p *planner) absentMembers(pg *fs.PG) (mask uint32) {
	for i, m := range pg.Members {
		if slices.ContainsFunc(p.absent, func(c conscience.Candidate) bool { return c.Info.ID == m }) {
			mask |= 1 << i
		}
	}
	return mask
}
