package janitor

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/chunks/ec"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// Rebalancing moves the slots of a placement group to the servers in PG.Next. The node of each new
// member copies the slot's shards from the old member, or reconstructs them from the other shards.
// When a full pass finds nothing left to copy, the new member takes over the slot.
//
// A group is closed to writes while it moves. But a writer may have a stale cluster map, and a
// long-running function commits late, so readers also look for a shard on the previous member
// (PG.Past). Such a stripe is marked for repair: by its commit if that follows the takeover, and
// otherwise by markLate.

// slot is the position of one member in a placement group.
type slot struct {
	pg    fs.PGID
	index int
}

// shards returns the addresses of the shards that some stripes have in the slot.
func (s slot) shards(stripes []fs.StripeID) []fs.ShardAddr {
	addrs := make([]fs.ShardAddr, len(stripes))
	for i, id := range stripes {
		addrs[i] = fs.ShardAddr{PG: s.pg, Stripe: id, Index: uint8(s.index)}
	}
	return addrs
}

// migration is the move of a slot to one of this node's servers.
type migration struct {
	slot
	pg      fs.PG // as of the start of the pass, with one more parity shard if the slot is new
	store   fs.ShardStore
	stripes []fs.StripeID // stripes that have a shard in the slot, in order

	mu     sync.Mutex
	copied []fs.StripeID
	failed error
	broken bool // the new server has failed or is full
}

// Interval and page size of the rebalance passes.
const (
	rebalanceEvery = 2 * time.Second
	stripeBatch    = 1024
)

func (j *Janitor) runRebalance(ctx context.Context) {
	move, restripe := time.NewTicker(rebalanceEvery), time.NewTicker(restripeEvery)
	defer move.Stop()
	defer restripe.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-move.C:
			j.warn("rebalancing", j.rebalance(ctx))
			j.warn("cleaning up after rebalancing", j.sweepCopies(ctx))
		case <-restripe.C:
			j.warn("restriping", j.restripe(ctx))
		}
	}
}

// incoming returns the slots that are moving to this node's servers.
func (j *Janitor) incoming() map[fs.PGID][]*migration {
	var list map[fs.PGID][]*migration
	for _, pg := range j.stripes.Map().PGs {
		if len(pg.Next) == 0 {
			continue
		}
		for i, id := range pg.Next {
			store := j.servers()[id]
			if store == nil || i < len(pg.Members) && pg.Members[i] == id {
				continue
			}
			if list == nil {
				list = make(map[fs.PGID][]*migration)
			}
			m := &migration{slot: slot{pg.ID, i}, pg: pg, store: store}
			if i == len(pg.Members) {
				m.pg.Scheme.M++
			}
			list[pg.ID] = append(list[pg.ID], m)
		}
	}
	return list
}

// rebalance runs one pass over all stripes for the incoming slots, and takes over those that are
// complete.
func (j *Janitor) rebalance(ctx context.Context) error {
	list := j.incoming()
	if len(list) == 0 {
		clear(j.passed)
		return nil
	}
	defer j.noteCopies(list)
	if err := j.copyAll(ctx, list); err != nil {
		return err
	}
	var failed error
	taken := map[fs.PGID]*migration{}
	before := j.passed
	j.passed = make(map[slot]bool)
	for _, migrations := range list {
		for _, m := range migrations {
			j.passed[m.slot] = true
			if m.failed != nil { // one failing slot does not hold up the others
				failed = m.failed
				continue
			}
			if len(m.copied) > 0 || !before[m.slot] {
				continue
			}
			done, err := j.takeOver(ctx, m)
			failed = cmp.Or(err, failed)
			if done {
				taken[m.pg.ID] = m
			}
		}
	}
	return cmp.Or(j.markLate(ctx, taken), failed)
}

// markLate marks the shards of slots that were just taken over as missing, in the stripes that were
// committed after the last pass had looked.
func (j *Janitor) markLate(ctx context.Context, taken map[fs.PGID]*migration) error {
	for after := fs.StripeID(0); len(taken) > 0; {
		stripes, err := j.meta.Stripes(ctx, fs.AllStripes, after, stripeBatch)
		if err != nil || len(stripes) == 0 {
			return err
		}
		for _, st := range stripes {
			after = st.ID
			m := taken[st.PG]
			if m == nil || st.Live == 0 {
				continue
			}
			_, seen := slices.BinarySearch(m.stripes, st.ID)
			addr := fs.ShardAddr{PG: st.PG, Stripe: st.ID, Index: uint8(m.index)}
			if seen || m.store.Get(ctx, addr, 0, nil) == nil {
				continue
			}
			err := j.commit(ctx, &fs.Missing{Stripe: st.ID, From: st.Missing, Set: st.Missing | 1<<m.index})
			if kind := fs.KindOf(err); err != nil && kind != fs.KindConflict && kind != fs.KindNotFound {
				return err
			}
			j.QueueRepair(st.ID) // which examines all shards, even if the record has changed meanwhile
		}
	}
	return nil
}

// copyAll copies every shard that the incoming slots still lack.
func (j *Janitor) copyAll(ctx context.Context, list map[fs.PGID][]*migration) (err error) {
	w := newWorkers(ctx, j.busy)
	defer func() { err = cmp.Or(w.wait(), err) }()
	for after := fs.StripeID(0); ; {
		stripes, err := j.meta.Stripes(ctx, fs.AllStripes, after, stripeBatch)
		if err != nil {
			return err
		}
		for _, st := range stripes {
			after = st.ID
			for _, m := range list[st.PG] {
				if st.Live == 0 {
					continue
				}
				m.stripes = append(m.stripes, st.ID)
				if err := w.start(st.Len, func() error { return j.copyShard(ctx, m, st) }); err != nil {
					return err
				}
			}
		}
		if len(stripes) < stripeBatch {
			return nil
		}
	}
}

// copyShard copies one shard to its new server. It returns only errors of ctx, and records others
// in the migration.
func (j *Janitor) copyShard(ctx context.Context, m *migration, st fs.Stripe) error {
	m.mu.Lock()
	broken := m.broken
	m.mu.Unlock()
	if broken {
		return ctx.Err()
	}
	addr := fs.ShardAddr{PG: st.PG, Stripe: st.ID, Index: uint8(m.index)}
	err := m.store.Get(ctx, addr, 0, nil)
	if k := fs.KindOf(err); k != fs.KindNotFound && k != fs.KindCorrupt {
		m.fail(err, true)
		return ctx.Err()
	}
	began := time.Now()
	n := m.pg.Scheme.ShardLen(int(st.Len))
	data := stripe.GetBuffer(n)[:n]
	defer stripe.PutBuffer(data)
	if err = j.stripes.ReadShard(ctx, m.pg, st.ID, m.index, 0, data); err != nil {
		absent := fs.KindOf(err) != fs.KindUnavailable && m.index < len(m.pg.Members)
		err = j.stripes.RebuildShard(ctx, m.pg, st.ID, ec.Piece{Shard: m.index, Len: n}, data, err)
		if err != nil && (absent || stripe.Gone(err)) { // moving on without it loses nothing
			j.QueueRepair(st.ID)
			return ctx.Err()
		}
	}
	if err != nil {
		m.fail(err, false)
		return ctx.Err()
	}
	if err := m.store.Put(ctx, addr, fs.Owner{}, data); err != nil {
		m.fail(err, true)
		return ctx.Err()
	}
	m.mu.Lock()
	m.copied = append(m.copied, st.ID)
	m.mu.Unlock()
	j.count(func(c *Counts) { c.Moved++ })
	return fs.Sleep(ctx, time.Since(began)) // leave half of the time to foreground I/O
}

// fail records err unless it is nil. If it comes from the new server, the pass copies nothing more.
func (m *migration) fail(err error, ofServer bool) {
	if err == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failed, m.broken = err, m.broken || ofServer
}

// takeOver makes the new server the slot's member and deletes the shards from the old one. The
// caller has completed one pass that began after writers knew the group was closed, and a further
// pass that found nothing to copy. done says that the group has changed.
func (j *Janitor) takeOver(ctx context.Context, m *migration) (done bool, err error) {
	pg, old := m.pg, fs.ServerID(0)
	pg.Epoch++
	pg.Past = append(slices.Clone(pg.Past), make([]fs.ServerID, len(pg.Next)-len(pg.Past))...)
	pg.Members = slices.Clone(pg.Members)
	if m.index < len(pg.Members) {
		old, pg.Members[m.index] = pg.Members[m.index], pg.Next[m.index]
	} else {
		pg.Members = append(pg.Members, pg.Next[m.index])
	}
	pg.Past[m.index] = old
	if slices.Equal(pg.Members, pg.Next) {
		pg.Next = nil
	}
	err = j.commit(ctx, &fs.PutPG{PG: pg})
	// another slot was taken over first, or the plan has changed
	if fs.KindOf(err) == fs.KindConflict {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	err = j.stripes.Refresh(ctx)
	if err != nil || old == 0 {
		return true, err
	}
	for part := range slices.Chunk(m.stripes, stripeBatch) {
		if j.stripes.DeleteShards(ctx, old, m.shards(part)) != nil {
			break // Sweep removes the shards that remain
		}
	}
	return true, nil
}
