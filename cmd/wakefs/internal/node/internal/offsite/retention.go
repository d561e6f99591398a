package offsite

import (
	"math"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs"
)

const (
	// Points stay for keepIntervals intervals, but at most keepAll. The last of each hour stays
	// for keepHourly, and the last of each day for as long as the settings say. A point that was the
	// newest for a night or a weekend is thus always among them.
	keepIntervals = 24
	keepAll       = 6 * time.Hour
	keepHourly    = 2 * day
	// packGrace is how long a pack outlasts the last point that needed it, so that a site which was
	// restored from that point has time to refill.
	packGrace = 7 * day
)

// A stamp is the time of a point, by two clocks. Time is measured only between points, so a copy
// that gets no new points loses no old ones.
type stamp struct {
	Node   time.Time `json:"node"`
	Bucket time.Time `json:"bucket"`
}

func stampOf(p repo.PointInfo) stamp { return stamp{p.Taken, p.Stored} }

// since returns the time that both clocks agree has passed, so that no single jump expires
// anything. A node's clock that has gone back, as on a board without a battery, is ignored.
func (s stamp) since(earlier stamp) time.Duration {
	passed := s.Bucket.Sub(earlier.Bucket)
	if byNode := s.Node.Sub(earlier.Node); byNode >= 0 {
		return min(passed, byNode)
	}
	return passed
}

// A retention is the settings that apply to the points up to a number.
type retention struct {
	Through uint64        `json:"through"`
	Every   time.Duration `json:"every"`
	Keep    time.Duration `json:"keep"`
}

// honor makes s keep the points up to a number for at least as long as old would. A change of the
// settings thus deletes no point.
func (s *schedule) honor(old schedule, through uint64) {
	for _, r := range append(slices.Clip(old.Earlier), retention{through, old.Every, old.Keep}) {
		longer := r.Every > s.Every || r.Keep > s.Keep
		if longer && r.Through > 0 && !slices.Contains(s.Earlier, r) {
			s.Earlier = append(s.Earlier, r)
		}
	}
}

// divide is thin for all retentions of a schedule.
func (s *schedule) divide(points []repo.PointInfo) (kept, expired []repo.PointInfo) {
	stays := map[string]bool{}
	for _, r := range append(slices.Clip(s.Earlier), retention{math.MaxUint64, s.Every, s.Keep}) {
		list, _ := thin(points, r.Every, r.Keep)
		for _, p := range list {
			if p.Number <= r.Through {
				stays[p.Name()] = true
			}
		}
	}
	for _, p := range points {
		if stays[p.Name()] {
			kept = append(kept, p)
		} else {
			expired = append(expired, p)
		}
	}
	return kept, expired
}

// thin divides points, given oldest first. A point's age counts from the next one, because until
// then it was the way back from every change. The newest two therefore stay.
func thin(points []repo.PointInfo, every, keep time.Duration) (kept, expired []repo.PointInfo) {
	last := len(points) - 1
	for i, p := range points {
		next := points[min(i+1, last)]
		lastOf := func(period time.Duration) bool {
			return !next.Taken.Truncate(period).Equal(p.Taken.Truncate(period))
		}
		age := stampOf(points[last]).since(stampOf(next))
		recent := age < min(keepAll, keepIntervals*every)
		hourly := age < keepHourly && lastOf(time.Hour)
		daily := i == 0 || lastOf(day)
		if age < keep && (recent || hourly || daily) {
			kept = append(kept, p)
		} else {
			expired = append(expired, p)
		}
	}
	return kept, expired
}

// unusedPacks are packs that nothing needed when the newest point had the number After.
type unusedPacks struct {
	Packs repo.PackSet `json:"packs"`
	After uint64       `json:"after"`
	Since *stamp       `json:"since,omitempty"` // of a later point, once there is one
}

// maxUnusedRuns bounds the note. Other unused packs are noticed once these are deleted.
const maxUnusedRuns = 16 << 10

// ageUnused returns the next version of the list, given the packs that nothing needs now, and those
// of its entries whose grace is over. A full bucket takes no point that would show the time, so
// stalled is then the age of the newest, and otherwise 0.
func ageUnused(
	list []unusedPacks, unneeded repo.PackSet, newest repo.PointInfo, stalled time.Duration,
) (next, due []unusedPacks) {
	now := stamp{newest.Taken.Add(stalled), newest.Stored.Add(stalled)}
	runs := 0
	for _, old := range list {
		u := unusedPacks{After: old.After, Since: old.Since}
		for id := range old.Packs.All {
			if unneeded.Has(id) {
				u.Packs.Add(id)
			}
		}
		if len(u.Packs) == 0 {
			continue
		}
		if u.Since == nil && (newest.Number > u.After || stalled > 0) {
			u.Since = &now
		}
		next = append(next, u)
		runs += len(u.Packs)
		if u.Since != nil && now.since(*u.Since) >= packGrace {
			due = append(due, u)
		}
	}
	fresh := unusedPacks{After: newest.Number}
	for id := range unneeded.All {
		if runs+len(fresh.Packs) < maxUnusedRuns && !lists(next, id) {
			fresh.Packs.Add(id)
		}
	}
	if len(fresh.Packs) > 0 {
		next = append(next, fresh)
	}
	return next, due
}

func lists(list []unusedPacks, id fs.PackID) bool {
	return slices.ContainsFunc(list, func(u unusedPacks) bool { return u.Packs.Has(id) })
}
