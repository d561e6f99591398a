package history

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Retention is the age at which automatic history expires.
type Retention struct {
	Records   time.Duration // the trash and the undo records
	Snapshots time.Duration // automatic ones
}

var defaultRetention = Retention{Records: 7 * day, Snapshots: 14 * day}

// The range of a retention. Ages count in whole hours, and HoursNote has a number for each.
const (
	minRetention = time.Hour
	maxRetention = 366 * day
)

// retentionNote holds the two durations as varints, once they have been set.
const retentionNote = "retention of history"

// frozenForEarlierReleases is a value of FrozenNote that freezes nothing. Releases up to 0.10.0
// stored it while a retention exceeded its default.
const frozenForEarlierReleases = "for releases without a setting for the retention"

// GetRetention returns the retention of the file system.
func GetRetention(r kv.Reader) (Retention, error) {
	note, err := state.Note(r, retentionNote)
	if err != nil || len(note) == 0 {
		return defaultRetention, err
	}

	d := fs.Decoder{B: note}
	keep := Retention{Records: time.Duration(d.Int()), Snapshots: time.Duration(d.Int())}
	return keep, d.Err
}

// isFrozen reports whether FrozenNote applies to this release.
func isFrozen(note []byte) bool { return len(note) > 0 && string(note) != frozenForEarlierReleases }

func (keep Retention) check() error {
	for _, age := range []time.Duration{keep.Records, keep.Snapshots} {
		if age < minRetention || age > maxRetention {
			return fs.Errorf("history", fs.KindInvalid, "", "it can be kept for 1h to 366d, not for %v", age)
		}
	}
	return nil
}

// SetRetention stores the retention, which applies within expireEvery. Errors: KindInvalid, and
// KindConflict if another call came in between.
func (k *Keeper) SetRetention(ctx context.Context, keep Retention) error {
	if err := keep.check(); err != nil {
		return err
	}

	setting := &fs.PutNote{Name: retentionNote}
	err := k.host.Read(func(r kv.Reader) (err error) {
		setting.Old, err = state.Note(r, retentionNote)
		return err
	})
	if err != nil {
		return err
	}

	setting.Value = fs.AppendInt(fs.AppendInt(nil, int64(keep.Records)), int64(keep.Snapshots))
	_, err = k.commit(ctx, false, setting)
	return err
}

// Expiry counts the holds that are too old for a retention.
type Expiry struct{ Records, Snapshots int }

// Expiring returns what a retention would delete now, beyond what the present one does.
// KindInvalid if it is out of range.
func (k *Keeper) Expiring(r kv.Reader, keep Retention) (e Expiry, err error) {
	present, err := GetRetention(r)
	note, noteErr := state.Note(r, HoursNote)
	list, listErr := state.AutomaticSnapshots(r)
	if err := errors.Join(keep.check(), err, noteErr, listErr); err != nil {
		return e, err
	}

	a := ages{now: k.cfg.Clock(), hours: decodeHours(note)}
	expired := func(keep Retention) int { return len(expiredSnapshots(list, a, k.cfg.Every, keep.Snapshots)) }
	e.Snapshots = max(expired(keep)-expired(present), 0)

	err = state.EachHold(r, 0, math.MaxUint64, false, func(h *state.Hold) bool {
		if h.IsSnapshot() {
			return true
		}
		age := a.of(h)
		if age >= keep.Records && age < present.Records {
			e.Records++
		}
		return age >= keep.Records
	})
	return e, err
}
