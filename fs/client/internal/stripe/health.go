package stripe

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// This file holds the policy for slow and failing chunk servers. Reads and writes follow the same
// three steps:
//
//  1. A request has a timeout (readTimeout, stragglerTimeout).
//  2. The timeout is extended for as long as a remote transfer makes progress (progress.go): on a
//     slow link, no other server would be faster.
//  3. After a failure, this process backs off from the server (backoff). Reads reconstruct its
//     shards from parity, and writes choose placement groups without it.
//
// The fault may be in our own link, so the backoff is local. Only the leader excludes a server for
// the whole cluster.

const (
	// A read of a remote shard times out after minReadTimeout plus one second per minReadRate
	// bytes.
	minReadTimeout = time.Second
	minReadRate    = 1 << 20

	// A shard write is never a straggler before minWriteTimeout, because disks do pause. The attempt
	// after a timeout waits writeTimeoutGrowth times as long, so that no disk is too slow for a
	// write that needs it. A write that makes only one attempt has singleWriteTimeout.
	minWriteTimeout    = 500 * time.Millisecond
	writeTimeoutGrowth = 4
	singleWriteTimeout = 8 * time.Second

	// A shard write is a straggler once it takes this many times as long as the slowest one that
	// has finished. The factor is smaller for remote servers, whose progress can be observed.
	localStragglerFactor  = 10
	remoteStragglerFactor = 3

	// The backoff starts at minBackoff and doubles with each failed retry, up to maxBackoff.
	minBackoff = time.Second
	maxBackoff = time.Minute
)

// readTimeout returns the timeout for reading size bytes from a remote server.
func readTimeout(size int) time.Duration {
	return minReadTimeout + time.Duration(size)*time.Second/minReadRate
}

// stragglerTimeout returns how long the pending shards of a stripe (a bit mask) may take in total,
// given the slowest shard that has been stored. remote is nil for shards on local disks.
func stragglerTimeout(least, slowest time.Duration, remote []*transfer, pending uint32) time.Duration {
	for i, t := range remote {
		if pending&(1<<i) != 0 && t == nil {
			return max(least, localStragglerFactor*slowest)
		}
	}
	return max(least, remoteStragglerFactor*slowest)
}

// backoff is a circuit breaker for one server. Reads and writes have one each, because a full or
// read-only disk still serves reads. It is safe for concurrent use, and its zero value is inactive.
type backoff struct {
	period atomic.Pointer[backoffPeriod] // nil if the last request succeeded
}

type backoffPeriod struct {
	until  time.Time
	length time.Duration
}

// active reports whether the server should be avoided.
func (b *backoff) active(now time.Time) bool {
	p := b.period.Load()
	return p != nil && now.Before(p.until)
}

// fail records a failed request. Failures during a backoff period do not extend it, so a burst of
// concurrent requests counts once.
func (b *backoff) fail(now time.Time) {
	last, length := b.period.Load(), minBackoff
	if last != nil {
		if now.Before(last.until) {
			return
		}
		length = min(2*last.length, maxBackoff)
	}
	b.period.CompareAndSwap(last, &backoffPeriod{now.Add(length), length})
}

// reset records a successful request.
func (b *backoff) reset() {
	if b.period.Load() != nil { // avoid writing to a shared cache line on every read
		b.period.Store(nil)
	}
}

// recordWrite updates the write backoff of a group's members after an attempt to store a stripe.
func (s *Store) recordWrite(members []fs.ServerID, failed []fs.ServerStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(failed) == 0 && len(s.mu.writeBackoff) == 0 {
		return
	}
	now := time.Now()
	for _, id := range members {
		if !slices.ContainsFunc(failed, func(f fs.ServerStatus) bool { return f.ID == id }) {
			delete(s.mu.writeBackoff, id)
			continue
		}
		if s.mu.writeBackoff[id] == nil {
			s.mu.writeBackoff[id] = new(backoff)
		}
		s.mu.writeBackoff[id].fail(now)
	}
}

// avoidBackedOffLocked returns the groups that have no member in write backoff.
func (s *Store) avoidBackedOffLocked(pgs []fs.PG, now time.Time) []fs.PG {
	backedOff := func(id fs.ServerID) bool {
		b := s.mu.writeBackoff[id]
		return b != nil && b.active(now)
	}
	return slices.DeleteFunc(slices.Clone(pgs), func(pg fs.PG) bool {
		return slices.ContainsFunc(pg.Members, backedOff)
	})
}
