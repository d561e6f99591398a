package protection

import (
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// A cluster with fast and bulk disks writes new stripes to the fast disks, and moves the oldest to
// the bulk disks. Each class then has its own groups, its own scheme and its own capacity.

// fastMark is the percentage of the fast disks' capacity beyond which data moves to the bulk disks.
const fastMark = 60

// A Lack is what one class needs to meet the target alone.
type Lack struct {
	Class fs.DiskClass
	Disks int
	Apart fs.FailureDomain // each of them must be in a domain of this kind that the class lacks
}

// Classes describes the disks that stay.
type Classes struct {
	Mixed bool   // both classes occur
	Lacks []Lack // empty unless Mixed
	// Unknown counts the disks without a class. Their nodes have yet to be upgraded, and taking
	// them for either class would move the data of a cluster whose disks are all alike.
	Unknown int
}

// Tiered reports whether tiers are in use.
func (c Classes) Tiered() bool { return c.Mixed && c.Unknown == 0 && len(c.Lacks) == 0 }

// ClassesOf returns the classes of a cluster. Failed and full disks count, as for Target.
func ClassesOf(m *fs.ClusterMap) (c Classes) {
	byClass := map[fs.DiskClass][]fs.ServerInfo{}
	for _, s := range m.Servers {
		if s.Lost || s.Draining {
			continue
		}
		byClass[s.Class] = append(byClass[s.Class], s)
		if !s.Class.Valid() {
			c.Unknown++
		}
	}
	c.Mixed = len(byClass[fs.FastDisk]) > 0 && len(byClass[fs.BulkDisk]) > 0
	if !c.Mixed {
		return c
	}

	target := Target(m.Protection, m.Servers)
	for _, class := range []fs.DiskClass{fs.FastDisk, fs.BulkDisk} {
		has := Target(m.Protection, byClass[class])
		lack := Lack{class, max(target.Disks-has.Disks, target.Nodes-has.Nodes, target.Zones-has.Zones), fs.DiskDomain}
		switch {
		case has.Zones < target.Zones:
			lack.Apart = fs.ZoneDomain
		case has.Nodes < target.Nodes:
			lack.Apart = fs.NodeDomain
		}
		if lack.Disks > 0 {
			c.Lacks = append(c.Lacks, lack)
		}
	}
	return c
}

// OfClass returns those of the disks that have a class.
func OfClass(disks []conscience.Candidate, class fs.DiskClass) []conscience.Candidate {
	return slices.DeleteFunc(slices.Clone(disks), func(c conscience.Candidate) bool { return c.Info.Class != class })
}

// Fast counts the members of a group that are fast disks.
func (l Layout) Fast(pg *fs.PG) (members int) {
	for _, id := range pg.Members {
		if s := l.servers[id]; s != nil && s.Class == fs.FastDisk {
			members++
		}
	}
	return members
}

// Class returns the class to which a group's data belongs. That of a group with both is old.
func (l Layout) Class(pg *fs.PG) fs.DiskClass {
	if l.Fast(pg) == len(pg.Members) {
		return fs.FastDisk
	}
	return fs.BulkDisk
}

// tieredCapacity is conscience.Capacity for writers that fill each class alone, and only then use
// both together for what is left.
func tieredCapacity(disks []conscience.Candidate, t fs.Tolerance) (data uint64, left []uint64) {
	disks = slices.Clone(disks)
	for _, class := range []fs.DiskClass{fs.FastDisk, fs.BulkDisk} {
		own, rest := conscience.Capacity(OfClass(disks, class), t)
		data += own
		for i := range disks {
			if disks[i].Info.Class == class {
				disks[i].Free, rest = rest[0], rest[1:]
			}
		}
	}
	together, left := conscience.Capacity(disks, t)
	return data + together, left
}

// A Tier is the space of the working disks of one class, in bytes of data. What other programs keep
// on the disks is not part of it.
type Tier struct{ Capacity, Used uint64 }

// A Pause is the reason why no data moves to the bulk disks.
type Pause uint8

// The reasons for a pause.
const (
	NoPause Pause = iota
	// BulkDown keeps data from being stored for good in the narrower scheme of the other disks.
	BulkDown
	Rebuilding // a rebuild or a drain comes first, and may need the space
	BulkFull
)

// Tiers is the state of a cluster whose tiers are in use.
type Tiers struct {
	Fast, Bulk Tier
	Excess     uint64 // the bytes by which the fast disks are above their mark
	Moving     uint64 // the part of Excess that may move now
	Pause      Pause  // why that is nothing
}

// MeasureTiers returns the state of the tiers. What is used comes from the census, because the
// reports of the disks do not show yet what has just moved.
func MeasureTiers(m *fs.ClusterMap, census []fs.CensusRow) (t Tiers) {
	target := Target(m.Protection, m.Servers)
	stored := onServers(m, census, func(row *fs.CensusRow, k uint64) uint64 { return row.Bytes / k })
	measure := func(class fs.DiskClass) Tier {
		disks := OfClass(working(m, ownBytes), class)
		capacity, _ := conscience.Capacity(disks, target)
		for i := range disks {
			disks[i].Free -= min(disks[i].Free, stored[disks[i].Info.ID])
		}
		free, _ := conscience.Capacity(disks, target)
		return Tier{capacity, capacity - min(free, capacity)}
	}
	t.Fast, t.Bulk = measure(fs.FastDisk), measure(fs.BulkDisk)
	t.Excess = t.Fast.Used - min(t.Fast.Used, t.Fast.Capacity/100*fastMark)
	if t.Excess == 0 {
		return t
	}

	room, _ := conscience.Capacity(OfClass(working(m, freeBytes), fs.BulkDisk), target)
	room = min(room, t.Bulk.Capacity-t.Bulk.Used)
	room -= min(room, reserve(t.Bulk.Capacity))
	toRebuild, _ := ToRebuild(m, census)
	switch {
	case slices.ContainsFunc(down(m), func(s fs.ServerInfo) bool { return s.Class == fs.BulkDisk }):
		t.Pause = BulkDown
	case room < fs.MaxStripe:
		t.Pause = BulkFull
	case len(toRebuild) > 0 || slices.ContainsFunc(m.PGs, func(pg fs.PG) bool { return len(pg.Next) > 0 }):
		t.Pause = Rebuilding
	default:
		t.Moving = min(t.Excess, room)
	}
	return t
}
