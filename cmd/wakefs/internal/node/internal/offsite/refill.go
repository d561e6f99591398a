package offsite

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

const (
	// refillBytes is how much is stored at once, in at most refillWorkers stripes.
	refillBytes   = fs.MaxStripe
	refillWorkers = 16
	// joinTime is how long the last awaited node takes to get its disks into placement groups.
	joinTime = 5 * time.Second
	// failureWait is how long a disk must have failed before a refill does without it. To a new
	// leader, all disks seem to have failed at first.
	failureWait = 30 * time.Second
)

// A refiller moves the stripes that the disks have lost from the bucket into new stripes. They are
// placed like any new data, so the present disks need not resemble the lost ones.
type refiller struct {
	*Service
	retry backoff
	// retryDamaged spaces the attempts on damaged objects, which an operator may bring back, and on
	// stripes that were not sent.
	retryDamaged backoff
	withoutCopy  uint64 // how many such stripes were lost at the last look

	term        meta.Term
	failedSince map[fs.ServerID]time.Time // as seen in that term
}

func (s *Service) runRefill(ctx context.Context) {
	r := refiller{Service: s, retry: backoff{longest: time.Minute}, retryDamaged: backoff{longest: time.Hour}}
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wakeRefill:
		}
		if !reached(r.retry.until) {
			continue
		}
		err := r.refillIfNeeded(ctx)
		if err != nil && ctx.Err() == nil && r.retry.pause == 0 {
			s.o.Log.Warn("cannot refill the disks from the off-site copy; will retry", "err", err)
		}
		r.retry.note(err != nil)
		s.status.update(func(a *activity) { a.refillErr = err })
	}
}

func (r *refiller) refillIfNeeded(ctx context.Context) error {
	term, err := r.o.Meta.Term()
	if err != nil {
		return nil // the next leader goes on
	}
	t, err := r.targetIn(term)
	if err != nil || t.Browse {
		return nil // Status says why
	}
	if t.Nodes > 0 {
		return r.awaitNodes(ctx, term, t)
	}
	isLost, err := r.lossTest(term)
	if err != nil {
		return err
	}
	census, err := term.Census()
	if err != nil {
		return err
	}
	var usable, others uint64
	for _, row := range census {
		if isLost(&fs.Stripe{PG: row.PG, Missing: row.Missing}) {
			usable += row.OffsiteStripes
			others += row.Stripes - row.OffsiteStripes
		}
	}
	if others > r.withoutCopy { // these have not been looked for yet
		r.retryDamaged.note(false)
	}
	r.withoutCopy = others
	withDamaged := others > 0 && reached(r.retryDamaged.until)
	if withDamaged || others == 0 {
		r.retryDamaged.note(others > 0)
	}
	if usable == 0 && !withDamaged {
		return nil
	}
	pick := func(s *fs.Stripe) bool { return (s.Offsite.Usable() || s.Offsite.Damaged && withDamaged) && isLost(s) }
	err = eachBatch(ctx, term, pick, func(list []fs.Stripe) (err error) {
		if err = r.refill(ctx, term, t, list); err == nil {
			isLost, err = r.lossTest(term) // disks may be back
		}
		return err
	})
	if err != nil || !withDamaged {
		return err
	}
	unsent := func(s *fs.Stripe) bool { return s.Offsite.Pack == 0 && isLost(s) }
	return eachBatch(ctx, term, unsent, func(list []fs.Stripe) error {
		_, err := r.salvageToDisks(ctx, t, term, list)
		return err
	})
}

// lossTest returns the test for the stripes to refill. Operators replace failed disks one at a
// time, and wait for each, so the first must not need the second.
func (r *refiller) lossTest(term meta.Term) (func(*fs.Stripe) bool, error) {
	m, err := term.Map()
	if err != nil {
		return nil, err
	}
	since := map[fs.ServerID]time.Time{}
	for i, s := range m.Servers {
		if m.Status[i].Failed == "" {
			continue
		}
		since[s.ID] = time.Now()
		if known, ok := r.failedSince[s.ID]; ok && r.term == term {
			since[s.ID] = known
		}
		if time.Since(since[s.ID]) < failureWait {
			m.Status[i].Failed = ""
		}
	}
	r.term, r.failedSince = term, since
	return lossTest(&m), nil
}

// awaitNodes ends the wait for good once enough nodes have disks.
func (r *refiller) awaitNodes(ctx context.Context, term meta.Term, t *target) error {
	m, err := term.Map()
	if err != nil {
		return err
	}
	nodes := map[string]bool{}
	for _, s := range m.Servers {
		if !s.Lost {
			nodes[s.Node()] = true
		}
	}
	if len(nodes) < t.Nodes {
		return nil
	}
	if err := fs.Sleep(ctx, joinTime); err != nil {
		return err
	}
	next := t.settings
	next.Nodes = 0
	put, err := r.putSettings(&next, t.sealed)
	if err != nil {
		return err
	}
	return term.Commit(ctx, put)
}

func (r *refiller) refill(ctx context.Context, term meta.Term, t *target, list []fs.Stripe) error {
	var bad []fs.Stripe
	room := semaphore.NewWeighted(refillBytes)
	workers, working := errgroup.WithContext(ctx)
	err := readStripes(working, t.repo, list, func(s *fs.Stripe, data []byte, damage error) error {
		if damage != nil {
			if len(bad) == 0 && !s.Offsite.Damaged {
				r.o.Log.Error("data is lost on the disks, and damaged in the bucket; `wakefs fsck` lists the files", "err", damage)
			}
			bad = append(bad, *s)
			return nil
		}
		if _, err := r.targetIn(term); err != nil { // the term is over, or the copy is off
			return err
		}
		weight := max(int64(len(data)), refillBytes/refillWorkers)
		if err := room.Acquire(working, weight); err != nil {
			return err
		}
		workers.Go(func() error {
			defer room.Release(weight)
			err := r.o.Janitor().Refill(ctx, *s, data)
			r.status.update(func(a *activity) { a.refillErr = err })
			return err
		})
		return nil
	})
	return cmp.Or(workers.Wait(), err, markDamaged(ctx, term, bad))
}
