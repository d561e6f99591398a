package locks

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A flock or OFD lock ends with the last close of its open file. A mount learns that a close was
// the last only after it has returned, so the program, or one that it has told, could find the lock
// still held. The mount therefore announces each such close (fs.LockClosing), and a request that
// would be refused because of that lock first waits for its release.

// releaseWithin is how long after a close its release may take. If none comes, another descriptor
// is still open.
const releaseWithin = 300 * time.Millisecond

// closing is an announced close.
type closing struct {
	until time.Time
	ended chan struct{} // closed when the owner's locks change
}

// announceClose records that an owner's locks on a file may be about to end.
func (t *Table) announceClose(key lockKey, o lockOwner) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.files[key]
	if f == nil || !slices.ContainsFunc(f.held, func(h heldLock) bool { return h.lockOwner == o }) {
		return
	}
	if f.closing == nil {
		f.closing = map[lockOwner]*closing{}
	}
	if f.closing[o] == nil {
		f.closing[o] = &closing{ended: make(chan struct{})}
	}
	f.closing[o].until = time.Now().Add(releaseWithin)
}

// endClosing wakes the requests that wait for an owner's announced close.
func (f *fileLocks) endClosing(o lockOwner) {
	if c := f.closing[o]; c != nil {
		close(c.ended)
		delete(f.closing, o)
	}
}

// closingConflicts returns the announced closes of the locks that conflict with want, unless
// another lock conflicts too.
func (t *Table) closingConflicts(key lockKey, want heldLock) []closing {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.files[key]
	if f == nil || len(f.closing) == 0 || want.typ == fs.Unlock {
		return nil
	}
	var awaited []closing
	for i := range f.held {
		if h := &f.held[i]; h.excludes(&want) {
			c := f.closing[h.lockOwner]
			if c == nil || !time.Now().Before(c.until) {
				return nil
			}
			awaited = append(awaited, *c)
		}
	}
	return awaited
}

// awaitClosing waits for the closingConflicts of want. Closes that are announced later do not
// prolong the wait.
func (t *Table) awaitClosing(ctx context.Context, key lockKey, want heldLock) error {
	for _, c := range t.closingConflicts(key, want) {
		select {
		case <-c.ended:
		case <-time.After(time.Until(c.until)):
		case <-ctx.Done():
			return fs.E("lock", fs.KindOf(ctx.Err()), "", ctx.Err())
		}
	}
	return nil
}
