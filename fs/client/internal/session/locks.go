package session

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// heldLocks records a session's file locks. The leader holds locks only in memory, so the session
// must reassert them after a failover. The record never has more than the leader has granted: a
// lock is added after its request, and removed or weakened before it.
type heldLocks struct {
	// passes counts the events that outdate a response in flight: reassert has sent the list,
	// locks were lost, or a fence was lifted. It is changed under mu.
	passes  atomic.Uint64
	session atomic.Uint64 // the ID of the session that has the locks; changed under mu
	lost    sync.Map      // the files whose loss is not acknowledged yet; added under mu

	flights flights // requests begin under mu
	holders holders // changed under mu

	mu     requestMutex
	list   []fs.Lock    // those of one owner do not overlap
	kept   *lockRecords // nil without kept memory
	term   uint64       // the raft term in which the locks were last asserted
	onLoss func(fs.Ino) // may be nil; see LockLosses

	delegations map[fs.Ino]*delegation
	asked       chan struct{} // signals a request for one; nil unless RunDelegations runs
}

// Lock implements fs.Meta.
func (r *reconnecting) Lock(ctx context.Context, want fs.Lock) error {
	h := &r.locks
	if want.Type == fs.LockClosing {
		_, err := r.request(ctx, want)
		return err
	}
	if err := h.mu.lockUnlessEnded(ctx); err != nil {
		return err
	}
	if want.Type == fs.Unlock {
		defer h.mu.Unlock()
		err := r.unlockLocked(ctx, want)
		h.updateHoldersLocked(&want)
		return err
	}
	if done, err := r.useDelegationLocked(ctx, want); done || err != nil {
		h.updateHoldersLocked(&want)
		h.mu.Unlock()
		return err
	}
	alone := h.flights.begin(want.Ino)
	defer h.flights.end(want.Ino)
	want.Keep = alone && r.mayKeepLocked(&want)
	before := h.surrenderLocked(want)
	h.mu.Unlock()
	for {
		pass := h.passes.Load()
		g, err := r.request(ctx, want)
		failed := err != nil && fs.KindOf(err) != fs.KindLockLost
		if failed && want.Type == fs.LockRead { // a failed downgrade changes nothing
			for _, l := range before {
				h.record(l)
			}
		}
		if err != nil || h.recordSince(pass, want, g) {
			return err
		}
	}
}

// grant is what comes with a lock.
type grant struct {
	delegation fs.DelegationID // 0 if there is none
	sent       time.Time       // when the lock was requested
}

// request makes an ordinary request other than an unlock.
func (r *reconnecting) request(ctx context.Context, want fs.Lock) (grant, error) {
	return retry(ctx, r, func(s fs.Meta) (g grant, err error) {
		err = r.locks.unlessLost(ctx, s, []fs.Ino{want.Ino}, func() (err error) {
			leader, delegates := s.(fs.Delegator)
			if !want.Keep || !delegates {
				return r.locks.send(ctx, s, want)
			}
			if err := r.locks.checkFrozen(); err != nil {
				return err
			}
			g.sent = time.Now()
			g.delegation, err = leader.LockAndKeep(ctx, want)
			return err
		})
		return g, err
	})
}

// unlockLocked holds the mutex throughout, so that reassert cannot retake a lock that was just
// released.
func (r *reconnecting) unlockLocked(ctx context.Context, l fs.Lock) error {
	h := &r.locks
	done, err := r.useDelegationLocked(ctx, l)
	if done {
		return err
	}
	held := h.holdsLocked(l.Ino)
	h.recordLocked(l)
	if err != nil {
		return err
	}
	h.flights.disturb(l.Ino)
	_, err = retry(ctx, r, func(s fs.Meta) (struct{}, error) { return struct{}{}, h.send(ctx, s, l) })
	if fs.KindOf(err) != fs.KindLockLost {
		return err
	}
	if !held {
		return nil
	}
	h.loseLocked(l.Ino)
	return err
}

// send makes one request, unless the next process would not know of it.
func (h *heldLocks) send(ctx context.Context, s fs.Meta, l fs.Lock) error {
	if err := h.checkFrozen(); err != nil {
		return err
	}
	l.Keep = false
	return s.Lock(ctx, l)
}

// checkFrozen fails if the record in kept memory may lack changes of the list.
func (h *heldLocks) checkFrozen() error {
	if h.kept != nil && h.kept.memory.Frozen() {
		return errFrozen
	}
	return nil
}

func (h *heldLocks) holdsLocked(ino fs.Ino) bool {
	return slices.ContainsFunc(h.list, func(l fs.Lock) bool { return l.Ino == ino })
}

// heldLocked returns the locks that programs hold on a file.
func (h *heldLocks) heldLocked(ino fs.Ino) (held []fs.Lock) {
	for _, l := range h.list {
		if l.Ino == ino {
			held = append(held, l)
		}
	}
	return held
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
func (h *heldLocks) recordSince(passes uint64, l fs.Lock, g grant) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.passes.Load() != passes {
		return false
	}
	h.recordLocked(l)
	h.updateHoldersLocked(&l)
	h.adoptLocked(l, g.delegation, g.sent)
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
		l.Wait = false
		l.Keep = false
		l.Again = true
		h.list = append(h.list, l)
	}
	h.kept.save(ownerOf(&l), h.list)
}

func overlap(a, b *fs.Lock) bool { return sameOwner(a, b) && a.Start <= b.End && b.Start <= a.End }

// surrenderLocked weakens the locks that a request may give up, and returns them as they were.
func (h *heldLocks) surrenderLocked(want fs.Lock) (before []fs.Lock) {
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

// reassert takes all recorded locks again, if the term has changed or always is set. Those that the
// leader refuses are lost.
func (h *heldLocks) reassert(ctx context.Context, s fs.Meta, always bool) error {
	now, err := term(ctx, s)
	if err != nil {
		return err
	}
	h.follow(s)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.term == now && !always {
		return nil
	}
	defer h.passes.Add(1)
	if err := h.returnAllLocked(ctx, s); err != nil {
		return err
	}
	lost := map[fs.Ino]bool{}
	for _, l := range slices.Clone(h.list) {
		if lost[l.Ino] {
			continue
		}
		switch err := s.Lock(ctx, l); fs.KindOf(err) {
		case fs.KindLast: // no error
		case fs.KindLockLost, fs.KindWouldBlock: // the latter if the lock had no mark
			lost[l.Ino] = true
			h.loseLocked(l.Ino)
		default:
			return err
		}
	}
	h.term = now
	return nil
}
