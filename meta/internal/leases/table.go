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

// keepers knows which sessions may have kept what they read, so that a change by another one is acknowledged only when they have let go of it, or
// their lease is over. It is the leader's, in memory.
type Table struct {
	seed   maphash.Seed
	active atomic.Int32 // sessions that keep

	mu           sync.Mutex
	holders      map[fs.SessionID]*holder
	recent       [256]uint64             // keys of what changed last: that at position p at p % len
	nextChange   uint64                  // position of the next
	unclaimed    map[fs.SessionID]string // names; they kept under the leader before, and have not come here yet
	oldLeasesEnd time.Time               // when that does not matter any more
	lockGraceEnd time.Time               // until then they may still say which locks they had
}

// holder is a session that keeps what it reads.
type holder struct {
	id          fs.SessionID
	cached      map[uint64]struct{} // what it may have kept, by key: see inode and entry
	invalidated map[uint64]uint64   // what it was told to forget and may not have yet, and the position behind that
	overflowed  bool                // it may have kept anything
	openReads   int                 // reads of which nobody knows yet what they tell: while there are any, it may keep anything
	leaseEnd    time.Time           // its lease: when it stops to use what it keeps, unless it asks before
	delays      delays              // of changes, for it

	awaitedBy map[fs.SessionID]uint64 // the position that a session's changes wait for, until done reaches it

	queue     []fs.Change   // changes from position done on; a response may be lost, so they stay
	next      uint64        // position behind queue
	confirmed uint64        // all before it is forgotten there
	queued    chan struct{} // closed when next grows; nil: no poll waits
	progress  chan struct{} // closed when done grows
	removed   chan struct{} // closed when it is not a keeper here any more
}

// maxTracked bounds what is known of a session. Mounts begin anew long before.
const maxTracked = 4 * fs.MostKept

// New returns an empty table.
func New() *Table {
	return &Table{seed: maphash.MakeSeed(), holders: map[fs.SessionID]*holder{}}
}

// Active reports whether any session may be caching metadata.
func (t *Table) Active() bool { return t.active.Load() > 0 }

// Lead begins anew: those who kept things under the leader before, who answered nobody after since, have to come, or their time to end, before
// anything changes.
func (t *Table) Lead(sessions []fs.SessionInfo, since time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resignLocked()
	t.unclaimed, t.oldLeasesEnd = map[fs.SessionID]string{}, since.Add(fs.KeptFor)
	t.lockGraceEnd = time.Now().Add(lockGrace)
	for _, s := range sessions {
		if s.Kind().Caches() {
			t.unclaimed[s.ID] = s.Name
		}
	}
	t.active.Store(int32(len(t.unclaimed))) // until the first change after that finds out
}

// Resign ends what is kept under this leader: who waits to be told of changes must ask the next one.
func (t *Table) Resign() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resignLocked()
}

func (t *Table) resignLocked() {
	for _, h := range t.holders {
		close(h.removed)
	}
	t.holders, t.unclaimed = map[fs.SessionID]*holder{}, nil
	t.countLocked()
}

// SessionOpened hears of a new session: one of the same mount is of an earlier life of it.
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

// SessionEnded forgets a session.
func (t *Table) SessionEnded(id fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.unclaimed, id)
	if h := t.holders[id]; h != nil {
		delete(t.holders, id)
		h.confirmed = h.next // it keeps nothing any more
		close(h.removed)
		t.countLocked()
	}
}

func (t *Table) countLocked() { t.active.Store(int32(len(t.holders) + len(t.unclaimed))) }

// register takes in a session that has kept nothing yet.
func (t *Table) register(id fs.SessionID) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.unclaimed, id)
	h := t.holders[id]
	if h == nil {
		h = &holder{id: id, awaitedBy: map[fs.SessionID]uint64{}, progress: make(chan struct{}), removed: make(chan struct{})}
		t.holders[id] = h
		t.countLocked()
	}
	h.cached, h.invalidated, h.overflowed, h.queue = map[uint64]struct{}{}, map[uint64]uint64{}, false, nil
	// The request may be a late one from a dead connection. A new position makes the live poll
	// begin anew too, since nothing that it has cached is tracked any more.
	h.advance()
	t.confirmLocked(h, h.next)
	return h.next
}

func (t *Table) confirmLocked(h *holder, done uint64) {
	if done > h.confirmed {
		h.confirmed = done
		maps.DeleteFunc(h.invalidated, func(_, at uint64) bool { return at <= done })
		maps.DeleteFunc(h.awaitedBy, func(_ fs.SessionID, at uint64) bool { return at <= done })
		close(h.progress)
		h.progress = make(chan struct{})
	}
}

// Poll implements fs.Meta.Recalls. After a reconnect the poll of the dead connection may still be
// waiting beside the live one, so a response consumes nothing: only the next done does.
func (t *Table) Poll(ctx context.Context, id fs.SessionID, done uint64) ([]fs.Change, uint64, error) {
	if done == 0 {
		return nil, t.register(id), nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for h := t.holders[id]; h != nil && h == t.holders[id] && h.confirmed <= done && done <= h.next; {
		h.queue = h.queue[done-h.confirmed:]
		t.confirmLocked(h, done)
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
	return []fs.Change{{}}, 0, nil // it has to begin anew
}

// Renew lets a session use what it keeps for a while, once it has forgotten all that it is told before a position. 0: it keeps nothing here.
func (t *Table) Renew(id fs.SessionID) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holders[id]
	if h == nil {
		return 0
	}
	h.leaseEnd = time.Now().Add(fs.KeptFor)
	return h.next
}

// lockGrace is how long sessions that a new leader does not know yet have to tell it of their locks.
const lockGrace = 2 * time.Second

// AwaitLockReclaim returns when nobody can have a lock any more that is not known here.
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

// enqueue puts a change in line for a session.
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
