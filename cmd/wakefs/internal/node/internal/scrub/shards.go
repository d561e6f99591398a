package scrub

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/fs"
)

// clockJump is the jump of the wall clock that suggests that the machine has resumed from an image.
const clockJump = 30 * time.Second

// RunShards looks for absent shards until ctx is canceled. It checks a disk whenever that has been
// opened. It checks all once a day, and after a new session or a jump of the clock, either of which
// may mean that the machine is back at an older image.
func (sc *Scrubber) RunShards(ctx context.Context) {
	var session fs.SessionID
	var at time.Time
	for polled := sc.clock(); ; {
		if time.Duration(sc.clock()-polled) > shardPoll+clockJump {
			at = time.Time{}
		}
		now := sc.session.Session()
		all := now != session || time.Since(at) >= interval
		err := sc.checkDisks(ctx, all)
		if err == nil && all {
			session = now
			at = time.Now()
		}
		if err == nil {
			err = sc.markCorruptShards(ctx)
		}
		if err != nil && ctx.Err() == nil {
			sc.log.Info("the scrub for missing shards failed; retrying", "err", err)
		}
		polled = sc.clock()
		select {
		case <-time.After(shardPoll):
		case <-sc.wake:
		case <-ctx.Done():
			return
		}
	}
}

// checkDisks marks the shards as missing that the unchecked disks, or all, should hold but lack.
// The janitor then rebuilds them.
func (sc *Scrubber) checkDisks(ctx context.Context, all bool) error {
	due := sc.disks()
	maps.DeleteFunc(due, func(id fs.ServerID, d disks.Opening) bool {
		return !d.Works() || !all && sc.isChecked(id, d)
	})
	marked, err := sc.markAbsentShards(ctx, due)
	if marked > 0 {
		sc.log.Warn("shards are missing from this node's disks and are being rebuilt; "+
			"was the machine or a disk restored from an older image?", "stripes", marked)
	}
	if err != nil {
		return err
	}
	for id, d := range due {
		sc.checked.Store(id, d)
	}
	return nil
}

// stripePage is how many stripes are read at a time.
const stripePage = 1024

// markAbsentShards goes through all stripes, and returns the number of those that it has marked. A
// disk that fails meanwhile is deleted from due.
func (sc *Scrubber) markAbsentShards(ctx context.Context, due map[fs.ServerID]disks.Opening) (marked int, err error) {
	for after := fs.StripeID(0); len(due) > 0; {
		began := time.Now()
		stripes, err := sc.session.Stripes(ctx, fs.AllStripes, after, stripePage)
		if err != nil || len(stripes) == 0 {
			return marked, err
		}
		n, err := sc.markStripes(ctx, stripes, func(id fs.ServerID, addr fs.ShardAddr) bool {
			d, isDue := due[id]
			if !isDue {
				return false
			}
			err := d.Server.Get(ctx, addr, 0, nil)
			if err != nil && !Gone(err) {
				delete(due, id)
			}
			return Gone(err)
		})
		if fs.KindOf(err) == fs.KindConflict {
			continue
		}
		if err != nil {
			return marked, err
		}
		marked += n
		after = stripes[len(stripes)-1].ID
		// leave room for users
		if err := fs.Sleep(ctx, min(time.Since(began), time.Second)); err != nil {
			return marked, err
		}
	}
	return marked, nil
}

// Gone reports whether a chunk server's error says that it works, but has no intact shard.
func Gone(err error) bool {
	kind := fs.KindOf(err)
	return kind == fs.KindNotFound || kind == fs.KindCorrupt
}

// lacksFunc reports whether a disk lacks a shard.
type lacksFunc = func(fs.ServerID, fs.ShardAddr) bool

// markStripes marks the shards as missing that their disks lack, and returns the number of stripes
// that it has changed. It returns KindConflict if one of those or its group has just changed.
func (sc *Scrubber) markStripes(ctx context.Context, stripes []fs.Stripe, lacks lacksFunc) (int, error) {
	groups, err := Groups(ctx, sc.session)
	if err != nil {
		return 0, err
	}
	var marks []fs.Op
	var affected []fs.PGID
	for _, s := range stripes {
		missing := s.Missing
		for i, id := range groups[s.PG].Members {
			if s.Live > 0 && lacks(id, fs.ShardAddr{PG: s.PG, Stripe: s.ID, Index: uint8(i)}) {
				missing |= 1 << i
			}
		}
		if missing != s.Missing {
			marks = append(marks, &fs.Missing{Stripe: s.ID, From: s.Missing, Set: missing})
			affected = append(affected, s.PG)
		}
	}
	if len(marks) == 0 {
		return 0, nil
	}
	fresh, err := Groups(ctx, sc.session)
	if err != nil {
		return 0, err
	}
	for _, id := range affected {
		if !slices.Equal(groups[id].Members, fresh[id].Members) {
			return 0, fs.Errorf("scrub", fs.KindConflict, "", "placement group %d has moved", id)
		}
	}
	_, err = sc.session.Propose(ctx, &fs.Tx{Time: sc.clock(), Ops: marks}, fs.Committed)
	return len(marks), err
}

// MarkStripe marks the shards of one stripe as missing that their disks lack, so that the status
// counts them and the janitor rebuilds them.
func (sc *Scrubber) MarkStripe(ctx context.Context, id fs.StripeID, lacks lacksFunc) error {
	for {
		s, err := sc.session.Stripe(ctx, id)
		if fs.KindOf(err) == fs.KindNotFound {
			return nil
		}
		if err != nil {
			return err
		}
		if _, err := sc.markStripes(ctx, []fs.Stripe{s}, lacks); fs.KindOf(err) != fs.KindConflict {
			return err
		}
	}
}

// Groups returns the present placement groups.
func Groups(ctx context.Context, session fs.Meta) (map[fs.PGID]fs.PG, error) {
	cluster, err := session.ClusterMap(ctx)
	groups := make(map[fs.PGID]fs.PG, len(cluster.PGs))
	for _, pg := range cluster.PGs {
		groups[pg.ID] = pg
	}
	return groups, err
}
