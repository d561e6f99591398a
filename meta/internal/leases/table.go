package leases

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Table tracks which sessions may have cached which items. Its methods may be called concurrently.
type Table struct {
	seed   maphash.Seed
	active atomic.Int32 // len(holders) + len(unclaimed), for reading without mu

	mu           sync.Mutex
	holders      map[fs.SessionID]*holder
	recent       [256]uint64             // keys of the latest changes; position p is at p % len
	nextChange   uint64                  // position of the next change
	unclaimed    map[fs.SessionID]string // names of caching sessions that have not registered yet
	oldLeasesEnd time.Time               // when the previous leader's leases have expired
	lockGraceEnd time.Time               // until when unclaimed sessions may reclaim their locks
}

// holder is a session that caches metadata under a lease. Table.mu guards its fields.
type holder struct {
	id          fs.SessionID
	registered  bool                // it has polled in this term; see Table.expect
	cached      map[uint64]struct{} // keys of the items that it may have cached
	invalidated map[uint64]recall   // by key, each unconfirmed invalidation
	limited     bool                // it never overflows; see Table.Admit
	overflowed  bool                // too much to track: it may have cached anything
	openReads   int                 // reads in trackAll; it may cache anything meanwhile
	leaseEnd    time.Time           // when it stops using its cache, unless it renews
	delays      delays
	unknownName uint64 // the position after the last invalidation of a name that was not in cached

	// By writer, the unconfirmed position that its changes wait for.
	awaitedBy map[fs.SessionID]uint64

	queue     []fs.Change   // invalidations from position confirmed on
	next      uint64        // the position after the queue
	confirmed uint64        // it has confirmed all invalidations before this position
	queued    chan struct{} // closed when next advances; nil if no poll waits
	progress  chan struct{} // closed when confirmed advances
	removed   chan struct{} // closed when it is removed from the table
}

// A recall is an invalidation that has been queued.
type recall struct {
	after uint64    // the position after it
	until time.Time // the end of the lease then; a later one is valid only once it is processed
}

// maxTracked limits the keys per holder. Mounts clear their caches long before they reach it.
const maxTracked = 4 * fs.MaxLeased

// New returns an empty table.
func New() *Table {
	return &Table{seed: maphash.MakeSeed(), holders: map[fs.SessionID]*holder{}}
}

// Active reports whether any session may be caching metadata.
func (t *Table) Active() bool { return t.active.Load() > 0 }

// Lead starts a term with the given sessions. The previous leader granted no lease after since. No
// change is acknowledged until every caching session has registered or those leases have expired.
func (t *Table) Lead(sessions []fs.SessionInfo, since time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resignLocked()
	t.unclaimed, t.oldLeasesEnd = map[fs.SessionID]string{}, since.Add(fs.LeaseExpiry)
	t.lockGraceEnd = time.Now().Add(lockGrace)
	for _, s := range sessions {
		if s.Kind().Caches() {
			t.unclaimed[s.ID] = s.Name
		}
	}
	t.active.Store(int32(len(t.unclaimed))) // Invalidate drops those that never register
}

// Resign removes all holders. Their polls end, and they must register with the next leader.
func (t *Table) Resign() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resignLocked()
}

func (t *Table) resignLocked() {
	for _, h := range t.holders {
		close(h.removed)
	}
	t.holders, t.unclaimed, t.lockGraceEnd = map[fs.SessionID]*holder{}, nil, time.Time{}
	t.countLocked()
}

// SessionOpened is called for each new session. An unclaimed session with the same name belonged to
// an earlier process of that mount, and is no longer waited for.
func (t *Table) SessionOpened(name string) {
	if t.active.Load() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, n := range t.unclaimed {
		if n == name {
			delete(t.unclaimed, id)
		}
	}
	t.countLocked()
}

// SessionResumed is called when a new process continues a session. A sole mount never registers,
// and no other can take its locks, so it is no longer waited for.
func (t *Table) SessionResumed(id fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.unclaimed) == 1 && len(t.holders) == 0 {
		delete(t.unclaimed, id)
		t.countLocked()
	}
}

// SessionEnded removes a session.
func (t *Table) SessionEnded(id fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.unclaimed, id)
	if h := t.holders[id]; h != nil {
		delete(t.holders, id)
		h.confirmed = h.next // it has no cache any more
		close(h.removed)
		t.countLocked()
	}
}

func (t *Table) countLocked() { t.active.Store(int32(len(t.holders) + len(t.unclaimed))) }

// expect tracks a session even if it has not registered. Its reads may reach a new leader while its
// poll still waits at the old one, and it then caches the responses. It cannot be sent
// invalidations, so changes of what it reads wait until its lease has expired.
func (t *Table) expect(id fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.holderLocked(id)
}

// Admit reports whether more may be tracked for a session that is not trusted. If not, the session
// is told to start over. It must not overflow, because every change would then wait for it.
func (t *Table) Admit(id fs.SessionID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holderLocked(id)
	h.limited = true
	if len(h.cached)+len(h.queue) <= maxTracked {
		return true
	}
	h.startOver()
	return false
}

// StartOver tells a session to clear its cache and to register again.
func (t *Table) StartOver(id fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.holders[id]; h != nil {
		h.startOver()
	}
}

func (h *holder) startOver() {
	if h.registered {
		h.registered = false
		h.advance()
	}
}

// holderLocked returns a session's holder, and adds one if there is none.
func (t *Table) holderLocked(id fs.SessionID) *holder {
	if t.holders[id] == nil {
		t.holders[id] = &holder{
			id: id, cached: map[uint64]struct{}{}, invalidated: map[uint64]recall{}, awaitedBy: map[fs.SessionID]uint64{},
			progress: make(chan struct{}), removed: make(chan struct{}),
		}
		t.countLocked()
	}
	return t.holders[id]
}

// register adds or resets a holder with an empty cache, and returns its position.
func (t *Table) register(id fs.SessionID) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.unclaimed, id)
	h := t.holderLocked(id)
	t.countLocked()
	h.registered = true
	h.cached, h.invalidated, h.overflowed, h.queue = map[uint64]struct{}{}, map[uint64]recall{}, false, nil
	// This may be a delayed request from a dead connection. A new position makes the live poll
	// start over too, since nothing that it has cached is tracked any more.
	h.advance()
	t.confirmLocked(h, h.next)
	return h.next
}

func (t *Table) confirmLocked(h *holder, done uint64) {
	if done > h.confirmed {
		h.confirmed = done
		maps.DeleteFunc(h.invalidated, func(_ uint64, r recall) bool { return r.after <= done })
		maps.DeleteFunc(h.awaitedBy, func(_ fs.SessionID, at uint64) bool { return at <= done })
		close(h.progress)
		h.progress = make(chan struct{})
	}
}

// Poll implements fs.Meta.Recalls: it confirms the invalidations before done, and waits for more.
// After a reconnect the dead connection's poll may still be waiting beside the live one, so a
// response consumes nothing. Only the next confirmation does.
func (t *Table) Poll(ctx context.Context, id fs.SessionID, done uint64) ([]fs.Change, uint64, error) {
	return t.poll(ctx, id, done, false)
}

// PollKnown is like Poll, but tells the session no name that was not tracked for it. The session
// must start over instead.
func (t *Table) PollKnown(ctx context.Context, id fs.SessionID, done uint64) ([]fs.Change, uint64, error) {
	return t.poll(ctx, id, done, true)
}

func (t *Table) poll(ctx context.Context, id fs.SessionID, done uint64, onlyKnown bool) ([]fs.Change, uint64, error) {
	if done == 0 {
		return nil, t.register(id), nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for h := t.holders[id]; h != nil && h.registered && h == t.holders[id] && h.confirmed <= done && done <= h.next; {
		h.queue = h.queue[done-h.confirmed:]
		t.confirmLocked(h, done)
		if onlyKnown && h.unknownName > done {
			break
		}
		if len(h.queue) > 0 {
			return slices.Clone(h.queue), h.next, nil
		}
		if h.queued == nil {
			h.queued = make(chan struct{})
		}
		news := h.queued
		h.queue = nil
		t.mu.Unlock()
		select {
		case <-news:
		case <-h.removed:
		case <-ctx.Done():
		}
		t.mu.Lock()
		if err := ctx.Err(); err != nil {
			return nil, done, fs.E("recalls", fs.KindOf(err), "", err)
		}
	}
	return []fs.Change{{}}, 0, nil // it must clear its cache and register again
}

// Renew extends a session's lease. The lease is valid once the session has processed all
// invalidations before the returned position. It returns 0 if the session is not registered.
func (t *Table) Renew(id fs.SessionID) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holders[id]
	if h == nil || !h.registered {
		return 0
	}
	h.leaseEnd = time.Now().Add(fs.LeaseExpiry)
	return h.next
}

// Registered reports whether a session has registered in this term.
func (t *Table) Registered(id fs.SessionID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holders[id]
	return h != nil && h.registered
}

// HasOthers reports whether a session other than id has been seen to cache in this term.
func (t *Table) HasOthers(id fs.SessionID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	others := len(t.holders)
	if t.holders[id] != nil {
		others--
	}
	return others > 0
}

// lockGrace is how long sessions have to reclaim those file locks at a new leader that have no mark
// in the log. The only mount of a single node needs none, and a sole voter may lose its last. It
// must exceed fs.DelegationTTL.
const lockGrace = 2 * time.Second

// AwaitLockReclaim waits until no session can hold a file lock that this leader does not know
// about.
func (t *Table) AwaitLockReclaim(ctx context.Context) error {
	for t.active.Load() > 0 {
		t.mu.Lock()
		wait := len(t.unclaimed) > 0 && time.Now().Before(t.lockGraceEnd)
		t.mu.Unlock()
		if !wait {
			return nil
		}
		if err := fs.Sleep(ctx, 5*time.Millisecond); err != nil {
			return fs.E("lock", fs.KindInterrupted, "", err)
		}
	}
	return nil
}

// ownLockGrace is how much longer a session's own requests wait for it to reclaim its locks.
const ownLockGrace = 30 * time.Second

// AwaitOwnReclaim waits until a caching session has registered, which follows the reclaiming of its
// locks. If it is late, its programs would otherwise take each other's locks.
func (t *Table) AwaitOwnReclaim(ctx context.Context, id fs.SessionID) error {
	for {
		t.mu.Lock()
		h := t.holders[id]
		wait := (h == nil || !h.registered) && time.Since(t.lockGraceEnd) < ownLockGrace
		t.mu.Unlock()
		if !wait {
			return nil
		}
		if err := fs.Sleep(ctx, 5*time.Millisecond); err != nil {
			return fs.E("lock", fs.KindInterrupted, "", err)
		}
	}
}

// enqueue queues an invalidation.
func (h *holder) enqueue(c fs.Change) {
	h.queue = append(h.queue, c)
	h.advance()
}

// advance moves to the next position and wakes the polls.
func (h *holder) advance() {
	h.next++
	if h.queued != nil {
		close(h.queued)
		h.queued = nil
	}
}
