package locks

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

var errLost = fs.Errorf("", fs.KindLockLost, "",
	"another mount has taken a lock on the file during an outage of this one; open the file again")

// Suspend lets other sessions take the locks of a silent one. Its waiting requests fail with
// KindUnavailable.
func (t *Table) Suspend(session fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.suspended[session] = true
	for key, f := range t.files {
		t.failWaitersLocked(f, session, fs.E("lock", fs.KindUnavailable, "", nil))
		t.grantLocked(key, f)
	}
	t.notifyLocked()
}

// Resume ends a suspension.
func (t *Table) Resume(session fs.SessionID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.suspended, session)
}

// victimLocked returns the mark of a suspended session that may hold a lock in conflict with want.
// It returns nil if there is none, or if a live session blocks the request anyway.
func (t *Table) victimLocked(key lockKey, want heldLock) *mark {
	if len(t.suspended) == 0 {
		return nil
	}
	f := t.files[key]
	if _, blocked := f.conflict(want, t.suspended); blocked {
		return nil
	}
	if h, blocked := f.conflict(want, nil); blocked {
		return t.marks[key.ino][h.session]
	}
	for _, m := range t.marks[key.ino] {
		if m.inherited && t.suspended[m.session] && m.cover.clashes(&want) {
			return m
		}
	}
	return nil
}

// revokeLocked fences a mark's session, and then releases its locks on the file, which block want.
// Sessions other than mounts need no fence, because their Txs have preconditions.
func (t *Table) revokeLocked(ctx context.Context, m *mark, key lockKey, want heldLock) error {
	if m.storing {
		return t.awaitChangeLocked(ctx)
	}
	if d := m.delegation; d != nil && time.Now().Before(d.until) {
		return t.awaitChangeWithinLocked(ctx, time.Until(d.until))
	}
	if m.reclaims {
		m.lost = true // first, so that no Tx of the session follows the fence in the log
		if err := t.storeLocked([]*mark{m}, nil); err != nil {
			return err
		}
		t.host.Revoked(m.session, m.ino)
	}
	if m.delegation != nil {
		t.takeConflictsLocked(m, key, want)
	} else {
		t.releaseMarkedLocked(m)
	}
	return errStartOver
}

func (t *Table) releaseMarkedLocked(m *mark) {
	t.endDelegationLocked(m)
	m.inherited = false
	for _, key := range m.keys() {
		t.releaseLocked(key, m.session, errLost)
	}
}

// refuseLocked returns the error for a request of a session that has lost its locks on the file.
func (t *Table) refuseLocked(m *mark) error {
	if m.delegation != nil && !m.storing { // a mount that used it would have ended it first
		t.releaseMarkedLocked(m)
	}
	return errLost
}

// acknowledgeLocked lifts a session's fence on a file, if there is one.
func (t *Table) acknowledgeLocked(ctx context.Context, session fs.SessionID, ino fs.Ino) error {
	m := t.marks[ino][session]
	if m == nil || !m.lost {
		return nil
	}
	if m.storing {
		return t.awaitChangeLocked(ctx)
	}
	t.releaseMarkedLocked(m) // the revocation may have failed halfway
	if err := t.storeLocked(nil, []*mark{m}); err != nil {
		return err
	}
	return errStartOver
}

// CheckFence returns KindLockLost if a Tx changes a file on which its session has lost locks, or
// relies on those locks.
func (t *Table) CheckFence(tx *fs.Tx) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.marks) == 0 {
		return nil
	}
	for _, ino := range append(tx.ChangesContent(), tx.Locked...) {
		if m := t.marks[ino][tx.Session]; m != nil && m.lost {
			return errLost
		}
	}
	return nil
}
