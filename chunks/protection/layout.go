package protection

import (
	"maps"
	"math/bits"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A Layout knows where each disk is, and whether it works. Sets of a group's members are bit masks,
// as in fs.Stripe.Missing.
type Layout struct {
	servers map[fs.ServerID]*fs.ServerInfo
	failed  map[fs.ServerID]bool
}

// NewLayout returns the layout of the servers in m, which must not change while it is used.
func NewLayout(m *fs.ClusterMap) Layout {
	l := Layout{make(map[fs.ServerID]*fs.ServerInfo, len(m.Servers)), map[fs.ServerID]bool{}}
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
	return fs.Tolerance{
		Disks: spare,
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

// count returns the number of members in each domain. gone must include the lost members.
func (l Layout) count(pg *fs.PG, gone uint32, domain func(*fs.ServerInfo) string) map[string]int {
	shards := map[string]int{}
	for i, id := range pg.Members {
		if gone&(1<<i) == 0 {
			shards[domain(l.servers[id])]++
		}
	}
	return shards
}

// mayFail returns how many domains, the largest first, hold no more than spare shards together.
func mayFail(shards map[string]int, spare int) (domains int) {
	for _, n := range slices.Backward(slices.Sorted(maps.Values(shards))) {
		spare -= n
		if spare < 0 {
			break
		}
		domains++
	}
	return domains
}
