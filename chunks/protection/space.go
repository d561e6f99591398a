package protection

import (
	"cmp"
	"slices"
	"sort"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// Space describes the disks that work and stay.
type Space struct {
	// Capacity and Free are in bytes of data, with as much of the protection as these disks allow.
	Capacity, Free uint64
	// Raw is the size of the disks, in bytes.
	Raw uint64
	// Unusable holds, by node, the bytes of its disks that stay empty when the others are full.
	Unusable map[string]uint64
}

// working returns the disks that work and stay, with the result of bytes as their free space.
func working(m *fs.ClusterMap, bytes func(*fs.ServerStatus) uint64) (disks []conscience.Candidate) {
	for i, s := range m.Servers {
		if i < len(m.Status) && m.Status[i].Failed == "" && !s.Lost && !s.Draining {
			disks = append(disks, conscience.Candidate{Info: s, Free: bytes(&m.Status[i])})
		}
	}
	return disks
}

func freeBytes(s *fs.ServerStatus) uint64 { return s.Free }

// ownBytes is the size of a disk without what other programs keep on its file system.
func ownBytes(s *fs.ServerStatus) uint64 { return s.Free + s.LiveBytes }

// Measure returns the space of a cluster, from the reports in m.Status. It assumes the protection
// that new data gets; see ForWrites.
func Measure(m *fs.ClusterMap) Space {
	roomy, target := ForWrites(m.Protection, working(m, freeBytes), down(m))
	counted := map[fs.ServerID]bool{}
	for i := range roomy {
		counted[roomy[i].Info.ID] = true
	}
	disks := working(m, func(s *fs.ServerStatus) uint64 { return s.Capacity })
	disks = slices.DeleteFunc(disks, func(c conscience.Candidate) bool { return !counted[c.Info.ID] })

	space := Space{Unusable: map[string]uint64{}}
	capacity := conscience.Capacity
	if ClassesOf(m).Tiered() {
		capacity = tieredCapacity
	}
	var left []uint64
	space.Capacity, left = capacity(disks, target)
	space.Free, _ = capacity(roomy, target)
	for i := range disks {
		space.Raw += disks[i].Free
		space.Unusable[disks[i].Info.Node()] += left[i]
	}

	// If only one of several nodes takes data, it stores plain copies.
	if len(space.Unusable) == 1 && spansNodes(m.Servers) {
		free := uint64(0)
		for _, disk := range roomy {
			free += disk.Free
		}
		space.Free = min(space.Free, free/uint64(target.Disks+1))
	}
	return space
}

// CapacityWithout returns how many bytes of data fit at the target with some disks, and once they
// have been removed. A disk that has failed counts as being as large as the largest.
func CapacityWithout(m *fs.ClusterMap, leaving ...fs.ServerID) (with, without uint64) {
	largest := uint64(0)
	for i := range m.Status {
		largest = max(largest, ownBytes(&m.Status[i]))
	}
	var disks []conscience.Candidate
	for i, s := range m.Servers {
		size := largest
		if i < len(m.Status) && m.Status[i].Failed == "" {
			size = ownBytes(&m.Status[i])
		}
		if !s.Lost && !s.Draining {
			disks = append(disks, conscience.Candidate{Info: s, Free: size})
		}
	}
	capacity := func(disks []conscience.Candidate) uint64 {
		data, _ := conscience.Capacity(disks, Target(m.Protection, infos(disks)))
		return data
	}
	with = capacity(disks)
	return with, capacity(slices.DeleteFunc(disks, func(c conscience.Candidate) bool { return slices.Contains(leaving, c.Info.ID) }))
}

// spansNodes reports whether the disks that stay are on several nodes.
func spansNodes(servers []fs.ServerInfo) bool { return Target(fs.Protection{}, servers).Nodes > 0 }

// writersShare is the divisor for the part of the space that rewriting leaves to writers.
const writersShare = 5

// onServers adds up, for each server, the bytes that share returns for one member of a row's group.
func onServers(
	m *fs.ClusterMap, census []fs.CensusRow, share func(row *fs.CensusRow, k uint64) uint64,
) map[fs.ServerID]uint64 {
	rows := map[fs.PGID][]*fs.CensusRow{}
	for i := range census {
		rows[census[i].PG] = append(rows[census[i].PG], &census[i])
	}
	bytes := map[fs.ServerID]uint64{}
	for _, pg := range m.PGs {
		for _, row := range rows[pg.ID] {
			for _, id := range pg.Members {
				bytes[id] += share(row, uint64(max(pg.Scheme.K, 1)))
			}
		}
	}
	return bytes
}

// LeftOver returns the bytes of shards that no stripe accounts for, such as those of a disk that
// has returned after its data was rebuilt elsewhere. It counts only disks of which they take over a
// tenth, and none that a move is filling.
func LeftOver(m *fs.ClusterMap, census []fs.CensusRow) (bytes uint64) {
	const perShard = 128 // its header and padding
	needed := onServers(m, census, func(row *fs.CensusRow, k uint64) uint64 { return row.Bytes/k + row.Stripes*perShard })
	for i, s := range m.Status {
		id := m.Servers[i].ID
		filling := func(pg fs.PG) bool { return slices.Contains(pg.Next, id) }
		if s.Failed == "" && s.LiveBytes > needed[id]+s.Capacity/10 && !slices.ContainsFunc(m.PGs, filling) {
			bytes += s.LiveBytes - needed[id]
		}
	}
	return bytes
}

// Reclaimed returns a map whose disks have the space of garbage and of automatic history free.
// Both are evicted as the disks fill up.
func Reclaimed(m *fs.ClusterMap, census []fs.CensusRow) *fs.ClusterMap {
	byServer := onServers(m, census, func(row *fs.CensusRow, k uint64) uint64 { return (row.Garbage + row.History) / k })
	out := *m
	out.Status = slices.Clone(m.Status)
	for i := range out.Status {
		s := &out.Status[i]
		gain := min(byServer[m.Servers[i].ID], s.LiveBytes)
		s.Free += gain
		s.LiveBytes -= gain
	}
	return &out
}

// Headroom returns how many bytes of data can be rewritten at the target before the space for such
// data is 80 % full.
func Headroom(m *fs.ClusterMap) uint64 { return headroom(m, nil) }

func headroom(m *fs.ClusterMap, added []conscience.Candidate) uint64 {
	target := Target(m.Protection, m.Servers)
	size, _ := conscience.Capacity(append(working(m, ownBytes), added...), target)
	free, _ := conscience.Capacity(append(working(m, freeBytes), added...), target)
	return free - min(free, size/writersShare)
}

// Shortage returns the disks to add so that Headroom reaches bytes: one of the given size for each
// entry of nodes. It returns no nodes if none is needed, or if some must return first.
func Shortage(m *fs.ClusterMap, bytes uint64) (size uint64, nodes []string) {
	const huge = 1 << 54 // more than any shortage; a hundred times as much still fits in 64 bits
	var added []conscience.Candidate
	enough := func(size int) bool {
		for i := range added {
			added[i].Free = uint64(size)
		}
		return headroom(m, added) >= bytes
	}
	disks := working(m, freeBytes)
	copies := Target(m.Protection, m.Servers).Disks + 1 // that many new disks can hold all the data
	for !enough(huge) {
		if len(added) == copies || len(disks) == 0 {
			return 0, nil
		}
		added = append(added, conscience.Candidate{Info: fullest(slices.Concat(disks, added), m.Protection)})
	}
	for i := range added {
		nodes = append(nodes, added[i].Info.Node())
	}
	return uint64(sort.Search(huge, enough)), nodes
}

// fullest returns a disk of the node with the least free space. If zones matter, it is in the zone
// with the least.
func fullest(disks []conscience.Candidate, p fs.Protection) fs.ServerInfo {
	inZone, onNode := map[string]uint64{}, map[string]uint64{}
	for i := range disks {
		onNode[disks[i].Info.Node()] += disks[i].Free
		if p.Against == fs.ZoneDomain {
			inZone[disks[i].Info.Zone()] += disks[i].Free
		}
	}
	return slices.MinFunc(disks, func(a, b conscience.Candidate) int {
		return cmp.Or(
			cmp.Compare(inZone[a.Info.Zone()], inZone[b.Info.Zone()]),
			cmp.Compare(onNode[a.Info.Node()], onNode[b.Info.Node()]),
		)
	}).Info
}
