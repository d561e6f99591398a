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
	if time.Unix(0, j.clock()).Before(j.sweepAfter()) {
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
			if err := j.sweepPage(ctx, id, store, page, old); err != nil {
				return err
			}
		}
	}
	return nil
}

func (j *Janitor) sweepPage(
	ctx context.Context, id fs.ServerID, store fs.ShardStore, page []fs.ShardInfo, old int64,
) error {
	var stray []fs.ShardAddr
	for i := range page {
		if page[i].Written > old {
			continue
		}
		st, err := j.meta.Stripe(ctx, page[i].Addr.Stripe)
		if err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
		// if the stripe is in another group, the writer abandoned this copy
		if err == nil && st.PG == page[i].Addr.PG && !j.isStaleCopy(ctx, id, page[i].Addr) {
			continue
		}
		stray = append(stray, page[i].Addr)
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
// slot belongs to another server, which holds the shard.
func (j *Janitor) isStaleCopy(ctx context.Context, on fs.ServerID, addr fs.ShardAddr) bool {
	pg, err := j.stripes.Group(ctx, addr.PG)
	if err != nil || int(addr.Index) >= len(pg.Members) || pg.Members[addr.Index] == on || slices.Contains(pg.Next, on) {
		return false
	}
	return j.stripes.InPlace(ctx, pg, addr)
}

// DeleteUncommitted closes the sessions of a process that has died, and deletes those of its
// stripes that the metadata does not know. It leaves the shards on unreachable servers to Sweep.
func (j *Janitor) DeleteUncommitted(ctx context.Context, sessions []fs.SessionID, stripes []fs.StripeID) error {
	if time.Unix(0, j.clock()).Before(j.sweepAfter()) {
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
