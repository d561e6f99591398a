package placement

import (
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// mirror is the scheme of a cluster with two hosts, however many disks they have.
var mirror = fs.Scheme{K: 1, M: 1}

// planOutage chooses the scheme for the time in which only one of several hosts takes data, and
// others are unreachable. No stripe that is written then survives the loss of that host. If that is
// accepted, a cluster in which only two hosts have room goes on with mirrors, which the other host
// completes when it returns:
//
//   - With two or more working disks, all copies are stored, and one moves later.
//   - With a single disk, the regular groups stay writable, and the second copy is missing.
func (p *planner) planOutage(host string) {
	if p.waitForHosts {
		p.scheme = fs.Scheme{}
		return
	}

	away := slices.DeleteFunc(slices.Clone(p.servers), func(c conscience.Candidate) bool { return !p.away[c.Info.ID] })
	hadRoom := slices.DeleteFunc(slices.Clone(away), func(c conscience.Candidate) bool { return p.wasFull[c.Info.ID] })
	if len(hadRoom) > 0 {
		away = hadRoom
	}
	hosts := map[string]bool{host: true}
	for _, c := range away {
		hosts[c.Info.Node()] = true
	}
	if len(hosts) != 2 {
		return
	}
	if p.writeTarget.Disks > 0 {
		p.scheme, p.healthy = p.firstSupported([]fs.Scheme{{K: 1, M: uint8(p.writeTarget.Disks)}})
		return
	}
	if len(p.healthy) == 0 {
		return // the disk is full
	}
	p.scheme, p.writeTarget = mirror, fs.Tolerance{Disks: 1, Nodes: 1}
	for _, c := range away {
		c.Score, c.Info.Draining = 1, false
		c.Size, c.Free = p.healthy[0].Size, p.healthy[0].Free
		p.absent = append(p.absent, c)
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
