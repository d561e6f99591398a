// Package feed is the change feed: a ring buffer of the inodes and dentries that recent Txs have
// changed. Sessions long-poll it (fs.Meta.Changes) to invalidate their caches and to notice new
// scripts.
//
// Unlike package leases, the feed never delays a writer. A reader that falls too far behind, or
// whose position is from another leader, receives the zero fs.Change, which means that anything may
// have changed.
//
// A Feed has one mutex, under which no other lock is taken.
package feed

import (
	"context"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// Feed holds the most recent changes of committed Txs. Each change has a position, one greater than
// that of the previous change. Its methods may be called concurrently.
type Feed struct {
	mu      sync.Mutex
	ring    []entry // position p is at index p % len(ring)
	first   uint64  // position of the oldest entry in the ring
	next    uint64  // position of the next entry
	waiting []*waiter
}

type entry struct {
	session fs.SessionID // the session that made the change
	change  fs.Change
}

type waiter struct {
	session fs.SessionID // the session that waits for the changes of others
	after   uint64       // it has seen, or made, every change before this position
	wake    chan struct{}
}

// New returns a feed that holds size changes. Positions start at base, which must exceed all
// positions of earlier feeds, so that a reader of an earlier feed is detected.
func New(size int, base uint64) *Feed {
	base = max(base, 1)
	return &Feed{ring: make([]entry, size), first: base, next: base}
}

// Add appends a session's changes and wakes the other sessions. A session is not woken by its own
// changes, which would cost a single writer more than the write itself.
func (f *Feed) Add(session fs.SessionID, changes []fs.Change) {
	if len(changes) == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	before := f.next
	for _, c := range changes {
		f.ring[f.next%uint64(len(f.ring))] = entry{session, c}
		f.next++
	}
	if n := uint64(len(f.ring)); f.next-f.first > n {
		f.first = f.next - n
	}
	f.waiting = slices.DeleteFunc(f.waiting, func(w *waiter) bool {
		if w.session == session {
			w.after = f.next // or its own changes would push its position out of the ring
			return false
		}
		w.after = before
		close(w.wake)
		return true
	})
}

// Reset empties the feed, and notifies every reader that anything may have changed.
func (f *Feed) Reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.next++
	f.first = f.next
	for _, w := range f.waiting {
		w.after = f.next - 1
		close(w.wake)
	}
	f.waiting = nil
}

// EndFor returns the position after the newest change that Read would return to a session, or 0 if
// the feed holds none.
func (f *Feed) EndFor(session fs.SessionID) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	for end := f.next; end > f.first; end-- {
		if f.ring[(end-1)%uint64(len(f.ring))].session != session {
			return end
		}
	}
	return 0
}

// maxChanges limits the changes in one response.
const maxChanges = 4096

// Read implements fs.Meta.Changes.
func (f *Feed) Read(ctx context.Context, session fs.SessionID, after uint64) ([]fs.Change, uint64, error) {
	for {
		f.mu.Lock()
		if after == 0 {
			defer f.mu.Unlock()
			return nil, f.next, nil
		}
		if after < f.first || after > f.next {
			defer f.mu.Unlock()
			return []fs.Change{{}}, f.next, nil
		}
		var out []fs.Change
		for ; after < f.next && len(out) < maxChanges; after++ {
			if e := &f.ring[after%uint64(len(f.ring))]; e.session != session {
				out = append(out, e.change)
			}
		}
		if len(out) > 0 {
			f.mu.Unlock()
			return out, after, nil
		}
		w := &waiter{session, after, make(chan struct{})}
		f.waiting = append(f.waiting, w)
		f.mu.Unlock()
		select {
		case <-w.wake: // f has dropped w, so w.after can be read without the lock
			after = w.after
		case <-ctx.Done():
			f.mu.Lock()
			f.waiting = slices.DeleteFunc(f.waiting, func(x *waiter) bool { return x == w })
			f.mu.Unlock()
			return nil, after, fs.E("changes", fs.KindOf(ctx.Err()), "", ctx.Err())
		}
	}
}
