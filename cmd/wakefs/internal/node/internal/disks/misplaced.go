package disks

import (
	"context"
	"log/slog"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// After older metadata is restored, or a disk that was declared lost returns, a disk may hold the
// only copy of a shard that belongs on another. Either the placement group moved after the backup,
// or the new member could not reconstruct the shard. Each node copies such misplaced shards to the
// right disk, for as long as it keeps shards unknown to the metadata.

// The schedule of the search for misplaced shards.
const (
	misplacedDelay    = 2 * time.Second
	misplacedInterval = 10 * time.Minute
)

// ReturnMisplaced periodically copies misplaced shards to the right disks, until the given time or
// until ctx is canceled.
func (c *Cluster) ReturnMisplaced(ctx context.Context, session fs.Meta, until time.Time, log *slog.Logger) {
	for wait := misplacedDelay; time.Now().Before(until); wait = misplacedInterval {
		if fs.Sleep(ctx, wait) != nil {
			return
		}
		found, err := c.returnOnce(ctx, session)
		if found > 0 {
			log.Warn("copied misplaced shards to the disks that were missing them", "shards", found)
		}
		if err != nil && ctx.Err() == nil {
			log.Warn("cannot copy misplaced shards; will retry", "err", err)
		}
	}
}

// returnOnce scans the node's disks once and returns the number of shards copied.
func (c *Cluster) returnOnce(ctx context.Context, session fs.Meta) (found int, err error) {
	for id, store := range c.All() {
		n, err := c.returnFrom(ctx, session, id, store)
		found += n
		if err != nil {
			return found, err
		}
	}
	return found, nil
}

// returnFrom is returnOnce for one disk.
func (c *Cluster) returnFrom(ctx context.Context, session fs.Meta, id fs.ServerID, store fs.ShardStore) (found int, err error) {
	var failed error
	err = eachShard(ctx, session, store, func(pg *fs.PG, s *fs.ShardInfo) error {
		if pg.Members[s.Addr.Index] == id {
			return nil
		}
		var returned bool
		returned, failed = c.returnShard(ctx, session, store, pg, s)
		if returned {
			found++
		}
		return failed
	})
	if failed == nil && fs.KindOf(err) == fs.KindUnavailable {
		return found, nil // the disk is missing: try on the next pass
	}
	return found, err
}

// eachShard calls visit for the shards of a disk that have a place in a group, until it fails.
func eachShard(ctx context.Context, session fs.Meta, store fs.ShardStore, visit func(*fs.PG, *fs.ShardInfo) error) error {
	m, err := session.ClusterMap(ctx)
	if err != nil {
		return err
	}
	groups := make(map[fs.PGID]*fs.PG, len(m.PGs))
	for i := range m.PGs {
		groups[m.PGs[i].ID] = &m.PGs[i]
	}
	for after := (fs.ShardAddr{}); ; {
		page, err := store.List(ctx, after, 1024)
		if err != nil || len(page) == 0 {
			return err
		}
		after = page[len(page)-1].Addr
		for i := range page {
			pg := groups[page[i].Addr.PG]
			if pg == nil || int(page[i].Addr.Index) >= len(pg.Members) {
				continue
			}
			if err := visit(pg, &page[i]); err != nil {
				return err
			}
		}
	}
}

// returnShard copies a shard to the right disk if it is live and absent there.
func (c *Cluster) returnShard(ctx context.Context, session fs.Meta, from fs.ShardStore, pg *fs.PG,
	s *fs.ShardInfo,
) (bool, error) {
	st, err := session.Stripe(ctx, s.Addr.Stripe)
	if fs.KindOf(err) == fs.KindNotFound || err == nil && (st.Live == 0 || st.PG != pg.ID) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	to, err := c.Server(pg.Members[s.Addr.Index])
	if err != nil {
		return false, nil // unreachable: try on the next pass
	}
	if err := to.Get(ctx, s.Addr, 0, nil); fs.KindOf(err) != fs.KindNotFound {
		return false, nil // present, or unknown
	}
	began := time.Now()
	data := make([]byte, s.Len)
	if err := from.Get(ctx, s.Addr, 0, data); err != nil {
		return false, nil // corrupt: treat it as absent
	}
	if err := to.Put(ctx, s.Addr, s.Owner, data); err != nil {
		return false, err
	}
	// use at most half of the time, to leave room for users
	return true, fs.Sleep(ctx, time.Since(began))
}
