package meta

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/archive"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// What is deleted stays on the disks for a while, in many places. `wakefs history erase` removes it
// from them in this order:
//
//  1. Orphans and released holds still have their extents (AwaitDeletions).
//  2. Stripes have bytes that nothing refers to (EraseGarbage).
//  3. Dead stripes are retained for backups (EraseGarbage).
//  4. Segments have the records of deleted shards (each chunk server).
//  5. The store's tables, a Cut, the raft snapshots and the log have inline data (EraseReplica).
//  6. So have the copies of the metadata on the data disks (ReplaceCopies).
//
// The leader does the first three, and then every node the rest.

const (
	erasePoll = 50 * time.Millisecond
	// reapWait is how long the orphans may stay as many before they count as open.
	reapWait = 10 * time.Second
	// eraseVictims is how many stripes are rewritten at a time, and eraseAttempts how often.
	eraseVictims  = 32
	eraseAttempts = 3
	// catchUpWait is how long a member may take to reach the leader's index, and the session of a
	// killed process to expire.
	catchUpWait = time.Minute
)

// AwaitDeletions waits until the files and holds that are deleted now have no extents left. It
// returns how many of the files stay because they are open. Errors: KindNotLeader, KindUnavailable.
func (n *Node) AwaitDeletions(ctx context.Context) (open int, err error) {
	var orphans []fs.Ino
	var holds []fs.TxNum
	began := time.Now()
	for first, progress := true, began; err == nil; first = false {
		was := len(orphans)
		err = n.scanState(ctx, func(r kv.Reader) error {
			inodes, err := state.Orphans(r, 0, math.MaxInt)
			released, failed := state.Released(r, 0, math.MaxInt)
			orphans, holds = stillThere(orphans, inodes, first), stillThere(holds, released, first)
			return cmp.Or(err, failed)
		})
		if first && err == nil { // nothing is spared for a reader that may not exist
			err = n.reaper.ReleaseForSuspended(func(fs.Ino) (bool, error) { return false, nil })
		}

		undecided := n.reaper.AwaitsSessions() && time.Since(began) < catchUpWait
		if len(orphans) != was || undecided {
			progress = time.Now()
		}
		if err != nil || len(holds) == 0 && (len(orphans) == 0 || time.Since(progress) > reapWait) {
			break
		}
		err = fs.Sleep(ctx, erasePoll)
	}
	return len(orphans), err
}

// stillThere returns those of the sorted list now that were in the one before, or all of the first.
func stillThere[T cmp.Ordered](before, now []T, first bool) []T {
	return slices.DeleteFunc(now, func(x T) bool {
		_, found := slices.BinarySearch(before, x)
		return !found && !first
	})
}

// EraseGarbage has rewrite empty every stripe that has bytes which nothing refers to, and then
// deletes all dead stripes. It returns how many were rewritten.
func (n *Node) EraseGarbage(ctx context.Context, rewrite func(context.Context, []fs.Victim) error) (stripes int, err error) {
	c, err := readApplied(n, state.GetCounters)
	for after := fs.StripeID(0); after < c.NextStripe && err == nil; {
		var victims []fs.Victim
		victims, after, err = n.findGarbage(ctx, after, c.NextStripe)
		stripes += len(victims)
		for attempt := 0; len(victims) > 0 && err == nil; attempt++ {
			if attempt == eraseAttempts {
				return stripes, fs.Errorf("erase", fs.KindConflict, "", "stripe %d stays in use; try again", victims[0].ID)
			}
			err = rewrite(ctx, victims)
			if err == nil {
				victims, err = n.measureAgain(ctx, victims)
			}
		}
		if err == nil { // at once, since the copies need the space
			err = n.collector.DeleteAll(ctx)
		}
	}
	return stripes, err
}

// findGarbage returns the next stripes in (after, end) that have garbage, and where to go on.
func (n *Node) findGarbage(ctx context.Context, after, end fs.StripeID) (list []fs.Victim, next fs.StripeID, err error) {
	next = end
	err = n.scanState(ctx, func(r kv.Reader) (failed error) {
		err := state.EachLiveStripe(r, after, func(s *fs.Stripe) bool {
			if s.ID >= end || s.Live == int64(s.Len) && !s.MayOverlap() {
				return s.ID < end
			}
			var v fs.Victim
			v, _, failed = state.Measure(r, s.ID)
			if failed == nil && v.UsedBytes() < int64(v.Len) {
				list = append(list, v)
			}
			if len(list) == eraseVictims {
				next = s.ID
			}
			return failed == nil && next == end
		})
		return cmp.Or(err, failed)
	})
	return list, next, err
}

// measureAgain returns those of some stripes that are still in use.
func (n *Node) measureAgain(ctx context.Context, victims []fs.Victim) (left []fs.Victim, err error) {
	err = n.scanState(ctx, func(r kv.Reader) error {
		for i := range victims {
			v, _, err := state.Measure(r, victims[i].ID)
			if err != nil && fs.KindOf(err) != fs.KindNotFound {
				return err
			}
			if v.Live > 0 {
				left = append(left, v)
			}
		}
		return nil
	})
	return left, err
}

// EraseReplica waits until this member has applied the entry with an index, and then removes from
// its directory all that the state no longer has. advance must commit a Tx that changes something.
// Errors: KindUnavailable, KindNoSpace.
func (n *Node) EraseReplica(ctx context.Context, index uint64, advance func() error) error {
	if n.dir == nil {
		return nil
	}
	if err := n.awaitApplied(ctx, index); err != nil {
		return err
	}
	if err := n.eraseStore(ctx); err != nil {
		return err
	}
	if err := n.endCut(ctx, errors.New("`wakefs history erase` has interrupted it; try again")); err != nil {
		return err
	}
	return n.raft.EraseLog(ctx, advance)
}

func (n *Node) eraseStore(ctx context.Context) error {
	n.restoring.Lock()
	defer n.restoring.Unlock()
	store, ok := n.store.(*statestore.Pebble)
	if !ok {
		return fs.Errorf("erase", fs.KindUnavailable, n.opts.Name, "its metadata is closed")
	}
	if err := errors.Join(store.AwaitSnapshots(ctx), store.Flush()); err != nil {
		return err
	}
	n.storeMu.Lock()
	size, err := store.TouchTables()
	n.storeMu.Unlock()
	space, failed := n.dir.FS.Space()
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	if space.Free < 2*size { // the raft snapshots keep the old tables meanwhile
		return fs.Errorf("erase", fs.KindNoSpace, n.opts.Name,
			"rewriting the metadata needs %s on its disk; free some space there", humanize.IBytes(2*size))
	}
	if err := store.Compact(ctx); err != nil {
		return err
	}
	return store.AwaitDeletions(ctx)
}

// EraseFormerReplica is for a node that is not a member. It removes the copies of the metadata from
// the data disks, and returns KindUnsupported if the node's directory has an outdated replica.
func (n *Node) EraseFormerReplica(disks []disk.FS) (err error) {
	for _, d := range disks {
		err = errors.Join(err, archive.RemoveCopies(d))
	}
	if err == nil && n.applied.Load() > 0 {
		err = fs.Errorf("erase", fs.KindUnsupported, n.opts.Name, "it has the metadata of the time when it held a copy; "+
			"stop it, delete the folder meta in its data directory, and let it join again")
	}
	return err
}

// ReplaceCopies removes all copies of the metadata from the data disks, one disk at a time, and
// saves a new one on each of the first count.
func (n *Node) ReplaceCopies(ctx context.Context, disks []disk.FS, count int) error {
	return n.withCheckpoint(func(c *archive.Checkpoint) error {
		for i, d := range disks {
			err := archive.RemoveCopies(d)
			if err == nil && i < count {
				err = c.Save(ctx, d, 0)
			}
			if err != nil && fs.KindOf(err) != fs.KindNoSpace { // a full disk has no copy anyway
				return err
			}
		}
		return nil
	})
}
