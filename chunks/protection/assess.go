// Package protection says which failures the data of a cluster survives. It is pure.
//
// Assess takes the cluster map and the census of stripes, and returns a Report. Status, metrics,
// the commands that give up disks, and the planner all use it, so they cannot disagree. Target caps
// the operator's fs.Protection by the hardware, and a Layout judges a single group. Headroom and
// Shortage say whether there is space to bring data up to the target.
//
// They also share one judgement of room: which disks take new data (full.go), and how much of the
// space a rebuild may take (rebuild.go). tiers.go says whether fast and bulk disks are used apart,
// and how much data must move between them.
//
// Only the records count. Corruption that no read or scrub has found is invisible here.
package protection

import (
	"cmp"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Amount is a quantity of live stripes, including those that only history refers to.
type Amount struct {
	Stripes uint64
	Bytes   uint64 // of data, without parity
}

func (a *Amount) add(row *fs.CensusRow) {
	a.Stripes += row.Stripes
	a.Bytes += row.Bytes
}

// Report says what the data survives.
type Report struct {
	// Target is what all data should survive.
	Target fs.Tolerance
	// Survives is the least that any readable stripe survives now, or any that is written next.
	Survives fs.Tolerance
	// Critical lists the nodes whose failure would make more data unreadable, sorted by ID.
	Critical []string

	// Lost data has too few shards, even if all disks return that were not declared lost.
	Lost Amount
	// Offsite is the part of Lost that has been sent to an off-site copy.
	Offsite Amount
	// Unreadable data has too few shards on the available disks. It includes Lost.
	Unreadable Amount
	// Needed is the unreadable data that is not lost, and has shards on the disks that were taken
	// away. Giving up those disks is safe only if it is zero.
	Needed Amount
	// NeededOffsite is the part of Needed that has been sent to an off-site copy.
	NeededOffsite Amount
	// Below is the readable data that survives less than Target.
	Below Amount
	// Exposed is the part of Below that survives no failure of some kind that Target covers.
	Exposed Amount
	// Misplaced data stays below Target when all disks are back and all shards rebuilt. It must be
	// moved, get more parity or be rewritten.
	Misplaced Amount
	// Groups lists the groups that have readable data, the least protected first.
	Groups []fs.PGID

	// WritesBelow says that new data goes to a group that is below Target.
	WritesBelow bool
	// SingleCopy says that new data is stored only once, although Target asks for more.
	SingleCopy bool
}

// SeparateOffsite takes Offsite out of Lost and Unreadable if the copy is available, and otherwise
// makes it zero.
func (r *Report) SeparateOffsite(available bool) {
	if !available {
		r.Offsite = Amount{}
	}
	for _, a := range []*Amount{&r.Lost, &r.Unreadable} {
		a.Stripes -= r.Offsite.Stripes
		a.Bytes -= r.Offsite.Bytes
	}
}

// Assess reports what the data survives if the disks in without are taken away. A shard counts if
// its stripe does not miss it, and its disk is neither lost nor failed; a disk that has no entry in
// m.Status counts as working. A move (fs.PG.Next) counts for nothing until it is complete.
//
// Read m before the census: shards are marked missing before a group gets a new member. Rows of
// groups that are newer than m are ignored.
func Assess(m *fs.ClusterMap, census []fs.CensusRow, without ...fs.ServerID) Report {
	return assess(m, NewLayout(m), census, without)
}

// SurvivesOn returns Report.Survives for hardware on which some disks fail together. It is zero if
// the data needs the disks in without. The target and the placement count each disk all the same,
// because its parity still repairs corruption.
func SurvivesOn(devices Devices, m *fs.ClusterMap, census []fs.CensusRow, without ...fs.ServerID) fs.Tolerance {
	layout := NewLayout(m)
	layout.devices = devices
	report := assess(m, layout, census, without)
	if report.Needed.Stripes > 0 {
		return fs.Tolerance{}
	}
	return report.Survives
}

func assess(m *fs.ClusterMap, layout Layout, census []fs.CensusRow, without []fs.ServerID) Report {
	a := assessment{
		Report: Report{Target: Target(m.Protection, m.Servers)},
		layout: layout, without: without,
		critical: map[string]bool{}, worst: map[fs.PGID]fs.Tolerance{},
	}
	groups := make(map[fs.PGID]*fs.PG, len(m.PGs))
	for i := range m.PGs {
		groups[m.PGs[i].ID] = &m.PGs[i]
		a.addWrites(&m.PGs[i])
	}
	for i := range census {
		row := &census[i]
		if pg := groups[row.PG]; pg != nil && row.Stripes > 0 {
			a.addRow(pg, row)
		}
	}
	a.Critical = slices.Sorted(maps.Keys(a.critical))
	a.Groups = slices.SortedFunc(maps.Keys(a.worst), func(x, y fs.PGID) int {
		p, q := a.worst[x], a.worst[y]
		return cmp.Or(p.Disks-q.Disks, p.Nodes-q.Nodes, p.Zones-q.Zones, cmp.Compare(x, y))
	})
	return a.Report
}

// assessment is a Report in the making.
type assessment struct {
	Report
	layout   Layout
	without  []fs.ServerID
	counted  bool // Survives has a value
	critical map[string]bool
	worst    map[fs.PGID]fs.Tolerance
}

// takenAway returns the members of a group that are in without, as a bit mask.
func (a *assessment) takenAway(pg *fs.PG) uint32 {
	return mask(pg, func(id fs.ServerID) bool { return slices.Contains(a.without, id) })
}

// addWrites accounts for the stripes that a group is about to get.
func (a *assessment) addWrites(pg *fs.PG) {
	// A writer with an old map may still use a group that has been closed to get its first parity.
	inUse := pg.Writable && pg.Weight > 0 || pg.Scheme.M == 0 && len(pg.Next) > 0
	if !inUse {
		return
	}
	gone := a.layout.Unavailable(pg) | a.takenAway(pg) | pg.Absent
	now, readable := a.layout.Survives(pg, gone)
	if !readable {
		return
	}
	a.lower(now)
	a.SingleCopy = a.SingleCopy || pg.Scheme.K == 1 && now.Disks == 0 && a.Target.Disks > 0
	a.WritesBelow = a.WritesBelow || !a.layout.Meets(pg, a.Target)
}

func (a *assessment) addRow(pg *fs.PG, row *fs.CensusRow) {
	lost := row.Missing | a.layout.lost(pg)
	if a.layout.HasLost(pg, row.Missing) {
		a.Offsite.Stripes += row.OffsiteStripes
		a.Offsite.Bytes += row.OffsiteBytes
		a.Lost.add(row)
		a.Unreadable.add(row)
		return
	}
	if !a.layout.Meets(pg, a.Target) {
		a.Misplaced.add(row)
	}
	taken := a.takenAway(pg)
	gone := lost | a.layout.Unavailable(pg) | taken
	now, readable := a.layout.Survives(pg, gone)
	if !readable {
		a.Unreadable.add(row)
		if taken&^lost != 0 {
			a.Needed.add(row)
			a.NeededOffsite.Stripes += row.OffsiteStripes
			a.NeededOffsite.Bytes += row.OffsiteBytes
		}
		return
	}
	a.lower(now)
	if !now.Covers(a.Target) {
		a.Below.add(row)
	}
	if !now.Covers(least(a.Target, fs.Tolerance{Disks: 1, Nodes: 1, Zones: 1})) {
		a.Exposed.add(row)
	}
	for _, node := range a.layout.count(pg, gone, (*fs.ServerInfo).Node) {
		if node.shards > now.Disks {
			a.critical[node.domain] = true
		}
	}
	if before, seen := a.worst[pg.ID]; seen {
		now = least(now, before)
	}
	a.worst[pg.ID] = now
}

// lower reduces Survives to t.
func (a *assessment) lower(t fs.Tolerance) {
	if a.counted {
		t = least(t, a.Survives)
	}
	a.Survives, a.counted = t, true
}

func least(a, b fs.Tolerance) fs.Tolerance {
	return fs.Tolerance{Disks: min(a.Disks, b.Disks), Nodes: min(a.Nodes, b.Nodes), Zones: min(a.Zones, b.Zones)}
}
