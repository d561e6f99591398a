package scrub

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// clockJump is the jump of the wall clock that suggests that the machine has resumed from an image.
const clockJump = 30 * time.Second

// RunShards looks for absent shards until ctx is canceled: once a day, and after a restart, a new
// session or a jump of the clock, any of which may mean that the machine is back at an older image.
func (sc *Scrubber) RunShards(ctx context.Context) {
	var session fs.SessionID
	var at time.Time
	for polled := sc.clock(); ; {
		if time.Duration(sc.clock()-polled) > shardPoll+clockJump {
			at = time.Time{}
		}
		if now := sc.session.Session(); now != session || time.Since(at) >= interval {
			absent, err := sc.markAbsentShards(ctx)
			if absent > 0 {
				sc.log.Warn("shards are missing from this node's disks and are being rebuilt; "+
					"was the machine or a disk restored from an older image?", "stripes", absent)
			}
			if err == nil {
				session, at = now, time.Now()
			} else if ctx.Err() == nil {
				sc.log.Info("the scrub for missing shards failed; retrying", "err", err)
			}
		}
		polled = sc.clock()
		if fs.Sleep(ctx, shardPoll) != nil {
			return
		}
	}
}

// markAbsentShards marks the shards as missing that this node's disks should hold but lack, so that
// the janitor rebuilds them. It returns the number of affected stripes, and reads no shard data.
func (sc *Scrubber) markAbsentShards(ctx context.Context) (marked int, err error) {
	disks := sc.disks()
	for after := fs.StripeID(0); ; {
		began := time.Now()
		stripes, err := sc.session.Stripes(ctx, fs.AllStripes, after, 1024)
		if err != nil || len(stripes) == 0 {
			return marked, err
		}
		cluster, err := sc.session.ClusterMap(ctx)
		if err != nil {
			return marked, err
		}
		members := make(map[fs.PGID][]fs.ServerID, len(cluster.PGs))
		for _, pg := range cluster.PGs {
			members[pg.ID] = pg.Members
		}
		var marks []fs.Op
		for _, s := range stripes {
			after = s.ID
			if absent := absentShards(ctx, s, members[s.PG], disks); s.Live > 0 && absent&^s.Missing != 0 {
				marks = append(marks, &fs.Missing{Stripe: s.ID, From: s.Missing, Set: s.Missing | absent})
			}
		}
		if len(marks) > 0 {
			if _, err := sc.session.Propose(ctx, &fs.Tx{Time: sc.clock(), Ops: marks}, fs.Committed); err != nil {
				return marked, err
			}
			marked += len(marks)
		}
		// leave room for users
		if err := fs.Sleep(ctx, min(time.Since(began), time.Second)); err != nil {
			return marked, err
		}
	}
}

// absentShards returns a bit mask of the stripe's shards that the given disks should hold but lack.
// A disk that does not respond is assumed to lack none.
func absentShards(ctx context.Context, s fs.Stripe, members []fs.ServerID,
	disks map[fs.ServerID]fs.ShardStore,
) (absent uint32) {
	for i, id := range members {
		addr := fs.ShardAddr{PG: s.PG, Stripe: s.ID, Index: uint8(i)}
		if d := disks[id]; d != nil && fs.KindOf(d.Get(ctx, addr, 0, nil)) == fs.KindNotFound {
			absent |= 1 << i
		}
	}
	return absent
}
