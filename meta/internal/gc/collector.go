package gc

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

const (
	deadBatch     = 512 // stripes per batch of deletions
	deleteTimeout = 10 * time.Second
	// collectInterval is how often the retained stripes are checked against the free space.
	collectInterval = time.Second
	// minRetainFree is the free space below which a disk retains nothing. It exceeds what can be
	// written between two checks. A disk larger than 20 GiB keeps a tenth of its size free instead.
	minRetainFree = 2 << 30
)

// Collector deletes dead stripes: first their shards, then their records.
//
// A copy of the metadata may still refer to a dead stripe, even for a file that no user has
// touched, because compaction and packing move bytes to new stripes. Dead stripes are therefore
// retained for Config.KeepDead. They count as free space, and are evicted when a disk runs short of
// it; but see copyfirst.go.
type Collector struct {
	host Host
	cfg  Config
	work chan struct{} // signalled by Kick
	// retained holds the bytes of dead shards on each server, as of the last pass.
	retained atomic.Pointer[map[fs.ServerID]int64]
	// expectedAt is when Expect was last called, or shards were deleted.
	expectedAt atomic.Pointer[time.Time]
	// hold is the argument of Hold, or nil.
	hold atomic.Pointer[func(fs.StripeID) bool]

	ages Ages[fs.StripeID] // of the dead stripes; owned by Run
	copy copyFirst
}

// NewCollector returns a Collector. It deletes nothing until Run is called.
func NewCollector(host Host, cfg Config) *Collector {
	c := &Collector{host: host, cfg: cfg, work: make(chan struct{}, 1)}
	c.retained.Store(&map[fs.ServerID]int64{})
	c.expectedAt.Store(new(time.Time))
	return c
}

// Expect notes that space is about to be freed, because files were deleted or stripes have died.
func (c *Collector) Expect() { c.expectedAt.Store(new(time.Now())) }

// Expects reports whether space is about to be freed, or was so recently that writers may not see
// it yet.
func (c *Collector) Expects() bool {
	return time.Since(*c.expectedAt.Load()) < busyFor || c.holdGivesWay() || c.copy.isAwaited.Load()
}

// Kick notifies Run that stripes have died.
func (c *Collector) Kick() {
	select {
	case c.work <- struct{}{}:
	default:
	}
}

// CountAsFree returns a server's status with the shards that it retains counted as free space.
func (c *Collector) CountAsFree(s fs.ServerStatus) fs.ServerStatus {
	bytes := min(uint64((*c.retained.Load())[s.ID]), s.LiveBytes)
	s.Free, s.LiveBytes = min(s.Free+bytes, max(s.Capacity, s.Free)), s.LiveBytes-bytes
	return s
}

// excess returns how many retained bytes each server must free. A server retains at most as much as
// it has free beyond its reserve.
func (c *Collector) excess(retained map[fs.ServerID]int64) map[fs.ServerID]int64 {
	excess := map[fs.ServerID]int64{}
	for id, bytes := range retained {
		s := c.cfg.ServerStatus(id)
		spare := int64(s.Free) - int64(max(s.Capacity/10, minRetainFree))
		if over := (bytes - spare + 1) / 2; s.Failed == "" && over > 0 {
			excess[id] = over
		}
	}
	return excess
}

// Run collects until ctx ends. A pass reads all dead stripes, so while some are retained, passes
// are spaced to take at most a tenth of the time, unless space is short.
func (c *Collector) Run(ctx context.Context) {
	if c.cfg.Servers == nil {
		return
	}
	var due, notBefore time.Time // due is zero if there is no work
	for {
		var tick <-chan time.Time
		if !due.IsZero() {
			tick = time.After(collectInterval)
		}
		select {
		case <-c.work:
			due = time.Now()
		case <-tick:
		case <-ctx.Done():
			return
		}
		if !c.host.Leads() {
			due = time.Time{}
			c.copy.isAwaited.Store(false)
			continue
		}
		began := time.Now()
		early := due.IsZero() || began.Before(due) || began.Before(notBefore)
		if early && len(c.excess(*c.retained.Load())) == 0 && !c.copy.isAwaited.Load() {
			continue
		}
		scanned, err := c.collect(ctx)
		due, notBefore = time.Time{}, time.Time{}
		if len(*c.retained.Load()) > 0 {
			due, notBefore = time.Now().Add(c.cfg.KeepDead/32), time.Now().Add(9*scanned)
		}
		if err != nil && ctx.Err() == nil {
			c.cfg.Logger.Debug("deleting dead stripes failed, and will be retried", "err", err)
			due = time.Now().Add(retryDelay)
		}
	}
}

// collect deletes the stripes whose retention has expired. If space is short, it then evicts
// others, oldest first. It returns how long reading the dead stripes took.
func (c *Collector) collect(ctx context.Context) (scanned time.Duration, err error) {
	p := &pass{c: c, unreachable: map[fs.ServerID]bool{}}
	now := c.cfg.Clock()
	err = p.sweep(ctx, func(s *state.DeadStripe, pg *fs.PG) bool {
		// This clock may be ahead of the one that has dated the stripe. The newest copy of the
		// metadata may need the stripe, so it stays until another has been made.
		dated := min(time.Duration(now-s.Died), c.cfg.KeepDead/2)
		expired := c.ages.Of(s.ID, dated) >= c.cfg.KeepDead
		return (expired || p.isLost(s, pg)) && !c.holds(s.ID, pg)
	})
	if err == nil {
		c.ages.EndRound()
	}
	awaitsCopy := false
	if excess := c.excess(*c.retained.Load()); err == nil && len(excess) > 0 {
		err = p.sweep(ctx, func(s *state.DeadStripe, pg *fs.PG) (evict bool) {
			if c.holds(s.ID, pg) {
				return false
			}
			for _, id := range holders(s, pg) {
				evict = evict || excess[id] > 0
			}
			if evict && p.needsCopy(s.ID, pg) {
				awaitsCopy = true
				return false
			}
			for _, id := range holders(s, pg) {
				if evict {
					excess[id] -= shardBytes(s, pg)
				}
			}
			return evict
		})
	}
	// Older stripes may have made the room since.
	awaitsCopy = awaitsCopy && len(c.excess(*c.retained.Load())) > 0
	c.copy.isAwaited.Store(awaitsCopy)
	if awaitsCopy {
		c.copyMetadata(ctx)
	}
	if err == nil {
		err = p.failed
	}
	return p.scanned, err
}

// holders returns the members of a group that have their shard of a stripe.
func holders(s *state.DeadStripe, pg *fs.PG) (list []fs.ServerID) {
	if s.Missing == 0 {
		return pg.Members
	}
	for i, id := range pg.Members {
		if s.Missing&(1<<i) == 0 {
			list = append(list, id)
		}
	}
	return list
}

// shardBytes returns the disk space of one shard of a stripe: a header, the data and a checksum for
// each block, padded to a multiple of the header's size (chunks/segment/FORMAT.md).
func shardBytes(s *state.DeadStripe, pg *fs.PG) int64 {
	const header, block, checksum = 64, 16 << 10, 4
	k := max(int64(pg.Scheme.K), 1)
	data := (int64(s.Len) + k - 1) / k
	record := header + data + (data+block-1)/block*checksum
	return (record + header - 1) / header * header
}

// pass is one round of the Collector. An unreachable server delays only its own stripes.
type pass struct {
	c           *Collector
	unreachable map[fs.ServerID]bool
	lost        map[fs.ServerID]bool // their shards count as deleted
	fast        []fs.ServerID        // see fastAmongBulk
	failed      error                // the error of the last unreachable server
	scanned     time.Duration
}

// isLost reports whether no disk has a shard of a stripe, as after a refill. Nothing is left to
// retain then.
func (p *pass) isLost(s *state.DeadStripe, pg *fs.PG) bool {
	return !slices.ContainsFunc(holders(s, pg), func(id fs.ServerID) bool { return !p.lost[id] })
}

// sweep deletes the dead stripes that doomed selects, and records the space of the others.
func (p *pass) sweep(ctx context.Context, doomed func(*state.DeadStripe, *fs.PG) bool) error {
	host, retained := p.c.host, map[fs.ServerID]int64{}
	for after := fs.StripeID(0); ; {
		began := time.Now()
		var pgs map[fs.PGID]fs.PG
		var dead []state.DeadStripe
		err := host.Read(func(v kv.Reader) error {
			list, err := state.PGs(v)
			if err != nil {
				return err
			}
			servers, err := state.Servers(v)
			if err != nil {
				return err
			}
			pgs, p.lost, p.fast = byID(list), map[fs.ServerID]bool{}, fastAmongBulk(servers)
			for _, s := range servers {
				p.lost[s.ID] = s.Lost
			}
			dead, err = state.DeadStripes(v, after, deadBatch)
			return err
		})
		if err != nil {
			return err
		}
		p.scanned += time.Since(began)
		var picked []fs.Stripe
		for i := range dead {
			s, pg := &dead[i], pgs[dead[i].PG]
			after = s.ID
			if doomed(s, &pg) {
				picked = append(picked, s.Stripe)
				continue
			}
			for _, id := range holders(s, &pg) {
				retained[id] += shardBytes(s, &pg)
			}
		}
		if gone := p.deleteShards(ctx, picked, pgs); len(gone) > 0 {
			p.c.Expect()
			forget := &fs.Tx{Ops: []fs.Op{&fs.Forget{Stripes: gone}}}
			if _, err := host.Commit(ctx, forget); err != nil {
				return err
			}
		}
		if len(dead) < deadBatch {
			p.c.retained.Store(&retained)
			return nil
		}
	}
}

// deleteShards deletes shards server by server, and returns the stripes that have no shard left.
func (p *pass) deleteShards(ctx context.Context, dead []fs.Stripe, pgs map[fs.PGID]fs.PG) (gone []fs.StripeID) {
	byServer := map[fs.ServerID][]fs.ShardAddr{}
	for _, s := range dead {
		for i, id := range pgs[s.PG].Members {
			byServer[id] = append(byServer[id], fs.ShardAddr{PG: s.PG, Stripe: s.ID, Index: uint8(i)})
		}
	}
	for id, addrs := range byServer {
		if p.unreachable[id] || p.lost[id] {
			continue
		}
		if err := p.c.deleteAt(ctx, id, addrs); err != nil {
			p.unreachable[id], p.failed = true, err
		}
	}
	for _, s := range dead {
		if !slices.ContainsFunc(pgs[s.PG].Members, func(id fs.ServerID) bool { return p.unreachable[id] }) {
			gone = append(gone, s.ID)
		}
	}
	return gone
}

func (c *Collector) deleteAt(ctx context.Context, id fs.ServerID, addrs []fs.ShardAddr) error {
	store, err := c.cfg.Servers.Server(id)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	return store.Delete(ctx, addrs)
}

func byID(list []fs.PG) map[fs.PGID]fs.PG {
	out := make(map[fs.PGID]fs.PG, len(list))
	for _, p := range list {
		out[p.ID] = p
	}
	return out
}
