package history

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

const (
	day = 24 * time.Hour
	// Automatic snapshots stay for keepIntervals intervals, but at most keepAll. The first of each
	// hour stays longer, and the first of each day for the whole retention.
	keepIntervals = 24
	keepAll       = 6 * time.Hour
	keepHourly    = 2 * day
	// expireEvery is how often expired holds are looked for.
	expireEvery = time.Minute
)

// takeSnapshot takes an automatic snapshot if the interval has passed and anything has changed.
func (k *Keeper) takeSnapshot(ctx context.Context) error {
	due := false
	err := k.host.Read(func(r kv.Reader) error {
		c, err := state.GetCounters(r)
		h := &c.History
		if err != nil || h.Mode != fs.HistoryOn || h.Changed < h.Automatic {
			return err
		}
		if h.Automatic == 0 {
			due = time.Since(k.term.began) >= k.cfg.Every
			return nil
		}
		last, err := state.GetHold(r, h.Automatic)
		// The clock may have been set back.
		due = time.Duration(k.cfg.Clock()-last.Time).Abs() >= k.cfg.Every
		return err
	})
	if err != nil || !due {
		return err
	}
	k.term.expiredAt = time.Time{}
	_, err = k.commit(ctx, false, &fs.Snapshot{})
	return err
}

// expiredSnapshots returns those of the automatic snapshots, given oldest first, that are no longer
// to be kept. A snapshot's age counts from the next one, because until then it was the way back
// from every change. The newest one therefore always stays.
func expiredSnapshots(list []state.Hold, ages ages, every, keep time.Duration) (expired []fs.TxNum) {
	for i := range max(len(list)-1, 0) {
		firstOf := func(period time.Duration) bool {
			return i == 0 || list[i-1].Time/int64(period) != list[i].Time/int64(period)
		}
		switch age := ages.of(&list[i+1]); {
		case age < min(keep, keepAll, keepIntervals*every):
		case age < min(keep, keepHourly) && firstOf(time.Hour):
		case age < keep && firstOf(day):
		default:
			expired = append(expired, list[i].Num)
		}
	}
	return expired
}

// expire releases the holds that are too old or, while history is off, all that have no name.
func (k *Keeper) expire(ctx context.Context, until time.Time) error {
	h, err := k.counters()
	off := h.Mode == fs.HistoryOff
	due := time.Since(k.term.expiredAt) >= expireEvery
	if off {
		due = h.Automatic != 0 || h.Records != 0
	}
	if err != nil || !due {
		return err
	}
	var keep Retention
	err = k.host.Read(func(r kv.Reader) (err error) {
		keep, err = GetRetention(r)
		return err
	})
	if err != nil {
		return err
	}
	ages, err := k.countHours(ctx, h.TxNum, keep)
	if err != nil {
		return err
	}
	var expired []fs.TxNum
	err = k.host.Read(func(r kv.Reader) error {
		list, err := state.AutomaticSnapshots(r)
		if err != nil {
			return err
		}
		expired = expiredSnapshots(list, ages, k.cfg.Every, keep.Snapshots)
		if off {
			expired = nil
			for _, s := range list {
				expired = append(expired, s.Num)
			}
		}
		expired, err = exceptCounted(r, expired)
		return err
	})
	for holds := range slices.Chunk(expired, batchHolds) {
		if err == nil {
			err = k.release(ctx, holds, true)
		}
	}
	for err == nil {
		expired, err = k.oldestHolds(batchHolds, func(h *state.Hold) (take, more bool) {
			if h.IsSnapshot() {
				return false, true
			}
			take = off || ages.of(h) >= keep.Records
			return take, take
		})
		if err != nil || len(expired) == 0 {
			break
		}
		if err = k.release(ctx, expired, true); err == nil && !time.Now().Before(until) {
			k.Kick()
			return nil
		}
	}
	if err == nil {
		k.term.expiredAt = time.Now()
	}
	return err
}

// exceptCounted removes the snapshots in which a quota's usage is being counted from a list.
func exceptCounted(r kv.Reader, snapshots []fs.TxNum) ([]fs.TxNum, error) {
	quotas, err := state.Quotas(r)
	return slices.DeleteFunc(snapshots, func(s fs.TxNum) bool {
		return slices.ContainsFunc(quotas, func(q state.Quota) bool { return q.Counting == s })
	}), err
}

// oldestHolds returns up to limit holds that pick takes, few enough for one Tx. It offers every
// automatic snapshot and undo record, oldest first, for as long as pick wants more.
func (k *Keeper) oldestHolds(limit int, pick func(*state.Hold) (take, more bool)) (list []fs.TxNum, err error) {
	files, done := 0, false
	offer := func(h *state.Hold) bool {
		take, more := pick(h)
		if take {
			list, files = append(list, h.Num), files+weight(h)
		}
		done = !more || len(list) == limit || files >= batchImages
		return !done
	}
	err = k.host.Read(func(r kv.Reader) error {
		snapshots, err := state.AutomaticSnapshots(r)
		for i := 0; i < len(snapshots) && snapshots[i].Num < k.term.oldest && !done; i++ {
			offer(&snapshots[i])
		}
		if err != nil || done {
			return err
		}
		first := true
		return state.EachHold(r, k.term.oldest, math.MaxUint64, false, func(h *state.Hold) bool {
			if first {
				k.term.oldest, first = h.Num, h.IsSnapshot()
			}
			return h.Kind == state.NamedSnapshot || offer(h)
		})
	})
	return list, err
}
