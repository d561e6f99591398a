package gc

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// maxOldest is how many stripes a pass over all stripes remembers: 1.5 MiB, for up to 256 GiB.
const maxOldest = 64 << 10

// An OldestFinder chooses the stripes that move from the fast disks to the bulk disks. It is not
// safe for concurrent use.
//
// Age is the order of the log. The IDs of stripes do not tell it, because each mount takes them
// from a block of its own. So a pass over all stripes finds the oldest, and the next pass begins
// when those are gone. Whatever is written meanwhile is younger.
type OldestFinder struct {
	host      VictimHost
	queue     []aged // the oldest first
	restUntil time.Time
}

// aged is a stripe with its place in the order of age.
type aged struct {
	mixed bool // its group has both classes
	born  fs.TxNum
	id    fs.StripeID
}

// oldest sorts a list, and returns the first maxOldest.
func oldest(list []aged) []aged {
	slices.SortFunc(list, func(a, b aged) int {
		switch {
		case a.mixed == b.mixed:
			return cmp.Or(cmp.Compare(a.born, b.born), cmp.Compare(a.id, b.id))
		case a.mixed:
			return -1
		}
		return 1
	})
	return list[:min(len(list), maxOldest)]
}

// NewOldestFinder returns an OldestFinder.
func NewOldestFinder(host VictimHost) *OldestFinder { return &OldestFinder{host: host} }

// Next returns the oldest stripes of some groups: enough for so many bytes, but only a few at a
// time. groups is true for those whose stripes count as older than all others. A stripe that the
// caller fails to move comes again after the next pass.
func (f *OldestFinder) Next(ctx context.Context, groups map[fs.PGID]bool, bytes uint64) (victims []fs.Victim, err error) {
	if len(f.queue) == 0 && !time.Now().Before(f.restUntil) {
		began := time.Now()
		if f.queue, err = f.pass(ctx, groups); err != nil {
			return nil, err
		}
		f.restUntil = time.Now().Add(restFactor * time.Since(began))
	}

	var damage error // one corrupt stripe does not hold up the others
	err = f.host.Scan(ctx, func(r kv.Reader) error {
		for left := roundRecords; len(f.queue) > 0 && bytes > 0 && left > 0 && len(victims) < roundVictims; {
			v, uses, err := state.Measure(r, f.queue[0].id)
			f.queue = f.queue[1:]
			left -= 1 + uses
			if _, wanted := groups[v.PG]; err == nil && wanted && v.Live > 0 {
				victims = append(victims, v)
				bytes -= min(bytes, uint64(v.Len))
			} else if fs.KindOf(err) != fs.KindNotFound {
				damage = cmp.Or(damage, err)
			}
		}
		return nil
	})
	return victims, cmp.Or(err, damage)
}

// pass returns the oldest stripes of the groups. It reads in steps, so that no view is held long.
func (f *OldestFinder) pass(ctx context.Context, groups map[fs.PGID]bool) (list []aged, err error) {
	after := fs.StripeID(0)
	for left := 0; left == 0; {
		left = roundRecords
		err = f.host.Scan(ctx, func(r kv.Reader) error {
			return state.EachLiveStripe(r, after, func(s *fs.Stripe) bool {
				after = s.ID
				left--
				if mixed, wanted := groups[s.PG]; wanted {
					born, _ := state.Born(r, s.ID) // Measure reports the error, and early
					list = append(list, aged{mixed, born, s.ID})
				}
				return left > 0
			})
		})
		if err != nil {
			return nil, err
		}
		if len(list) > 2*maxOldest {
			list = oldest(list)
		}
	}
	return slices.Clone(oldest(list)), nil
}
