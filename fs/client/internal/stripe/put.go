package stripe

import (
	"context"
	"math"
	"math/bits"
	"time"

	"github.com/wakefs/wakefs/chunks/ec"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/stall"
)

// putResult is the outcome of storing a stripe on one group.
type putResult struct {
	missing uint32            // bit mask of the shards that were not stored
	failed  []fs.ServerStatus // reports about their servers, for the leader
	full    []fs.ServerID     // servers that had no room; they are not in failed
	busy    bool              // a straggler may still read the data
}

type putOptions struct {
	timeout time.Duration // stragglers are not given up on before this
	all     bool          // no shard may be missing
	leave   bool          // the shards of a failed attempt are left to the sweep
}

// put stores the shards of one stripe on one group, in parallel.
func (s *Store) put(
	ctx context.Context, pg fs.PG, id fs.StripeID, owner fs.Owner, data []byte, o putOptions,
) (w putResult, err error) {
	if err := s.awaitCleanup(ctx, fs.ShardAddr{PG: pg.ID, Stripe: id}); err != nil {
		return w, err
	}
	code, err := ec.For(pg.Scheme)
	if err != nil {
		return w, err
	}
	enc, err := code.Encode(data)
	if err != nil {
		return w, err
	}
	results := make(chan shardResult, len(pg.Members))
	remote := make([]*transfer, len(pg.Members)) // nil for a local disk
	skipped := uint32(0)
	if !o.all {
		skipped = s.skipped(&pg)
	}
	w.missing = skipped
	for i, member := range pg.Members {
		if skipped&(1<<i) != 0 {
			continue
		}
		store, err := s.cfg.Servers.Server(member)
		if err != nil {
			results <- shardResult{i, err}
			continue
		}
		if far, ok := store.(remoteStore); ok {
			remote[i] = far.begin(len(enc.Shards[i]))
		}
		go func() {
			err := store.Put(ctx, fs.ShardAddr{PG: pg.ID, Stripe: id, Index: uint8(i)}, owner, enc.Shards[i])
			if err == nil && remote[i] != nil {
				remote[i].done()
			}
			results <- shardResult{i, err}
		}()
	}
	ok, waiting, err := w.await(&pg, results, remote, o.timeout, &s.Waits.Disks)
	// A shard that found no room could not be repaired either, so the stripe would stay degraded.
	enough := ok >= int(pg.Scheme.K)+1 && len(w.full) == 0 && !o.all
	good := w.missing == skipped || enough
	// the ID belongs to another stripe, whose shards must not be deleted
	foreign := fs.KindOf(err) == fs.KindExists
	finish := func() {
		for range waiting {
			<-results
		}
		enc.Release()
		if !good && !foreign && !o.leave {
			// the janitor sweeps any shards that remain
			_ = s.Delete(context.WithoutCancel(ctx), fs.Stripe{ID: id, PG: pg.ID})
		}
	}
	w.busy = waiting > 0
	if w.busy {
		done := func() {}
		if !good && !o.leave {
			done = s.abandon(fs.ShardAddr{PG: pg.ID, Stripe: id})
		}
		ended := make(chan struct{})
		s.stragglers.Store(ended, nil)
		go func() {
			finish()
			s.stragglers.Delete(ended)
			close(ended)
			done()
		}()
	} else {
		finish()
	}
	if good && !foreign {
		err = nil
	}
	return w, err
}

// AfterStragglers calls f in the background, once no write that has returned reads its data.
func (s *Store) AfterStragglers(f func()) {
	var all []chan struct{}
	for ended := range s.stragglers.Range {
		all = append(all, ended.(chan struct{}))
	}
	go func() {
		for _, ended := range all {
			<-ended
		}
		f()
	}()
}

// shardResult is a server's response to the write of one shard.
type shardResult struct {
	shard int
	err   error
}

// await collects the responses for the shards that are not yet known to be missing. It returns the
// number of shards stored, the number of stragglers that it stopped waiting for, and the most
// informative error.
func (w *putResult) await(
	pg *fs.PG, results <-chan shardResult, remote []*transfer, minTimeout time.Duration, progress *stall.Gauge,
) (ok, waiting int, err error) {
	began := time.Now()
	var slowest, timeout time.Duration
	timer := time.NewTimer(math.MaxInt64) // there is no timeout until one shard provides a baseline
	defer timer.Stop()
	pending := (uint32(1)<<len(pg.Members) - 1) &^ w.missing
	for pending != 0 {
		select {
		case a := <-results:
			pending &^= 1 << a.shard
			if a.err != nil {
				if k := fs.KindOf(a.err); err == nil || k == fs.KindExists ||
					k == fs.KindNoSpace && fs.KindOf(err) != fs.KindExists {
					err = a.err
				}
				w.markFailed(pg, a.shard, a.err)
				continue
			}
			ok++
			if pending != 0 {
				slowest = time.Since(began)
				timeout = stragglerTimeout(minTimeout, slowest, remote, pending)
				timer.Reset(timeout - slowest)
			}
		case <-timer.C:
			if allProgressing(remote, pending) {
				progress.Advance()
				timer.Reset(minWriteTimeout)
				continue
			}
			for i, member := range pg.Members {
				if pending&(1<<i) != 0 {
					why := fs.Errorf("store shard", fs.KindUnavailable, "",
						"disk %d timed out after %v; the rest of its group took %v",
						member, timeout.Round(time.Millisecond), slowest.Round(time.Millisecond))
					w.missing |= 1 << i
					// reported as slow, not as failed
					w.failed = append(w.failed, fs.ServerStatus{ID: member, Latency: timeout.Seconds()})
					if err == nil {
						err = why
					}
				}
			}
			return ok, bits.OnesCount32(pending), err
		}
	}
	return ok, 0, err
}

func (w *putResult) markFailed(pg *fs.PG, shard int, why error) {
	w.missing |= 1 << shard
	if fs.KindOf(why) == fs.KindNoSpace {
		w.full = append(w.full, pg.Members[shard])
		return
	}
	w.failed = append(w.failed, fs.ServerStatus{ID: pg.Members[shard], Failed: why.Error()})
}

// abandon marks a stripe's shards on a group as pending deletion, until done is called.
func (s *Store) abandon(addr fs.ShardAddr) (done func()) {
	c := make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.abandoned[addr] = c
	return func() {
		s.mu.Lock()
		delete(s.mu.abandoned, addr)
		s.mu.Unlock()
		close(c)
	}
}

// awaitCleanup waits until an abandoned attempt to store a stripe on a group has been deleted. That
// deletion would otherwise remove the shards of the next attempt too.
func (s *Store) awaitCleanup(ctx context.Context, addr fs.ShardAddr) error {
	s.mu.Lock()
	c := s.mu.abandoned[addr]
	s.mu.Unlock()
	if c == nil {
		return nil
	}
	select {
	case <-c:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
