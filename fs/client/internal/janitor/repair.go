package janitor

import (
	"cmp"
	"context"
	"math/bits"
	"time"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// QueueRepair queues a stripe with missing or corrupt shards for repair. It never blocks.
func (j *Janitor) QueueRepair(id fs.StripeID) {
	select {
	case j.degraded <- id:
	default: // the queue is full; the next read reports the stripe again
	}
}

func (j *Janitor) seen(id fs.StripeID) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.recent[id] {
		return true
	}
	j.recent[id] = true
	return false
}

func (j *Janitor) repairID(ctx context.Context, id fs.StripeID) error {
	st, err := j.meta.Stripe(ctx, id)
	if err != nil {
		if fs.KindOf(err) == fs.KindNotFound {
			return nil // deleted meanwhile, or not committed yet
		}
		return err
	}
	return j.Repair(ctx, st)
}

// Repair rebuilds a stripe's shards on the servers that are writable, and records which shards are
// still missing. For a lost stripe, it can only do the latter.
func (j *Janitor) Repair(ctx context.Context, st fs.Stripe) error {
	if st.Missing != 0 {
		if err := j.stripes.Refresh(ctx); err != nil {
			return err
		}
	}
	return j.repair(ctx, st)
}

// repair is Repair with a cluster map that is no older than st.Missing. With an older one, it could
// find the shards on their previous servers, or not know of a new one, and call the stripe
// complete.
func (j *Janitor) repair(ctx context.Context, st fs.Stripe) error {
	missing, err := j.stripes.Repair(ctx, st, fs.Owner{})
	if fs.KindOf(err) == fs.KindCorrupt && missing != 0 {
		if now, gone := j.meta.Stripe(ctx, st.ID); gone != nil || now.Live == 0 {
			return nil // the stripe is being deleted
		}
		if !st.Offsite.Usable() { // otherwise the leader refills it
			j.warn("repairing a lost stripe", err)
		}
	} else if err != nil {
		return err
	}
	if missing == 0 {
		j.count(func(c *Counts) { c.Repaired++ })
	}
	if missing == st.Missing {
		return nil
	}
	err = j.commit(ctx, &fs.Missing{Stripe: st.ID, From: st.Missing, Set: missing})
	if fs.KindOf(err) == fs.KindConflict {
		return nil // another node has updated the record
	}
	return err
}

// repairMissing repairs the stripes that are recorded as degraded, starting with those that cannot
// survive another loss. Each stripe is repaired by one node; see responsibleFor.
func (j *Janitor) repairMissing(ctx context.Context) error {
	j.retryLost = time.Since(j.lostTried) > retryLostEvery
	if j.retryLost {
		j.lostTried = time.Now()
	}
	for margin, more := 0, true; more; margin++ {
		var err error
		if more, err = j.repairWithMargin(ctx, margin); err != nil {
			return err
		}
	}
	return nil
}

// repairWithMargin repairs the stripes that can survive exactly margin further losses, and reports
// whether any stripe has a larger margin.
func (j *Janitor) repairWithMargin(ctx context.Context, margin int) (more bool, err error) {
	w := newWorkers(ctx, j.busy)
	defer func() { err = cmp.Or(w.wait(), err) }()
	for after := fs.StripeID(0); ; {
		list, err := j.meta.Stripes(ctx, fs.MissingStripes, after, repairBatch)
		if err != nil || len(list) == 0 {
			return more, err
		}
		if err := j.stripes.Refresh(ctx); err != nil {
			return more, err
		}
		m := j.stripes.Map()
		layout := protection.NewLayout(&m)
		for _, st := range list {
			after = st.ID
			pg, err := j.stripes.Group(ctx, st.PG)
			if err != nil {
				return more, err
			}
			survives, _ := layout.Survives(&pg, st.Missing|layout.Unavailable(&pg))
			left := survives.Disks
			more = more || left > margin
			if bits.OnesCount32(st.Missing) > int(pg.Scheme.M) && !j.retryLost {
				continue
			}
			if left != margin || !j.responsibleFor(ctx, &pg, st.Missing) {
				continue
			}
			if err := w.start(st.Len, func() error { return j.repair(ctx, st) }); err != nil {
				return more, err
			}
		}
		if len(list) < repairBatch {
			return more, nil
		}
	}
}

// responsibleFor reports whether the first missing shard with a healthy server belongs on this
// node.
func (j *Janitor) responsibleFor(ctx context.Context, pg *fs.PG, missing uint32) bool {
	here := j.servers()
	for i, m := range pg.Members {
		if missing&(1<<i) == 0 {
			continue
		}
		if store := here[m]; store != nil {
			if st, err := store.Status(ctx); err == nil && st.Failed == "" {
				return true
			}
		} else if j.stripes.Healthy(m) {
			return false
		}
	}
	return false
}
