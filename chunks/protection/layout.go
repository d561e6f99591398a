package protection

import (
	"math/bits"
	"slices"
	"strconv"

	"github.com/wakefs/wakefs/fs"
)

// A Layout knows where each disk is, and whether it works. Sets of a group's members are bit masks,
// as in fs.Stripe.Missing.
type Layout struct {
	servers map[fs.ServerID]*fs.ServerInfo
	failed  map[fs.ServerID]bool
	devices Devices
}

// Devices names the device of each disk that shares one with another disk of its node.
type Devices map[fs.ServerID]string

// of returns a name for the device of a disk that is unique in the cluster.
func (d Devices) of(s *fs.ServerInfo) string {
	if device := d[s.ID]; device != "" {
		return s.Node() + "/" + device
	}
	return strconv.Itoa(int(s.ID))
}

// NewLayout returns the layout of the servers in m, which must not change while it is used.
func NewLayout(m *fs.ClusterMap) Layout {
	l := Layout{servers: make(map[fs.ServerID]*fs.ServerInfo, len(m.Servers)), failed: map[fs.ServerID]bool{}}
	for i := range m.Servers {
		l.servers[m.Servers[i].ID] = &m.Servers[i]
		if i < len(m.Status) && m.Status[i].Failed != "" {
			l.failed[m.Servers[i].ID] = true
		}
	}
	return l
}

func mask(pg *fs.PG, is func(fs.ServerID) bool) (members uint32) {
	for i, id := range pg.Members {
		if is(id) {
			members |= 1 << i
		}
	}
	return members
}

// lost returns the members of a group that are lost or unknown.
func (l Layout) lost(pg *fs.PG) uint32 {
	return mask(pg, func(id fs.ServerID) bool { return l.servers[id] == nil || l.servers[id].Lost })
}

// HasLost reports whether a stripe that misses some shards has too few left on the disks that are
// not lost.
func (l Layout) HasLost(pg *fs.PG, missing uint32) bool {
	return bits.OnesCount32(missing|l.lost(pg)) > int(pg.Scheme.M)
}

// Unavailable returns the members of a group that are lost or have failed.
func (l Layout) Unavailable(pg *fs.PG) uint32 {
	return l.lost(pg) | mask(pg, func(id fs.ServerID) bool { return l.failed[id] })
}

// Survives returns what a stripe of a group survives without the shards in gone, and without those
// on lost disks. If it is unreadable already, the tolerance is zero.
func (l Layout) Survives(pg *fs.PG, gone uint32) (t fs.Tolerance, readable bool) {
	gone |= l.lost(pg)
	spare := int(pg.Scheme.M) - bits.OnesCount32(gone)
	if spare < 0 {
		return t, false
	}
	disks := spare
	if len(l.devices) > 0 {
		disks = mayFail(l.count(pg, gone, l.devices.of), spare)
	}
	return fs.Tolerance{
		Disks: disks,
		Nodes: mayFail(l.count(pg, gone, (*fs.ServerInfo).Node), spare),
		Zones: mayFail(l.count(pg, gone, (*fs.ServerInfo).Zone), spare),
	}, true
}

// Meets reports whether the complete stripes of a group survive target, once all disks work that
// are not lost.
func (l Layout) Meets(pg *fs.PG, target fs.Tolerance) bool {
	t, readable := l.Survives(pg, 0)
	return readable && t.Covers(target)
}

// A share is the number of a stripe's shards in one domain.
type share struct {
	domain string
	shards int
}

// count returns the shares of a group's members, the largest first. gone must include the lost
// members.
func (l Layout) count(pg *fs.PG, gone uint32, domain func(*fs.ServerInfo) string) []share {
	shares := make([]share, 0, len(pg.Members))
	for i, id := range pg.Members {
		if gone&(1<<i) != 0 {
			continue
		}
		name := domain(l.servers[id])
		at := slices.IndexFunc(shares, func(s share) bool { return s.domain == name })
		if at < 0 {
			at, shares = len(shares), append(shares, share{domain: name})
		}
		shares[at].shards++
	}
	slices.SortFunc(shares, func(a, b share) int { return b.shards - a.shards })
	return shares
}

// mayFail returns how many of the first domains hold no more than spare shards together.
func mayFail(shares []share, spare int) (domains int) {
	for _, s := range shares {
		spare -= s.shards
		if spare < 0 {
			break
		}
		domains++
	}
	return domains
}
