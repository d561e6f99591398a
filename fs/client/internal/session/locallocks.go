package session

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// A leader of release 0.4.0 or earlier refuses all lock requests of a mount with a read-only token.
// The session then grants locks by itself, so they apply only within the mount. They are recorded
// like others, and so are asserted at the next leader.

// refusesLocks reports whether the error of a lock request comes from such a leader.
func refusesLocks(err error) bool { return fs.KindOf(err) == fs.KindReadOnly }

// lockLocally grants a request once no other owner in the session is in its way.
func (h *heldLocks) lockLocally(ctx context.Context, want fs.Lock) error {
	for {
		if err := h.mu.lockUnlessEnded(ctx); err != nil {
			return err
		}
		free := h.conflictLocked(want).Type == fs.Unlock
		if free {
			h.recordLocked(want)
			h.updateHoldersLocked(&want)
		}
		h.mu.Unlock()
		if free {
			return nil
		}
		if !want.Wait {
			return fs.E("lock", fs.KindWouldBlock, "", nil)
		}
		if err := fs.Sleep(ctx, retryDelay); err != nil {
			return fs.E("lock", fs.KindInterrupted, "", err)
		}
	}
}

// testLocally is fs.Meta.TestLock among the owners of the session.
func (h *heldLocks) testLocally(ctx context.Context, want fs.Lock) (fs.Lock, error) {
	if err := h.mu.lockUnlessEnded(ctx); err != nil {
		return fs.Lock{}, err
	}
	defer h.mu.Unlock()
	return h.conflictLocked(want), nil
}

// conflictLocked returns another owner's lock that excludes want, or one of type fs.Unlock.
func (h *heldLocks) conflictLocked(want fs.Lock) fs.Lock {
	for _, l := range h.heldLocked(want.Ino) {
		rival := l.Flock == want.Flock && l.Owner != want.Owner
		overlaps := l.Start <= want.End && want.Start <= l.End
		exclusive := l.Type == fs.LockWrite || want.Type == fs.LockWrite
		if rival && overlaps && exclusive {
			return l
		}
	}
	want.Type = fs.Unlock
	return want
}
