package session

import (
	"context"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// heldLocks records a session's file locks in the order in which they were taken. The leader holds
// locks only in memory, so the session must reassert them after a failover.
type heldLocks struct {
	mu      sync.Mutex
	list    []fs.Lock
	session fs.Meta // the session in which the locks were last asserted
	term    uint64  // the raft term at that time
}

func sameOwner(a, b *fs.Lock) bool {
	return a.Ino == b.Ino && a.Flock == b.Flock && a.Owner == b.Owner
}

// record records that a lock was granted or released.
func (h *heldLocks) record(l fs.Lock) {
	if l.Type == fs.LockClosing {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recordLocked(l)
}

func (h *heldLocks) recordLocked(l fs.Lock) {
	overlap := false
	h.list = slices.DeleteFunc(h.list, func(o fs.Lock) bool {
		if !sameOwner(&o, &l) || o.End < l.Start || l.End < o.Start {
			return false
		}
		covered := l.Start <= o.Start && o.End <= l.End
		overlap = overlap || !covered
		return covered
	})
	if l.Type != fs.Unlock || overlap {
		l.Wait, l.Again = false, true
		h.list = append(h.list, l)
	}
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
	}
	h.session, h.term = s, now
	return lost, nil
}
