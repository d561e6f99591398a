package stripe

import (
	"context"
	"math"
	"math/bits"
	"time"

	"github.com/wakefs/wakefs/chunks/ec"
	"github.com/wakefs/wakefs/fs"
)

// written is what became of a stripe on one group.
type written struct {
	missing uint32            // shards that are not there
	failed  []fs.ServerStatus // what to report of the servers that do not have theirs
	busy    bool              // a server that was given up may still read the data
}

// put stores the shards of one stripe on one group, all at once. A server that is much later than the others is given up, but not before patience.
func (s *Store) put(ctx context.Context, pg fs.PG, id fs.StripeID, owner fs.Owner, data []byte, patience time.Duration) (w written, err error) {
	if err := s.cleared(ctx, fs.ShardAddr{PG: pg.ID, Stripe: id}); err != nil {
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
	answers := make(chan answer, len(pg.Members))
	distant := make([]*transfer, len(pg.Members)) // nil: a disk of this machine
	for i, member := range pg.Members {
		store, err := s.servers.Server(member)
		if err != nil {
			answers <- answer{i, err}
			continue
		}
		if far, ok := store.(timelyStore); ok {
			distant[i] = far.begin(len(enc.Shards[i]))
		}
		go func() {
			err := store.Put(ctx, fs.ShardAddr{PG: pg.ID, Stripe: id, Index: uint8(i)}, owner, enc.Shards[i])
			if err == nil && distant[i] != nil {
				distant[i].done()
			}
			answers <- answer{i, err}
		}()
	}
	ok, waiting, err := w.await(&pg, answers, distant, patience)
	good := w.missing == 0 || ok >= int(pg.Scheme.K)+1
	foreign := fs.KindOf(err) == fs.KindExists // then the other shards may be that stripe's too: none may be deleted
	finish := func() {
		for range waiting {
			<-answers
		}
		enc.Release()
		if !good && !foreign {
			_ = s.Delete(context.WithoutCancel(ctx), fs.Stripe{ID: id, PG: pg.ID}) // the sweep finds what stays
		}
	}
	if w.busy = waiting > 0; w.busy {
		over := func() {}
		if !good {
			over = s.giveUp(fs.ShardAddr{PG: pg.ID, Stripe: id})
		}
		go func() {
			finish()
			over()
		}()
	} else {
		finish()
	}
	if good && !foreign {
		err = nil
	}
	return w, err
}

// answer is what a server said to a shard.
type answer struct {
	shard int
	err   error
}

// await takes the servers' answers, and returns how many have their shards, how many are so late that they are not waited for, and the error
// that tells the user most.
func (w *written) await(pg *fs.PG, answers <-chan answer, distant []*transfer, patience time.Duration) (ok, waiting int, err error) {
	began := time.Now()
	var slowest, bound time.Duration
	late := time.NewTimer(math.MaxInt64) // until one has answered, there is nothing to compare with
	defer late.Stop()
	open := uint32(1)<<len(pg.Members) - 1
	for open != 0 {
		select {
		case a := <-answers:
			open &^= 1 << a.shard
			if a.err != nil {
				if k := fs.KindOf(a.err); err == nil || k == fs.KindExists || k == fs.KindNoSpace && fs.KindOf(err) != fs.KindExists {
					err = a.err
				}
				w.lacks(pg, a.shard, a.err)
				continue
			}
			ok++
			if open != 0 {
				slowest = time.Since(began)
				bound = stragglerTimeout(patience, slowest, distant, open)
				late.Reset(bound - slowest)
			}
		case <-late.C:
			if allMove(distant, open) {
				late.Reset(minWriteTimeout)
				continue
			}
			for i, member := range pg.Members {
				if open&(1<<i) != 0 {
					why := fs.Errorf("store shard", fs.KindUnavailable, "", "disk %d takes longer than %v, others of its group %v", member, bound.Round(time.Millisecond), slowest.Round(time.Millisecond))
					w.missing |= 1 << i
					w.failed = append(w.failed, fs.ServerStatus{ID: member, Latency: bound.Seconds()}) // a busy one is not sick
					if err == nil {
						err = why
					}
				}
			}
			return ok, bits.OnesCount32(open), err
		}
	}
	return ok, 0, err
}

func (w *written) lacks(pg *fs.PG, shard int, why error) {
	w.missing |= 1 << shard
	w.failed = append(w.failed, fs.ServerStatus{ID: pg.Members[shard], Failed: why.Error()})
}

// giveUp notes that a stripe's shards on a group will be deleted, until the function that it returns is called.
func (s *Store) giveUp(addr fs.ShardAddr) (over func()) {
	c := make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.undone[addr] = c
	return func() {
		s.mu.Lock()
		delete(s.mu.undone, addr)
		s.mu.Unlock()
		close(c)
	}
}

// cleared waits until a stripe that was given up on a group is deleted there: stored there once more before that, it would be deleted too.
func (s *Store) cleared(ctx context.Context, addr fs.ShardAddr) error {
	s.mu.Lock()
	c := s.mu.undone[addr]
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
