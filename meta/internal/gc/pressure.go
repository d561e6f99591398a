package gc

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Emptying a stripe with a live share u writes u/(1-u) bytes for each that it frees. The less a
// disk has free, the fuller the stripes that are emptied for it. Stripes that are left alone lose
// more of their data meanwhile, so the cleaner keeps no more free than bursts of writes need.
const (
	cheapFill  state.Fill = 31 // below the low mark: frees more than it writes
	costlyFill state.Fill = 55 // below half of that: writes up to 7 bytes for each
)

// lowMark returns the free bytes below which a disk is cleaned: a tenth of it, up to 64 GiB. A
// small disk needs room for a few shards.
func lowMark(capacity uint64) uint64 {
	return max(min(capacity/10, 64<<30), min(capacity/3, 4*fs.MaxStripe))
}

// IsShort reports whether a working disk is below its low mark.
func IsShort(s fs.ServerStatus) bool { return s.Failed == "" && s.Free < lowMark(s.Capacity) }

// WorthCleaning reports whether stripes with so much garbage must include one that is emptied for a
// full disk. nearlyFull says that the other disks have little space either.
func WorthCleaning(garbage, stored uint64, nearlyFull bool) bool {
	limit := costlyFill
	if nearlyFull {
		limit = state.MaxFill
	}
	return garbage > stored/64*uint64(63-limit)
}

// pressure holds the disks that are short of space, and counts what the chosen victims will free.
type pressure struct {
	disks  map[fs.ServerID]*fs.ServerStatus
	groups map[fs.PGID]*fs.PG // those with a member in disks, if their data can be read
	// nearlyFull says that the other disks cannot take the writes instead.
	nearlyFull bool
}

func pressureOf(m *fs.ClusterMap) *pressure {
	p := &pressure{disks: map[fs.ServerID]*fs.ServerStatus{}, groups: map[fs.PGID]*fs.PG{}}
	works := map[fs.ServerID]bool{}
	for i, s := range m.Servers {
		status := m.Status[i]
		works[s.ID] = !s.Lost && status.Failed == ""
		if !s.Lost && !s.Draining && IsShort(status) {
			p.disks[s.ID] = &status
		}
	}
	for i := range m.PGs {
		pg := &m.PGs[i]
		working, short := 0, false
		for _, id := range pg.Members {
			if works[id] {
				working++
			}
			short = short || p.disks[id] != nil
		}
		if short && working >= int(pg.Scheme.K) {
			p.groups[pg.ID] = pg
		}
	}
	return p
}

// limit returns the highest fill of a stripe that is worth emptying in a group. ok is false if none
// of its disks is short of space.
func (p *pressure) limit(id fs.PGID) (limit state.Fill, ok bool) {
	pg := p.groups[id]
	if pg == nil {
		return 0, false
	}
	for _, member := range pg.Members {
		d := p.disks[member]
		if d == nil || !IsShort(*d) {
			continue
		}
		ok = true
		switch half := lowMark(d.Capacity) / 2; {
		case d.Free < min(half, 2*fs.MaxStripe) && p.nearlyFull: // writers wait
			limit = state.MaxFill
		case d.Free < half:
			limit = max(limit, costlyFill)
		default:
			limit = max(limit, cheapFill)
		}
	}
	return limit, ok
}

// wants reports whether a stripe with so many bytes in use is worth emptying.
func (p *pressure) wants(s *fs.Stripe, used int64) bool {
	limit, ok := p.limit(s.PG)
	return ok && state.FillOf(s, used) <= limit
}

// relieve counts a stripe's garbage as free.
func (p *pressure) relieve(s *fs.Stripe, used int64) {
	pg := p.groups[s.PG]
	for _, member := range pg.Members {
		if d := p.disks[member]; d != nil {
			d.Free += uint64(pg.Scheme.ShardLen(int(int64(s.Len) - used)))
		}
	}
}
