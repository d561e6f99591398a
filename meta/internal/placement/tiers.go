package placement

import (
	"slices"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// With tiers, the planner works on one class at a time, as on a cluster of its own. The fast disks
// get the writable groups. The bulk disks get a second set (fs.PG.TakesOld), into which the janitor
// moves the oldest stripes (overflow.go). Mounts of release 0.10.0 know only the writable groups,
// so those are of bulk disks while the fast disks take nothing.

// tiers is what a plan needs to know about tiers that are in use. It is immutable.
type tiers struct {
	classes map[fs.ServerID]fs.DiskClass
	// sizes holds the bytes of each server, without what other programs keep there.
	sizes  map[fs.ServerID]uint64
	target fs.Tolerance // which each class meets while its disks work
}

// tiersOf returns nil unless tiers are in use.
func tiersOf(m *fs.ClusterMap) *tiers {
	if !protection.ClassesOf(m).Tiered() {
		return nil
	}
	t := &tiers{
		classes: map[fs.ServerID]fs.DiskClass{}, sizes: map[fs.ServerID]uint64{},
		target: protection.Target(m.Protection, m.Servers),
	}
	for i, s := range m.Servers {
		t.classes[s.ID], t.sizes[s.ID] = s.Class, m.Status[i].Free+m.Status[i].LiveBytes
	}
	return t
}

// New stripes go to the bulk disks when less than closeFast percent of the fast disks is free, and
// return at reopenFast. The rest is for repairs, and for a data directory on the same device. The
// gap keeps the groups from changing with each stripe that moves.
const (
	closeFast  = 12
	reopenFast = 20
)

// chooseClass reduces the writers to one class, unless neither can take new stripes alone.
func (p *planner) chooseClass(schemes []fs.Scheme) {
	if p.tiers == nil {
		return
	}
	fast, bulk := protection.OfClass(p.writers, fs.FastDisk), protection.OfClass(p.writers, fs.BulkDisk)
	for _, allow := range []allowed{{}, {stalled: true}} {
		onFast, _ := p.firstOn(fast, schemes, allow)
		onBulk, _ := p.firstOn(bulk, schemes, allow)
		switch {
		case onFast.K > 0 && (onBulk.K == 0 || p.hasRoomForNew(fast)):
			p.class, p.writers = fs.FastDisk, fast
			return
		case onBulk.K > 0:
			p.class, p.writers = fs.BulkDisk, bulk
			return
		}
	}
}

// hasRoomForNew reports whether enough of the fast disks is free to prefer them.
func (p *planner) hasRoomForNew(fast []conscience.Candidate) bool {
	empty := slices.Clone(fast)
	for i := range empty {
		empty[i].Free = p.tiers.sizes[empty[i].Info.ID]
	}
	size, _ := conscience.Capacity(empty, p.writeTarget)
	room, _ := conscience.Capacity(fast, p.writeTarget)

	if slices.ContainsFunc(p.pgs, func(pg fs.PG) bool { return pg.Writable && pg.TakesOld }) {
		return room >= size/100*reopenFast
	}
	return room >= size/100*closeFast
}

// openForOldData takes the planned groups, and returns them with TakesOld set, and perhaps with new
// ones. No group takes old data with less than the full protection.
func (p *planner) openForOldData(groups []fs.PG) []fs.PG {
	protects := p.class != "" && p.scheme.K > 0 && p.writeTarget.Covers(p.tiers.target)
	if !protects || p.class == fs.BulkDisk {
		for i := range groups {
			groups[i].TakesOld = protects && groups[i].Writable && !isSpare(&groups[i])
		}
		return groups
	}

	bulk := p.forOldData(groups)
	view := slices.Clone(bulk.pgs)
	for i := range view {
		view[i].Writable = len(view[i].Next) == 0 && bulk.isFit(&view[i])
	}
	view = bulk.open(view)
	for i := range view {
		view[i].TakesOld = view[i].Writable
		view[i].Writable = i < len(groups) && groups[i].Writable
	}
	return view
}

// forOldData returns a planner for the bulk disks, to which the groups that take old data are the
// writable ones. It ignores stalls: nothing waits for old data, and its scheme is there to stay.
func (p *planner) forOldData(groups []fs.PG) *planner {
	bulk := *p
	bulk.class, bulk.stalled, bulk.writable = fs.BulkDisk, nil, nil
	bulk.pgs = slices.Clone(groups)
	for i := range bulk.pgs {
		bulk.pgs[i].Writable = bulk.pgs[i].TakesOld
	}
	bulk.writers = slices.DeleteFunc(protection.OfClass(p.servers, fs.BulkDisk), func(c conscience.Candidate) bool {
		return c.Score == 0 || p.leaves(c.Info.ID)
	})

	schemes := conscience.SchemesFor(p.writeTarget)
	bulk.scheme, bulk.healthy = bulk.firstSupported(schemes)
	bulk.narrowForScores(schemes)
	bulk.noteHealthy()
	return &bulk
}

// placeInClass is conscience.PlaceFor for a group that gets other members. They are of the group's
// class if that meets the target.
func (p *planner) placeInClass(
	pg *fs.PG, servers []conscience.Candidate, scheme fs.Scheme, keep []fs.ServerID,
) ([]fs.ServerID, error) {
	if p.tiers != nil {
		class := p.layout.Class(pg)
		own := slices.DeleteFunc(slices.Clone(servers), func(c conscience.Candidate) bool {
			return c.Info.Class != class && !slices.Contains(keep, c.Info.ID)
		})
		placed, err := conscience.PlaceFor(own, scheme, p.target, p.rng, keep...)
		if err == nil && p.layout.Meets(&fs.PG{Scheme: scheme, Members: placed}, p.target) {
			return placed, nil
		}
	}
	return conscience.PlaceFor(servers, scheme, p.target, p.rng, keep...)
}

// ownClassFirst returns the servers with those of a group's class at the front.
func (p *planner) ownClassFirst(pg *fs.PG, servers []conscience.Candidate) []conscience.Candidate {
	if p.tiers == nil {
		return servers
	}
	class := p.layout.Class(pg)
	own := protection.OfClass(servers, class)
	return append(own, slices.DeleteFunc(servers, func(c conscience.Candidate) bool { return c.Info.Class == class })...)
}
