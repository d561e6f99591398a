package stripe

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

const (
	// writeTries is how many times a write looks for a placement group that works.
	writeTries = 16
	// writeWait is the pause when no group is writable. It gives the leader time to form groups
	// from the remaining servers.
	writeWait = 50 * time.Millisecond
)

// Write stores data, which is 1 to fs.MaxStripe bytes long, as stripe id, and returns the stripe's
// record for an fs.Commit. On return, at least K+1 shards are durable, or all of them if the scheme
// has fewer; the record's Missing lists any others. If a placement group fails, Write tries
// another.
//
// Write may overwrite the spare capacity of data. The caller must not change data during the call,
// nor afterwards if busy is true: a straggler may still be reading it.
//
// Write returns KindUnavailable if no group is writable, KindNoSpace if the disks are full, and
// KindOther if the ID is already in use.
func (s *Store) Write(
	ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte,
) (st fs.Stripe, busy bool, err error) {
	err = s.retryDuringOutage(ctx, func() error {
		var b bool
		st, b, err = s.write(ctx, id, owner, data)
		busy = busy || b
		return err
	})
	return st, busy, err
}

func (s *Store) write(
	ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte,
) (st fs.Stripe, busy bool, err error) {
	var last error
	timeout, ignoreBackoff := minWriteTimeout, false
	for range writeTries {
		if !s.hasMap() {
			if err := s.Refresh(ctx); err != nil {
				return fs.Stripe{}, busy, err
			}
		}
		pg, done, ok := s.pick(len(data), ignoreBackoff)
		if !ok {
			ignoreBackoff = true // the servers in backoff may only have been busy
			if err := fs.Sleep(ctx, writeWait); err != nil {
				return fs.Stripe{}, busy, err
			}
			if err := s.Refresh(ctx); err != nil {
				return fs.Stripe{}, busy, err
			}
			continue
		}
		w, err := s.put(ctx, pg, id, owner, data, timeout)
		done()
		busy = busy || w.busy
		if err == nil {
			s.recordWrite(pg.Members, w.failed)
			if w.missing != 0 {
				s.cfg.Degraded(id)
			}
			return fs.Stripe{ID: id, PG: pg.ID, Len: uint32(len(data)), Missing: w.missing}, busy, nil
		}
		if ctx.Err() != nil {
			return fs.Stripe{}, busy, ctx.Err()
		}
		// no disk is at fault, and another group would not help
		if fs.KindOf(err) == fs.KindExists {
			return fs.Stripe{}, busy, fs.Errorf("store stripe", fs.KindOther, "",
				"stripe ID %x is already in use, and nothing was overwritten; "+
					"the metadata may be older than the disks: %w", uint64(id), err)
		}
		s.recordWrite(pg.Members, w.failed)
		last, timeout, ignoreBackoff = err, nextWriteTimeout(timeout), false
		// Report the failures now instead of waiting for the servers' next heartbeat. The leader
		// probes the servers itself before it closes their groups.
		if m, err := s.cfg.Maintenance.ReportStatus(ctx, w.failed); err == nil {
			s.SetMap(m)
		}
	}
	if fs.KindOf(last) == fs.KindNoSpace {
		return fs.Stripe{}, busy, last
	}
	if last != nil { // report a disk's error as temporary: other disks may recover soon
		return fs.Stripe{}, busy, fs.Errorf("store stripe", fs.KindUnavailable, "",
			"no placement group can be written: %w", last)
	}
	if s.disksFull(ctx) {
		return fs.Stripe{}, busy, fs.Errorf("store stripe", fs.KindNoSpace, "", "the disks are full; see `wakefs status`")
	}
	return fs.Stripe{}, busy, fs.Errorf("store stripe", fs.KindUnavailable, "",
		"no placement group can be written: too few healthy disks; see `wakefs status`")
}

// disksFull reports whether lack of space is the reason that no group is writable: some group has
// only healthy servers, and one of them is full. If all of them have space, the leader just has not
// received their status yet.
func (s *Store) disksFull(ctx context.Context) bool {
	s.mu.Lock()
	pgs := s.mu.m.PGs
	s.mu.Unlock()
	look := func(id fs.ServerID) (healthy, full bool) {
		store, err := s.cfg.Servers.Server(id)
		if err != nil {
			return false, false
		}
		st, err := store.Status(ctx)
		return err == nil && st.Failed == "", st.Free == 0
	}
	for i := range pgs {
		ok, none := true, false
		for _, id := range pgs[i].Members {
			healthy, full := look(id)
			ok, none = ok && healthy, none || full
		}
		if ok && none {
			return true
		}
	}
	return false
}

// pick chooses a writable group for n bytes, and counts them as in flight until done is called. It
// avoids servers in write backoff unless ignoreBackoff is set.
func (s *Store) pick(n int, ignoreBackoff bool) (pg fs.PG, done func(), ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pgs := s.mu.m.PGs
	if !ignoreBackoff && len(s.mu.writeBackoff) > 0 {
		pgs = s.avoidBackedOffLocked(pgs, time.Now())
	}
	i := conscience.PickPG(pgs, func(id fs.PGID) int64 { return s.mu.load[id] }, s.mu.rng)
	if i < 0 {
		return fs.PG{}, nil, false
	}
	pg = pgs[i]
	s.mu.load[pg.ID] += int64(n)
	return pg, func() {
		s.mu.Lock()
		s.mu.load[pg.ID] -= int64(n)
		s.mu.Unlock()
	}, true
}
