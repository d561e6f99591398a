package client

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/session"
)

// A file fails when its buffered writes must be dropped although programs have it open: its locks
// were lost, one of its writers has lost a lock on another file, or a quota refuses the writes and
// others need their memory. The handles that were open by then return the error for good, so that
// no program goes on as if its writes were there. Read-only handles fail only in the first case. A
// new handle works.

// failures is the record of a file's failures. file.mu guards it.
type failures struct {
	count    int
	last     error
	lockLost int           // the count after the last loss of a lock
	dropping int           // failures whose writes are not dropped yet
	dropped  chan struct{} // closed when dropping returns to 0
}

// Err returns why the handle has failed for good, or nil: KindLockLost, KindQuota or KindCorrupt.
func (h *Handle) Err() error {
	h.f.mu.Lock()
	defer h.f.mu.Unlock()
	return h.errLocked()
}

func (h *Handle) errLocked() error {
	failed := &h.f.mu.failures
	switch {
	case h.failures < failed.lockLost:
		return session.ErrLockLost
	case h.failures < failed.count && h.flags&Write != 0:
		return failed.last
	}
	return nil
}

// beginFailure makes the open handles fail. New ones wait until endFailure.
func (f *file) beginFailure(cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	failed := &f.mu.failures
	failed.count++
	failed.last = cause
	if errors.Is(cause, session.ErrLockLost) {
		failed.lockLost = failed.count
	}
	if fs.KindOf(cause) == fs.KindLockLost {
		f.setUnfinishedLocked("") // the content may be that of the next holder
		f.mu.undecided = true     // the session refuses even to repeat a commit that is in doubt
	}
	if failed.dropping == 0 {
		failed.dropped = make(chan struct{})
	}
	failed.dropping++
}

// dropWrites discards what the failed handles have written. No commit is in flight afterwards, and
// the file is not announced as complete.
func (f *file) dropWrites(ctx context.Context) {
	if f.c.o.Failed != nil {
		f.c.o.Failed(f.ino)
	}
	f.flush.Lock()
	defer f.flush.Unlock()
	f.mu.Lock()
	f.mu.arrival.abandon()
	f.invalidateLocked()
	f.discardAndUnlock(ctx)
}

func (f *file) endFailure() {
	f.mu.Lock()
	defer f.mu.Unlock()
	failed := &f.mu.failures
	failed.dropping--
	if failed.dropping == 0 {
		close(failed.dropped)
	}
}

// awaitFailures waits until the writes of failed handles are dropped. It returns the number of
// failures that a new handle is not concerned with.
func (f *file) awaitFailures(ctx context.Context) (int, error) {
	for {
		f.mu.Lock()
		failed := f.mu.failures
		f.mu.Unlock()
		if failed.dropping == 0 {
			return failed.count, nil
		}
		select {
		case <-failed.dropped:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// failForQuota frees the memory of writes that a quota has refused.
func (f *file) failForQuota(ctx context.Context, refusal error) {
	f.c.o.Log.Warn("dropped writes that a quota has refused, because other files need their memory; "+
		"programs get errors until they open the file again", "ino", f.ino, "err", refusal)
	f.beginFailure(refusal)
	defer f.endFailure()
	f.noteLostWrites()
	f.dropWrites(context.WithoutCancel(ctx))
}

// followLockLosses makes files fail when the session loses locks.
func (c *Client) followLockLosses() {
	c.losses, _ = c.session().(session.LockLosses)
	if c.losses != nil {
		c.losses.OnLockLoss(c.failForLostLock)
	}
}

// failForLostLock fails the file whose locks were lost, unless locked is 0, and the files that the
// losers have open for writing. It does not block, because its caller may be a commit of one.
func (c *Client) failForLostLock(locked fs.Ino) {
	files := c.getFiles(func(f *file) bool { return f.ino != locked && f.hasRefusedWriter() })
	for _, f := range files {
		c.o.Log.Error("a file lock was lost by a program that writes this file too; "+
			"writers get errors until they open it again", "ino", f.ino)
		f.beginFailure(session.ErrWriterLostLock)
	}
	if locked != 0 {
		c.o.Log.Error("a file lock was lost during an outage; programs get errors until they open the file again",
			"ino", locked)
		f := c.get(locked)
		f.beginFailure(session.ErrLockLost)
		files = append(files, f) // last: until its acknowledgement, the commits of the others are refused
	}
	if c.o.Kept != nil {
		for _, f := range files {
			c.o.Kept.writes.Lose(f.ino)
		}
	}
	go func() {
		ctx := context.Background()
		for _, f := range files {
			f.dropWrites(ctx)
			if c.o.Kept != nil {
				c.o.Kept.writes.Settled(f.ino)
			}
			if f.ino == locked {
				c.losses.AcknowledgeLoss(locked)
			}
			f.endFailure()
			c.putAndDiscard(ctx, f)
		}
	}()
}
