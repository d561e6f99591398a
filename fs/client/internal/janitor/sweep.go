package janitor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// clockWatch detects steps of the wall clock. A machine without a hardware clock starts in 1970,
// and once its clock is set, the shards of uncommitted writes would seem old enough to be swept.
type clockWatch struct {
	clock func() int64
	wall  int64
	at    time.Time
}

func newClockWatch(clock func() int64) *clockWatch { return &clockWatch{clock, clock(), time.Now()} }

// advanced returns how far the wall clock was set forward since the last call.
func (w *clockWatch) advanced() time.Duration {
	last := *w
	w.wall, w.at = w.clock(), time.Now()
	return max(0, time.Duration(w.wall-last.wall)-w.at.Sub(last.at))
}

// Sweep deletes this node's shards that are older than age and that the metadata does not refer to.
// Such shards remain when a writer crashes or gives up before its Tx.
func (j *Janitor) Sweep(ctx context.Context, age time.Duration) error {
	if !j.maySweep() {
		return nil
	}
	old := j.clock() - int64(age)
	for id, store := range j.servers() {
		var after fs.ShardAddr
		for {
			page, err := store.List(ctx, after, 1024)
			if err != nil {
				if fs.KindOf(err) == fs.KindUnavailable {
					break // the next sweep covers this server
				}
				return err
			}
			if len(page) == 0 {
				break
			}
			after = page[len(page)-1].Addr
			var addrs []fs.ShardAddr
			for _, shard := range page {
				if shard.Written <= old {
					addrs = append(addrs, shard.Addr)
				}
			}
			if err := j.deleteStrays(ctx, id, store, addrs); err != nil {
				return err
			}
		}
	}
	return nil
}

// beforeSweep returns the context for committing a stripe that was stored from the given time on,
// in ns. It ends long before another node may sweep the shards, so that a node which was cut off or
// suspended leaves the data where it is.
func (j *Janitor) beforeSweep(ctx context.Context, stored int64) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, sweepAge/2-max(0, time.Duration(j.clock()-stored)))
}

// deleteStrays deletes those of a server's shards that the metadata does not refer to.
func (j *Janitor) deleteStrays(
	ctx context.Context, id fs.ServerID, store fs.ShardStore, addrs []fs.ShardAddr,
) error {
	var stray, stale []fs.ShardAddr
	for _, addr := range addrs {
		switch st, err := j.meta.Stripe(ctx, addr.Stripe); {
		case err != nil && fs.KindOf(err) != fs.KindNotFound:
			return err
		case err != nil, st.PG != addr.PG: // a copy in another group was abandoned by its writer
			stray = append(stray, addr)
		case j.isStaleCopy(ctx, id, addr):
			stale = append(stale, addr)
		}
	}
	if len(stale) > 0 { // the server may have been given their slots during the checks
		if err := j.stripes.Refresh(ctx); err != nil {
			return err
		}
	}
	for _, addr := range stale {
		if pg, err := j.stripes.Group(ctx, addr.PG); err == nil && !belongsOn(id, &pg, addr) {
			stray = append(stray, addr)
		}
	}
	if len(stray) == 0 {
		return nil
	}
	if err := store.Delete(ctx, stray); err != nil {
		return err
	}
	j.count(func(c *Counts) { c.Swept += uint64(len(stray)) })
	return nil
}

// isStaleCopy reports whether rebalancing left a shard behind on one of this node's servers: its
// slot was never added to the group, or belongs to another server, which holds the shard.
func (j *Janitor) isStaleCopy(ctx context.Context, on fs.ServerID, addr fs.ShardAddr) bool {
	pg, err := j.stripes.Group(ctx, addr.PG)
	if err != nil || belongsOn(on, &pg, addr) {
		return false
	}
	return int(addr.Index) >= len(pg.Members) || j.stripes.InPlace(ctx, pg, addr)
}

// belongsOn reports whether a server has a shard's slot, or may be about to get it.
func belongsOn(id fs.ServerID, pg *fs.PG, addr fs.ShardAddr) bool {
	member := int(addr.Index) < len(pg.Members) && pg.Members[addr.Index] == id
	return member || slices.Contains(pg.Next, id)
}

// DeleteUncommitted closes the sessions of a process that has died, and deletes those of its
// stripes that the metadata does not know. It leaves the shards on unreachable servers to Sweep.
func (j *Janitor) DeleteUncommitted(ctx context.Context, sessions []fs.SessionID, stripes []fs.StripeID) error {
	if !j.maySweep() {
		return nil
	}
	for _, id := range sessions { // a Tx that is still on its way must fail
		if err := j.commit(ctx, &fs.CloseSession{ID: id}); err != nil {
			return err
		}
	}
	var unknown []fs.StripeID
	for _, id := range stripes {
		_, err := j.meta.Stripe(ctx, id)
		if fs.KindOf(err) == fs.KindNotFound {
			unknown = append(unknown, id)
		} else if err != nil {
			return err
		}
	}
	if err := j.stripes.Refresh(ctx); err != nil {
		return err
	}
	byServer := map[fs.ServerID][]fs.ShardAddr{}
	for _, pg := range j.stripes.Map().PGs { // any of them may have been tried
		for i, server := range pg.Members {
			for _, id := range unknown {
				byServer[server] = append(byServer[server], fs.ShardAddr{PG: pg.ID, Stripe: id, Index: uint8(i)})
			}
		}
	}
	var failed error
	for server, addrs := range byServer {
		if err := j.stripes.DeleteShards(ctx, server, addrs); fs.KindOf(err) != fs.KindUnavailable {
			failed = cmp.Or(failed, err)
		}
	}
	return failed
}
