package session

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
)

// heldLocks records a session's file locks. The leader holds locks only in memory, so the session
// must reassert them after a failover. The record never has more than the leader has granted: a
// lock is added after its request, and removed or weakened before it.
type heldLocks struct {
	passes atomic.Uint64 // counts the times that reassert has sent the list; changed under mu

	mu      sync.Mutex
	list    []fs.Lock    // those of one owner do not overlap
	kept    *lockRecords // nil without kept memory
	session fs.Meta      // the session in which the locks were last asserted
	term    uint64       // the raft term at that time
}

func sameOwner(a, b *fs.Lock) bool {
	return a.Ino == b.Ino && a.Flock == b.Flock && a.Owner == b.Owner
}

// record records that a lock was granted or released.
func (h *heldLocks) record(l fs.Lock) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recordLocked(l)
}

// recordSince is like record, for a request that began after a number of passes. It returns false
// if the request must be repeated: a later pass has omitted the lock, or put back a weaker one.
func (h *heldLocks) recordSince(passes uint64, l fs.Lock) bool {
	if l.Type == fs.LockClosing {
		return true
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.passes.Load() != passes {
		return false
	}
	h.recordLocked(l)
	return true
}

func (h *heldLocks) recordLocked(l fs.Lock) {
	var rest []fs.Lock
	h.list = slices.DeleteFunc(h.list, func(o fs.Lock) bool {
		if !overlap(&o, &l) {
			return false
		}
		if left := o; o.Start < l.Start {
			left.End = l.Start - 1
			rest = append(rest, left)
		}
		if right := o; o.End > l.End {
			right.Start = l.End + 1
			rest = append(rest, right)
		}
		return true
	})
	h.list = append(h.list, rest...)
	if l.Type != fs.Unlock {
		l.Wait, l.Again = false, true
		h.list = append(h.list, l)
	}
	h.kept.save(ownerOf(&l), h.list)
}

func overlap(a, b *fs.Lock) bool { return sameOwner(a, b) && a.Start <= b.End && b.Start <= a.End }

// surrender weakens the locks that a request may give up, and returns them as they were.
func (h *heldLocks) surrender(want fs.Lock) (before []fs.Lock) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, l := range h.list {
		downgrades := l.Type == fs.LockWrite && want.Type == fs.LockRead
		// flock(2) releases the old lock when a conversion has to wait
		converts := l.Type == fs.LockRead && want.Type == fs.LockWrite && want.Flock && want.Wait
		if overlap(&l, &want) && (downgrades || converts) {
			l.Start, l.End = max(l.Start, want.Start), min(l.End, want.End)
			before = append(before, l)
		}
	}
	for _, l := range before {
		l.Type = fs.Unlock
		if want.Type == fs.LockRead {
			l.Type = fs.LockRead
		}
		h.recordLocked(l)
	}
	return before
}

// reassert takes all recorded locks again if the session or the term has changed. It drops and
// returns the locks that another owner has taken in the meantime.
func (h *heldLocks) reassert(ctx context.Context, s fs.Meta) (lost []fs.Lock, err error) {
	now, err := term(ctx, s)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.session == s && h.term == now {
		return nil, nil
	}
	defer h.passes.Add(1)
	for _, l := range h.list {
		switch err := s.Lock(ctx, l); fs.KindOf(err) {
		case fs.KindLast: // no error
		case fs.KindWouldBlock:
			lost = append(lost, l)
		default:
			return lost, err
		}
	}
	for i := range lost {
		h.list = slices.DeleteFunc(h.list, func(o fs.Lock) bool { return o == lost[i] })
		h.kept.save(ownerOf(&lost[i]), h.list)
	}
	h.session, h.term = s, now
	return lost, nil
}
