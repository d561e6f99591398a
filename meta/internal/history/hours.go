package history

import (
	"context"
	"sort"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// A hold has the date of its writer's clock. That or the leader's may be wrong by any amount, and
// the machines may have been off for weeks. None of this may cost history. So after each hour of
// its monotonic clock the leader notes the number of the last Tx, and no hold counts as older than
// the whole hours that have been noted since it was made.

// HoursNote is the name of the note with these numbers, as varints, oldest first.
const HoursNote = "hours of history"

// maxHours returns how many of them the retention needs, or the default if that needs more.
func (keep Retention) maxHours() int {
	longest := max(keep.Records, keep.Snapshots, defaultRetention.Snapshots)
	return int((longest+time.Hour-1)/time.Hour) + 1
}

func decodeHours(note []byte) (hours []fs.TxNum) {
	for d := (fs.Decoder{B: note}); len(d.B) > 0 && d.Err == nil; {
		hours = append(hours, fs.TxNum(d.Uint()))
	}
	return hours
}

// ages tells how old holds are.
type ages struct {
	now   int64 // ns since the Unix epoch
	hours []fs.TxNum
}

func (a ages) of(h *state.Hold) time.Duration {
	before := sort.Search(len(a.hours), func(i int) bool { return a.hours[i] >= h.Num })
	counted := time.Duration(len(a.hours)-before-1) * time.Hour
	counted = max(counted, time.Hour-1) // snapshots at short intervals expire sooner than that
	dated := time.Duration(a.now - h.Time)
	if dated < -day { // it would never expire
		return counted
	}
	return min(dated, counted)
}

// countHours returns the present ages. If an hour has passed, it notes that first.
func (k *Keeper) countHours(ctx context.Context, last fs.TxNum, keep Retention) (ages, error) {
	a, op := ages{now: k.cfg.Clock()}, &fs.PutNote{Name: HoursNote}
	err := k.host.Read(func(r kv.Reader) (err error) {
		op.Old, err = state.Note(r, HoursNote)
		return err
	})
	a.hours = decodeHours(op.Old)
	maxHours := keep.maxHours()
	idle := len(a.hours) == maxHours && a.hours[0] == last // the note would stay the same
	if err != nil || idle || time.Since(k.term.hourBegan) < time.Hour {
		return a, err
	}
	a.hours = append(a.hours[max(len(a.hours)-maxHours+1, 0):], last)
	for _, num := range a.hours {
		op.Value = fs.AppendUint(op.Value, num)
	}
	k.term.hourBegan = time.Now()
	_, err = k.commit(ctx, false, op)
	return a, err
}
