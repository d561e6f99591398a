package stripe

import (
	"context"
	"errors"
	"slices"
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
// has fewer, or all but those that the leader has waived (fs.PG.Absent); the record's Missing lists
// any others. If a placement group fails, Write tries another. After UseRelays, the record may have
// another ID.
//
// Write may overwrite the spare capacity of data. The caller must not change data during the call,
// nor afterwards if busy is true: a straggler may still be reading it.
//
// Write returns KindUnavailable if too few disks work, KindNoSpace if the disks are full and no
// space is being freed, and KindOther if the ID is already in use.
func (s *Store) Write(
	ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte,
) (st fs.Stripe, busy bool, err error) {
	defer s.pacer.end(s.pacer.begin(ctx))
	defer func() { noteIfFull(ctx, err) }()
	s.Waits.Disks.Begin()
	defer func() { s.Waits.Disks.End(err == nil) }()

	if s.proxied {
		st, err = s.writeThroughProxy(ctx, data)
		return st, false, err
	}
	if s.newID == nil || len(data) < minRelayed {
		return s.writeShards(ctx, id, owner, data)
	}
	return s.writeLarge(ctx, id, owner, data)
}

// writeShards is Write without a relay.
func (s *Store) writeShards(
	ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte,
) (st fs.Stripe, busy bool, err error) {
	var wait spaceWait
	for {
		err = s.retryDuringOutage(ctx, func(outage bool) error {
			var b bool
			st, b, err = s.write(ctx, id, owner, data, writeOptions{skipAbsent: true, outage: outage})
			busy = busy || b
			return err
		})
		if wait.begun() && errors.Is(err, errTooFewDisks) { // the full disks are taken for failed
			err = errFull()
		}
		if fs.KindOf(err) != fs.KindNoSpace || !s.awaitSpace(ctx, &wait) {
			return st, busy, err
		}
	}
}

// TryWrite is like Write, but for data that is already stored elsewhere: it does not wait out an
// outage, and does not settle for a single copy.
func (s *Store) TryWrite(
	ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte,
) (st fs.Stripe, busy bool, err error) {
	return s.write(ctx, id, owner, data, writeOptions{})
}

// TryWriteTo is like TryWrite, but uses the given group, even if the leader has closed it because
// its disks are full. It stores all shards or none.
func (s *Store) TryWriteTo(
	ctx context.Context, pg fs.PG, id fs.StripeID, owner fs.Owner, data []byte,
) (st fs.Stripe, busy bool, err error) {
	w, err := s.put(ctx, pg, id, owner, data, putOptions{timeout: singleWriteTimeout, all: true})
	return fs.Stripe{ID: id, PG: pg.ID, Len: uint32(len(data)), WrittenTo: pg.Fingerprint()}, w.busy, err
}

type writeOptions struct {
	skipAbsent bool // groups with absent members may be used
	outage     bool // the caller polls, so there is no need to wait for a writable group
	age        age
}

func (s *Store) write(
	ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte, o writeOptions,
) (st fs.Stripe, busy bool, err error) {
	var last error
	refused := false // the last try has ended with a disk's error, and not with a delay
	timeout, ignoreBackoff := minWriteTimeout, o.outage
	for range writeTries {
		if s.needsMap() {
			if err := s.Refresh(ctx); err != nil {
				return fs.Stripe{}, busy, err
			}
		}
		room := s.awaitRegularRoom(ctx, len(data))
		pg, done, ok := s.pick(len(data), ignoreBackoff, o.skipAbsent, room, o.age)
		if !ok && s.lacksOnlyRoom(len(data), room) {
			return fs.Stripe{}, busy, errFull()
		}
		if !ok && ignoreBackoff {
			refused = false
			if o.outage {
				break
			}
		}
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
		w, err := s.put(ctx, pg, id, owner, data, putOptions{timeout: timeout, all: o.age == agingData})
		done()
		busy = busy || w.busy
		if err == nil {
			s.recordWrite(pg.Members, w.failed)
			if len(w.failed) > 0 {
				s.cfg.Degraded(id)
			}
			return fs.Stripe{
				ID: id, PG: pg.ID, Len: uint32(len(data)), Missing: w.missing, WrittenTo: pg.Fingerprint(),
			}, busy, nil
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
		s.noteFull(w.full)
		last, refused, ignoreBackoff = err, !w.busy, false
		if w.busy {
			timeout *= writeTimeoutGrowth
		}

		// Report the failures now instead of waiting for the servers' next heartbeat. The leader
		// probes the servers itself before it closes their groups.
		if m, err := s.cfg.Maintenance.ReportStatus(ctx, append(w.failed, complaints(w.full)...)); err == nil {
			s.SetMap(m)
		}
	}
	return fs.Stripe{}, busy, s.explainWrite(ctx, last, refused)
}

// pick chooses a writable group for n bytes, and counts them as in flight until done is called. It
// avoids servers in write backoff unless ignoreBackoff is set, groups with absent members unless
// skipAbsent is set, and servers that are known to lack the room.
func (s *Store) pick(n int, ignoreBackoff, skipAbsent bool, room room, a age) (pg fs.PG, done func(), ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pgs := s.mu.m.PGs
	if s.mu.absent && !skipAbsent {
		pgs = slices.DeleteFunc(slices.Clone(pgs), hasAbsent)
	}
	if !ignoreBackoff && len(s.mu.writeBackoff) > 0 {
		pgs = s.avoidBackedOffLocked(pgs, time.Now())
	}
	if len(room) > 0 {
		pgs = s.withRoomLocked(pgs, n, room)
	}
	pgs = forAge(pgs, a)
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
