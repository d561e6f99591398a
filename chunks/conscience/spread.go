package conscience

import (
	"math/rand/v2"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// SchemesFor returns the schemes for new stripes that must survive t, the most economical first.
// The last one makes plain copies, and fits on any servers that can provide t at all.
func SchemesFor(t fs.Tolerance) []fs.Scheme {
	if t.Disks == 0 {
		return []fs.Scheme{{K: 1}}
	}
	m := uint8(t.Disks)
	return []fs.Scheme{{K: 8, M: max(m, 3)}, {K: 4, M: max(m, 2)}, {K: 2, M: m}, {K: 1, M: m}}
}

// Limit returns how many members of a group one domain may hold, if the group must survive the
// given number of failures of such domains.
func Limit(s fs.Scheme, failures int) int {
	if failures == 0 {
		return s.Shards()
	}
	return int(s.M) / failures
}

// Supports reports whether a group of a scheme can be placed on the servers so that it survives t.
// It ignores their scores and their space.
func Supports(servers []Candidate, s fs.Scheme, t fs.Tolerance) bool {
	if int(s.M) < t.Disks || len(servers) < s.Shards() {
		return false
	}
	onNode, inZone := map[string]int{}, map[string]int{}
	perNode, perZone := Limit(s, t.Nodes), Limit(s, t.Zones)
	members := 0
	for i := range servers {
		node, zone := servers[i].Info.Node(), servers[i].Info.Zone()
		if onNode[node] < perNode && inZone[zone] < perZone {
			onNode[node]++
			inZone[zone]++
			members++
		}
	}
	return members >= s.Shards()
}

// PlaceFor chooses the members of a new placement group; see place. Lost and draining servers, and
// those with score 0, are never new members. It observes only the failure domains that t names,
// with the limits that let the group survive t, and settles for less if the servers do not support
// t.
func PlaceFor(
	servers []Candidate, scheme fs.Scheme, t fs.Tolerance, rng *rand.Rand, keep ...fs.ServerID,
) ([]fs.ServerID, error) {
	usable := usable(servers, keep)
	return place(usable, domainsFor(usable, t), sampleOrder(weightsOf(usable), nil, rng), scheme, keep)
}

// domainsFor returns the tree of those failure domains that t names.
func domainsFor(servers []Candidate, t fs.Tolerance) *domains {
	servers = slices.Clone(servers)
	for i := range servers {
		s := &servers[i].Info
		path := "disk"
		if t.Nodes > 0 {
			path = "node " + s.Node() + "/" + path
		}
		if t.Zones > 0 {
			path = "zone " + s.Zone() + "/" + path
		}
		s.Domain = path
	}
	d := newDomains(servers)
	d.failures = slices.DeleteFunc([]int{t.Zones, t.Nodes}, func(n int) bool { return n == 0 })
	return d
}
