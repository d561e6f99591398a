// Package history is the leader's upkeep of snapshots and undo records. The state machine keeps
// whatever a hold sees; this package decides which holds there are.
//
// The Keeper takes the automatic snapshots, releases those and the undo records when they expire
// (retention.go, setting.go, hours.go) or when space is short (space.go, versions.go, evict.go),
// notes what is lost (gaps.go), and trims what released holds have kept. It never releases a named
// snapshot. All that it needs is in the replicated state, so a new leader continues where the
// previous one stopped. Forget removes files from all holds.
package history

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Host is what this package needs from the metadata node.
type Host interface {
	// Leads reports whether the node is the serving leader.
	Leads() bool
	// Read calls f with the applied state, and blocks writers meanwhile. It fails if the node does
	// not lead.
	Read(f func(kv.Reader) error) error
	// Commit proposes a Tx and waits until it is applied.
	Commit(ctx context.Context, tx *fs.Tx) (fs.Result, error)
	// Space returns the current space on the disks.
	Space() (Space, error)
	// Pinned returns how many bytes of stripes would be garbage without automatic history.
	Pinned() (uint64, error)
}

// Config configures a Keeper. All fields are required.
type Config struct {
	Every  time.Duration // between automatic snapshots
	Clock  func() int64  // ns since the Unix epoch
	Logger *slog.Logger
}

const (
	checkEvery = time.Second
	// One Tx releases or trims up to batchHolds holds, and trims about batchImages before-images.
	batchHolds  = 64
	batchImages = 256
	// pacedImages replaces batchImages in a long trim while space is not short. Programs' Txs wait
	// while a batch is validated.
	pacedImages = 64
	// Unless space is short, a Tx of the Keeper is followed by a pause of this many times its
	// duration, which leaves the log and the processor to programs.
	pauseFactor = 3
)

// Keeper manages the holds while its node leads. Its methods may be called concurrently.
type Keeper struct {
	host Host
	cfg  Config
	work chan struct{} // signalled by Kick

	elected     atomic.Bool  // Lead was called since the last pass
	reclaimable atomic.Bool  // as of the last pass, some stripes would die with automatic history
	frozen      atomic.Bool  // as of the last pass, FrozenNote is set
	freedAt     atomic.Int64 // when stripes last did, by uptime; 0 if never
	started     time.Time

	term term // owned by Run
}

// term is what the Keeper remembers while its node leads.
type term struct {
	began     time.Time
	oldest    fs.TxNum    // no undo record is older, so scans skip the tombstones before it
	trimmed   fs.TxNum    // likewise, for the released holds in the current round of trimming
	expiredAt time.Time   // when expired holds were last looked for
	shortAt   time.Time   // since when the data disks have been short of space; zero if they are not
	stuckAt   time.Time   // since when there has also been nothing to reclaim
	orphans   bool        // some deleted files had not been reaped when the counters were last read
	hourBegan time.Time   // see countHours
	searches  [2]position // see chooseVictims

	dataVersions, metadataVersions versionIndex
}

// NewKeeper returns a Keeper. It does nothing until Run is called.
func NewKeeper(host Host, cfg Config) *Keeper {
	return &Keeper{host: host, cfg: cfg, work: make(chan struct{}, 1), started: time.Now()}
}

// Lead tells the Keeper that a term begins. It must be called before Host.Leads is true.
func (k *Keeper) Lead() { k.elected.Store(true) }

// Kick tells the Keeper that its node serves, that the mode was set, or that a hold was released.
func (k *Keeper) Kick() {
	select {
	case k.work <- struct{}{}:
	default:
	}
}

// Run works until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	var tick <-chan time.Time
	for {
		select {
		case <-k.work:
		case <-tick:
		case <-ctx.Done():
			return
		}
		tick = nil
		if !k.host.Leads() {
			continue
		}
		if k.elected.Swap(false) {
			k.term = term{began: time.Now(), hourBegan: time.Now()}
		}
		err := k.pass(ctx)
		if err == errNoHistory {
			continue
		}
		if err != nil && ctx.Err() == nil {
			k.cfg.Logger.Debug("the upkeep of history failed, and will be retried", "err", err)
		}
		tick = time.After(fs.UntilTick(checkEvery))
	}
}

// FrozenNote is the name of a note. While it is set, the Keeper neither takes nor releases a hold.
// frozenForEarlierReleases is the exception.
const FrozenNote = "history frozen"

var errNoHistory = errors.New("history has not been started")

// pass does what is due. It returns after about checkEvery, with a Kick if there is more.
func (k *Keeper) pass(ctx context.Context) error {
	h, err := k.counters()
	if err != nil {
		return err
	}
	if h.Mode == fs.HistoryNever {
		return errNoHistory
	}
	until := time.Now().Add(checkEvery)
	err = k.host.Read(func(r kv.Reader) error {
		note, err := state.Note(r, FrozenNote)
		k.frozen.Store(isFrozen(note))
		return err
	})
	if err != nil {
		return err
	}
	if k.frozen.Load() {
		return k.trim(ctx, until, true)
	}
	// A step that fails, as a snapshot does on a full disk, must not keep the others from running.
	return errors.Join(k.giveWay(ctx, until), k.notePause(ctx), k.takeSnapshot(ctx), k.expire(ctx, until),
		k.trim(ctx, until, true))
}

func (k *Keeper) counters() (h state.History, err error) {
	err = k.host.Read(func(r kv.Reader) error {
		c, err := state.GetCounters(r)
		h, k.term.orphans = c.History, c.Orphans > 0
		return err
	})
	if err == nil {
		k.reclaimable.Store(h.Reclaimable > Crumbs)
	}
	return h, err
}

// commit commits operations. With paced, it then pauses.
func (k *Keeper) commit(ctx context.Context, paced bool, ops ...fs.Op) (fs.Result, error) {
	began := time.Now()
	res, err := k.host.Commit(ctx, &fs.Tx{Ops: ops})
	if err == nil && paced {
		err = fs.Sleep(ctx, min(pauseFactor*time.Since(began), checkEvery))
	}
	return res, err
}

// release releases holds, and trims the small ones in the same Tx.
func (k *Keeper) release(ctx context.Context, holds []fs.TxNum, paced bool) error {
	ops, err := k.noteLoss(holds)
	if err != nil {
		return err
	}
	for _, h := range holds {
		ops = append(ops, &fs.Release{Hold: h})
	}
	for _, h := range holds { // after all releases, so that no image is handed from one to the next
		ops = append(ops, &fs.Trim{Hold: h, Max: max(batchImages/len(holds), 4)})
	}
	_, err = k.commit(ctx, paced, ops...)
	return err
}

// trim trims released holds until none is left or the time is up. It makes at least one Tx.
func (k *Keeper) trim(ctx context.Context, until time.Time, paced bool) error {
	images := batchImages
	if paced {
		images = pacedImages
	}
	for {
		var holds []fs.TxNum
		err := k.host.Read(func(r kv.Reader) (err error) {
			holds, err = state.Released(r, k.term.trimmed, batchHolds)
			if len(holds) == 0 && err == nil && k.term.trimmed != 0 {
				holds, err = state.Released(r, 0, batchHolds)
			}
			return err
		})
		k.term.trimmed = 0
		if err != nil || len(holds) == 0 {
			return err
		}
		k.term.trimmed = holds[0] - 1
		ops := make([]fs.Op, len(holds))
		for i, h := range holds {
			ops[i] = &fs.Trim{Hold: h, Max: max(images/len(holds), 4)}
		}
		if _, err := k.commit(ctx, paced, ops...); err != nil {
			return err
		}
		if !time.Now().Before(until) {
			k.Kick()
			return nil
		}
	}
}
