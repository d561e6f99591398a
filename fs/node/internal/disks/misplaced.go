package disks

import (
	"context"
	"log/slog"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// After older metadata was put back, or a disk that was given up came back, disks have shards that belong elsewhere, and nowhere else are they: their
// places had moved since the copy was made, or were given to others who could not compute what they lack. Each node brings such shards of its disks
// to their places, for as long as it keeps what the metadata does not know.

// The rhythm in which strayed shards are looked for.
const (
	strayedFirst = 2 * time.Second
	strayedEvery = 10 * time.Minute
)

// returnStrayed brings strayed shards to their places.
func (c *Cluster) ReturnMisplaced(ctx context.Context, session fs.Meta, until time.Time, log *slog.Logger) {
	for wait := strayedFirst; time.Now().Before(until); wait = strayedEvery {
		if fs.Sleep(ctx, wait) != nil {
			return
		}
		found, err := c.returnOnce(ctx, session)
		if found > 0 {
			log.Warn("shards were brought back to their places, where they were missing", "shards", found)
		}
		if err != nil && ctx.Err() == nil {
			log.Warn("shards cannot be brought to their places; it is tried again", "err", err)
		}
	}
}

// returnOnce looks through this node's disks once.
func (c *Cluster) returnOnce(ctx context.Context, session fs.Meta) (found int, err error) {
	m, err := session.ClusterMap(ctx)
	if err != nil {
		return 0, err
	}
	groups := make(map[fs.PGID]*fs.PG, len(m.PGs))
	for i := range m.PGs {
		groups[m.PGs[i].ID] = &m.PGs[i]
	}
	for id, store := range c.All() {
		for after := (fs.ShardAddr{}); ; {
			page, err := store.List(ctx, after, 1024)
			if err != nil && fs.KindOf(err) != fs.KindUnavailable {
				return found, err
			}
			if len(page) == 0 {
				break
			}
			after = page[len(page)-1].Addr
			for i := range page {
				pg := groups[page[i].Addr.PG]
				if pg == nil || int(page[i].Addr.Index) >= len(pg.Members) || pg.Members[page[i].Addr.Index] == id {
					continue
				}
				returned, err := c.returnShard(ctx, session, store, pg, &page[i])
				if err != nil {
					return found, err
				}
				if returned {
					found++
				}
			}
		}
	}
	return found, nil
}

// returnShard puts a shard in its place, if it is needed and not there.
func (c *Cluster) returnShard(ctx context.Context, session fs.Meta, from fs.ShardStore, pg *fs.PG, s *fs.ShardInfo) (bool, error) {
	st, err := session.Stripe(ctx, s.Addr.Stripe)
	if fs.KindOf(err) == fs.KindNotFound || err == nil && (st.Live == 0 || st.PG != pg.ID) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	to, err := c.Server(pg.Members[s.Addr.Index])
	if err != nil {
		return false, nil // it is away; the next time
	}
	if err := to.Get(ctx, s.Addr, 0, nil); fs.KindOf(err) != fs.KindNotFound {
		return false, nil // it is there, or its server does not say
	}
	began := time.Now()
	data := make([]byte, s.Len)
	if err := from.Get(ctx, s.Addr, 0, data); err != nil {
		return false, nil // it is rotten: it is as if it were not here
	}
	if err := to.Put(ctx, s.Addr, s.Owner, data); err != nil {
		return false, err
	}
	return true, fs.Sleep(ctx, time.Since(began)) // others want the disks and the network too
}
