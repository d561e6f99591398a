package gc

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// VictimHost is what a VictimFinder needs from the metadata node.
type VictimHost interface {
	Host
	// Map returns the cluster map with the disks' status, in which dead stripes count as free.
	Map() (fs.ClusterMap, error)
	// NearlyFull reports whether the disks of a map together have little space left.
	NearlyFull(*fs.ClusterMap) bool
	// Refresh asks servers for their status, and returns when Map has that of those that responded.
	Refresh(context.Context, []fs.ServerID)
	// Scan calls f with a frozen state, and does not block writers.
	Scan(ctx context.Context, f func(kv.Reader) error) error
}

const (
	// roundVictims is how many stripes are chosen at a time.
	roundVictims = 32
	// roundRecords is about how many stripes and uses are read in a round, to look for hidden
	// garbage or for the stripes of a group.
	roundRecords = 16 << 10
	// A stripe that has been chosen maxAttempts times, and is still there, is passed over until
	// the attempts are forgotten. It may be unreadable.
	maxAttempts    = 3
	forgetAttempts = 10 * time.Second
	maxAttempted   = 4096
	// restFactor is how long a long search that found nothing is not repeated, as a multiple of the
	// time that it took.
	restFactor = 10
	// minRest keeps a short search from running for each poll of a writer that waits for space.
	minRest = 250 * time.Millisecond
	// deletionWait is how long a round waits for the previous victims to be deleted.
	deletionWait = 250 * time.Millisecond
	// busyFor is how long it may take until writers see the space that a round has freed.
	busyFor = 2 * time.Second
)

// VictimFinder chooses the stripes that the janitor's cleaner empties: the emptiest ones on the
// disks that are short of space. This greedy choice bounds the cost for any pattern of writes. Its
// memory does not grow with the file system.
//
// The fill index goes by Stripe.Live, which counts shared bytes once for each reference. When it
// has no cheap victims, the stripes that may overlap are measured as well, a few in each round.
type VictimFinder struct {
	host VictimHost
	work chan struct{} // signalled by Kick

	chosenAt  atomic.Pointer[time.Time] // when a stripe was last chosen for the first time
	exhausted atomic.Pointer[time.Time] // until when no garbage is hidden; nil without a cleaner

	// Owned by the caller of Next.
	relieved  []fs.ServerID // the disks that the previous victims were chosen for
	attempts  map[fs.StripeID]int
	forgetAt  time.Time
	restUntil time.Time // of the long searches
	search    search
}

// search is a pass over all stripes, in search of hidden garbage.
type search struct {
	after  fs.StripeID
	took   time.Duration
	found  bool // some stripe has hidden garbage
	useful bool // some stripe was emptier than those in the fill index
}

// candidate is a stripe and the bytes of it that are in use, as far as that is known.
type candidate struct {
	fs.Stripe
	used int64
}

func (c *candidate) fill() state.Fill { return state.FillOf(&c.Stripe, c.used) }

// emptiest sorts candidates, and returns the first n.
func emptiest(list []candidate, n int) []candidate {
	slices.SortFunc(list, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.fill(), b.fill()), cmp.Compare(a.ID, b.ID))
	})
	list = slices.CompactFunc(list, func(a, b candidate) bool { return a.ID == b.ID })
	return list[:min(n, len(list))]
}

// NewVictimFinder returns a VictimFinder.
func NewVictimFinder(host VictimHost) *VictimFinder {
	f := &VictimFinder{host: host, work: make(chan struct{}, 1), attempts: map[fs.StripeID]int{}}
	f.chosenAt.Store(new(time.Time))
	return f
}

// Kick notifies Next that disks have reported their status.
func (f *VictimFinder) Kick() {
	select {
	case f.work <- struct{}{}:
	default:
	}
}

// Busy reports whether victims have been chosen a moment ago.
func (f *VictimFinder) Busy() bool { return time.Since(*f.chosenAt.Load()) < busyFor }

// MayFindMore reports whether stripes that overlap may have garbage which the census lacks.
func (f *VictimFinder) MayFindMore() bool {
	until := f.exhausted.Load()
	return until != nil && time.Now().After(*until)
}

// Next is fs.VictimSource.Victims.
func (f *VictimFinder) Next(ctx context.Context) ([]fs.Victim, error) {
	f.exhausted.CompareAndSwap(nil, new(time.Time))
	for {
		if len(f.relieved) > 0 {
			f.awaitDeletion(ctx)
			f.host.Refresh(ctx, f.relieved)
			f.relieved = nil
		} else {
			select {
			case <-f.work:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		if !f.host.Leads() {
			continue
		}
		victims, err := f.round(ctx)
		if len(victims) > 0 || err != nil {
			return victims, err
		}
	}
}

// awaitDeletion gives the Collector time to delete the previous victims. Until then, their disks
// seem fuller than before, and more would be chosen than is needed.
func (f *VictimFinder) awaitDeletion(ctx context.Context) {
	for deadline := time.Now().Add(deletionWait); time.Now().Before(deadline); {
		var c state.Counters
		err := f.host.Read(func(r kv.Reader) (err error) {
			c, err = state.GetCounters(r)
			return err
		})
		if err != nil || c.Dead == 0 || fs.Sleep(ctx, 2*time.Millisecond) != nil {
			return // the round reports an error that lasts
		}
	}
}

// round returns the victims for the present pressure, or none.
func (f *VictimFinder) round(ctx context.Context) (victims []fs.Victim, err error) {
	m, err := f.host.Map()
	if err != nil {
		return nil, err
	}
	p := pressureOf(&m)
	if len(p.groups) == 0 {
		return nil, nil
	}
	p.nearlyFull = f.host.NearlyFull(&m)
	if time.Now().After(f.forgetAt) || len(f.attempts) > maxAttempted {
		clear(f.attempts)
		f.forgetAt = time.Now().Add(forgetAttempts)
	}
	err = f.host.Scan(ctx, func(r kv.Reader) (err error) {
		victims, err = f.fromIndexes(r, p)
		return err
	})
	if len(victims) > 0 {
		f.relieved = slices.Collect(maps.Keys(p.disks))
	}
	for i := range victims {
		if f.attempts[victims[i].ID] == 1 {
			f.chosenAt.Store(new(time.Now()))
		}
	}
	return victims, err
}

// choose returns as many of the sorted candidates as the disks need.
func (f *VictimFinder) choose(list []candidate, p *pressure) (chosen []fs.Stripe) {
	for i := range list {
		if c := &list[i]; p.wants(&c.Stripe, c.used) {
			p.relieve(&c.Stripe, c.used)
			f.attempts[c.ID]++
			chosen = append(chosen, c.Stripe)
		}
	}
	return chosen
}

func (f *VictimFinder) fromIndexes(r kv.Reader, p *pressure) (victims []fs.Victim, err error) {
	var list []candidate
	for id := range p.groups {
		limit, _ := p.limit(id)
		if len(list) == roundVictims {
			limit = min(limit, list[len(list)-1].fill())
		}
		full := len(list) + roundVictims
		err := state.EachEmptiest(r, id, limit, func(s *fs.Stripe) bool {
			if f.attempts[s.ID] < maxAttempts {
				list = append(list, candidate{*s, s.Live})
			}
			return len(list) < full
		})
		if err != nil {
			return nil, err
		}
		list = emptiest(list, roundVictims)
	}
	best := state.MaxFill + 1
	if len(list) > 0 {
		best = list[0].fill()
	}
	if best > cheapFill && !time.Now().Before(f.restUntil) {
		hidden, err := f.searchHidden(r, p, best)
		if err != nil {
			return nil, err
		}
		list = slices.DeleteFunc(list, func(c candidate) bool {
			return slices.ContainsFunc(hidden, func(h candidate) bool { return h.ID == c.ID })
		})
		list = emptiest(append(list, hidden...), roundVictims)
	}
	for _, s := range f.choose(list, p) {
		v, _, damage := state.Measure(r, s.ID)
		if damage == nil {
			victims = append(victims, v)
		}
		err = cmp.Or(err, damage)
	}
	return victims, err
}

// searchHidden measures the next stripes that may overlap, and returns those that are worth
// emptying and have a lower fill than best.
func (f *VictimFinder) searchHidden(r kv.Reader, p *pressure, best state.Fill) (list []candidate, err error) {
	s, began, left := &f.search, time.Now(), roundRecords
	var failed error
	err = state.EachLiveStripe(r, s.after, func(st *fs.Stripe) bool {
		s.after = st.ID
		left--
		if !st.MayOverlap() || p.groups[st.PG] == nil || f.attempts[st.ID] >= maxAttempts {
			return left > 0
		}
		v, uses, err := state.Measure(r, st.ID)
		left -= uses
		if fs.KindOf(err) == fs.KindCorrupt { // fsck reports it
			return left > 0
		}
		failed = err
		c := candidate{v.Stripe, v.UsedBytes()}
		s.found = s.found || c.fill() <= state.MaxFill
		if c.fill() < best && p.wants(st, c.used) {
			list = append(list, c)
		}
		return left > 0 && err == nil
	})
	s.took += time.Since(began)
	s.useful = s.useful || len(list) > 0
	if err != nil || failed != nil {
		return nil, cmp.Or(err, failed)
	}
	if left <= 0 {
		f.Kick() // the pass goes on, even if this round has no victims
		return emptiest(list, roundVictims), nil
	}
	if !s.useful {
		f.restUntil = time.Now().Add(max(restFactor*s.took, minRest))
	}
	var exhausted time.Time
	if !s.found {
		exhausted = time.Now().Add(restFactor*s.took + busyFor)
	}
	f.exhausted.Store(&exhausted)
	*s = search{}
	return emptiest(list, roundVictims), nil
}

// In is fs.VictimSource.VictimsIn. It may be called concurrently with Next.
func (f *VictimFinder) In(
	ctx context.Context, groups []fs.PGID, after fs.StripeID,
) (victims []fs.Victim, next fs.StripeID, err error) {
	var damage error // one corrupt stripe does not hold up the others
	err = f.host.Scan(ctx, func(r kv.Reader) error {
		left := roundRecords
		return state.EachLiveStripe(r, after, func(s *fs.Stripe) bool {
			left--
			if slices.Contains(groups, s.PG) {
				v, uses, err := state.Measure(r, s.ID)
				if err == nil {
					victims = append(victims, v)
				}
				damage = cmp.Or(damage, err)
				left -= uses
			}
			if left <= 0 || len(victims) == roundVictims {
				next = s.ID
			}
			return next == 0
		})
	})
	return victims, next, cmp.Or(err, damage)
}
