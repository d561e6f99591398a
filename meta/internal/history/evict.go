package history

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// After the superseded versions (versions.go), holds are evicted in groups, because half of a
// folder is of little use. A group is what one process has deleted without a pause, or any other
// single hold.
const (
	groupPause = int64(5 * time.Second)
	groupSpan  = int64(10 * time.Minute) // ends the group of a process that deletes all the time
	// searchPage is the weight of the holds that one read examines. It blocks writers.
	searchPage = 256
)

// Crumbs is how many bytes on the data disks are not worth freeing. A group that holds no more goes
// last, and history as a whole may keep that much on full disks.
const Crumbs = 64 << 10

// weight returns for how many small holds one counts in a batch: by its files, or by the bytes of
// its steps, of which a call that only renames can have any number.
func weight(h *state.Hold) int {
	const stepSize, smallSize = 100, 512 // bytes
	bytes := 0
	for i := range h.Steps {
		bytes += stepSize + len(h.Steps[i].Path) + len(h.Steps[i].OldPath)
	}
	return max(len(h.Files), bytes/smallSize, 1)
}

type group struct {
	holds       []fs.TxNum
	first, last int64 // ns
	bytes       int64 // on the data disks; not counted beyond search.least
	chosen      bool
}

// author tells groups apart. Where the process is not known, the user stands for it.
type author struct {
	actor uint64
	uid   uint32
}

// search finds the oldest groups that hold at least some bytes on the data disks.
type search struct {
	least int64
	want  int // holds, or files in them; it completes the groups that it has begun

	open   map[author]*group
	chosen []*group
	holds  int      // in chosen
	resume fs.TxNum // where the next search may begin
}

// add examines the next hold, and reports whether later ones matter.
func (s *search) add(r kv.Reader, h *state.Hold) (more bool, err error) {
	g := s.groupOf(h)
	g.holds = append(g.holds, h.Num)
	if g.chosen {
		s.holds += weight(h)
	} else if s.holds < s.want {
		err = s.weigh(r, g, h)
	}
	return s.holds < s.want || s.awaitsMore(h.Time), err
}

func (s *search) groupOf(h *state.Hold) *group {
	fresh := &group{first: h.Time, last: h.Time}
	if h.Kind != state.RemovalRecord {
		return fresh
	}
	by := author{h.Actor, h.UID}
	g := s.open[by]
	if g == nil || g.endedBy(h.Time) {
		g = fresh
	}
	s.open[by], g.last = g, h.Time
	return g
}

func (g *group) endedBy(now int64) bool {
	return max(now-g.last, g.last-now) > groupPause || now-g.first > groupSpan
}

// weigh adds a hold's bytes to its group, and chooses the group if they are enough.
func (s *search) weigh(r kv.Reader, g *group, h *state.Hold) error {
	bytes, err := state.HeldBytes(r, h.Num, s.least-g.bytes, s.least > 1)
	g.bytes += bytes
	if err != nil || g.bytes < s.least {
		return err
	}
	if len(s.chosen) == 0 {
		s.resume = g.holds[0]
		for _, other := range s.open {
			if !other.endedBy(h.Time) {
				s.resume = min(s.resume, other.holds[0])
			}
		}
	}
	g.chosen, s.chosen, s.holds = true, append(s.chosen, g), s.holds+max(len(g.holds), weight(h))
	return nil
}

// awaitsMore reports whether a chosen group may continue. It forgets the groups that have ended.
func (s *search) awaitsMore(now int64) bool {
	for by, g := range s.open {
		if g.chosen && !g.endedBy(now) {
			return true
		}
		delete(s.open, by)
	}
	return false
}

// findVictims returns about want holds, or more to complete a group. It passes over the undo
// records before from, and the groups with fewer than least bytes on the data disks.
func (k *Keeper) findVictims(from fs.TxNum, least int64, want int) (holds []fs.TxNum, resume fs.TxNum, err error) {
	s := search{least: least, want: want, open: map[author]*group{}}
	from = max(from, k.term.oldest)
	more, atOldest := true, from == k.term.oldest
	err = k.host.Read(func(r kv.Reader) error {
		snapshots, err := state.AutomaticSnapshots(r)
		for i := 0; i < len(snapshots) && snapshots[i].Num < from && more && err == nil; i++ {
			more, err = s.add(r, &snapshots[i])
		}
		return err
	})
	for next := from; more && err == nil; {
		err = k.host.Read(func(r kv.Reader) (failed error) {
			left := searchPage
			err := state.EachHold(r, next, math.MaxUint64, false, func(h *state.Hold) bool {
				if atOldest {
					k.term.oldest, atOldest = h.Num, h.IsSnapshot()
				}
				if h.Kind != state.NamedSnapshot {
					more, failed = s.add(r, h)
				}
				next, left = h.Num+1, left-weight(h)
				return more && failed == nil && left > 0
			})
			more = more && left <= 0
			return cmp.Or(err, failed)
		})
	}
	for _, g := range s.chosen {
		holds = append(holds, g.holds...)
	}
	return holds, max(s.resume, from), err
}

// chooseVictims returns the next holds to evict: superseded versions, as long as there are any.
// Of the rest, the oldest go for the metadata. For the data disks it is the oldest that hold more
// than Crumbs, or else anything there.
func (k *Keeper) chooseVictims(forMetadata bool, want int) (holds []fs.TxNum, err error) {
	holds, err = k.chooseVersions(forMetadata, want)
	if len(holds) > 0 || err != nil {
		return holds, err
	}

	if forMetadata {
		holds, _, err = k.findVictims(0, 0, want)
		return holds, err
	}
	for i, least := range [...]int64{Crumbs + 1, 1} {
		holds, err = k.searchOn(&k.term.searches[i], least, want)
		if len(holds) > 0 || err != nil {
			break
		}
	}
	return holds, err
}

// position is where a search for victims goes on.
type position struct {
	next      fs.TxNum
	restUntil time.Time // after a search of all holds that found none
}

// searchOn is findVictims from a position. The holds before that may have gained bytes, so they get
// another look in the end.
func (k *Keeper) searchOn(at *position, least int64, want int) (holds []fs.TxNum, err error) {
	began := time.Now()
	if began.Before(at.restUntil) {
		return nil, nil
	}
	for _, from := range slices.Compact([]fs.TxNum{at.next, 0}) {
		holds, at.next, err = k.findVictims(from, least, want)
		if len(holds) > 0 || err != nil {
			return holds, err
		}
	}
	at.restUntil = time.Now().Add(pauseFactor * time.Since(began))
	return nil, nil
}

// evict trims what has been released or, if there is nothing, releases whole groups of about want
// holds. It returns how many.
func (k *Keeper) evict(ctx context.Context, forMetadata bool, want int, until time.Time) (int, error) {
	var holds []fs.TxNum
	err := k.host.Read(func(r kv.Reader) (err error) {
		holds, err = state.Released(r, 0, 1)
		return err
	})
	if err != nil {
		return 0, err
	}
	if len(holds) > 0 {
		return 0, k.trim(ctx, until, false)
	}
	holds, err = k.chooseVictims(forMetadata, want)
	for batch := range slices.Chunk(holds, batchHolds) {
		if err == nil {
			err = k.release(ctx, batch, false)
		}
	}
	if err != nil { // the indexes lack versions that are still there
		k.term.dataVersions, k.term.metadataVersions = versionIndex{}, versionIndex{}
	}
	return len(holds), err
}
