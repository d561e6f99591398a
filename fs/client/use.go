package client

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A mount tells the leader which files it has open for writing, and which deleted files it
// still reads; see fs.Use. The record travels with the Tx that creates, truncates or announces the
// file, and has a Tx of its own only if there is no other. file.flush orders these Txs.

// useUnknown is the use of a file while a Tx that changes it is in flight, or after that has
// failed.
const useUnknown = fs.UseUnchanged

func (c *Client) recordsUse() bool { return c.o.Shared != nil || c.o.RecordsWriters }

// holdsAtClose reports whether only the last release announces a file.
func (c *Client) holdsAtClose() bool { return c.recordsUse() || c.remote() }

// useChangeLocked returns the use that the leader must be told of, or fs.UseUnchanged.
func (f *file) useChangeLocked() fs.Use {
	use := fs.UseNone
	switch {
	case !f.c.recordsUse():
	case f.mu.writers > 0 && (f.mu.closing || f.onlyDelayedLocked()):
		use = fs.UseClosing
	case f.mu.writers > 0 || f.mu.opening > 0:
		use = fs.UseWrite
	case f.mu.pinned && f.mu.handles > 0:
		use = fs.UseRead
	}
	if use == f.mu.use {
		return fs.UseUnchanged
	}
	return use
}

// propose proposes a Tx whose last operation is about the file, along with any change of its use.
// The caller holds f.flush.
func (f *file) propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	f.mu.Lock()
	before := f.mu.use
	if tx.Use == fs.UseUnchanged {
		tx.Use = f.useChangeLocked()
	}
	if tx.Use != fs.UseUnchanged {
		f.mu.use = useUnknown
	}
	f.mu.Unlock()
	res, err := f.c.proposeTx(ctx, tx, wait)
	f.mu.Lock()
	defer f.mu.Unlock()
	refused := err != nil && !fs.Undecided(err) && fs.KindOf(err) != fs.KindLockLost
	switch {
	case tx.Use == fs.UseUnchanged:
	case err == nil:
		f.mu.use = tx.Use
	case refused:
		f.mu.use = before
	}
	return res, err
}

// recordUse brings the leader's record up to date. It is no error if the file is gone, or if the
// leader takes no Tx from this mount for lack of space or rights.
func (f *file) recordUse(ctx context.Context, wait fs.Wait) error {
	return f.recordUseIf(ctx, nil, wait)
}

// recordUseIf is like recordUse. It returns KindConflict unless the file has the given names once
// the record is up to date.
func (f *file) recordUseIf(ctx context.Context, named []fs.Pre, wait fs.Wait) error {
	if f.useIsCurrent() {
		return f.c.checkNames(ctx, named)
	}
	return unlessUnrecordable(f.updateUse(ctx, named, wait))
}

func (f *file) useIsCurrent() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.useChangeLocked() == fs.UseUnchanged
}

func (f *file) updateUse(ctx context.Context, named []fs.Pre, wait fs.Wait) error {
	return f.c.finish(ctx, func(ctx context.Context) error { return f.recordUseNow(ctx, named, wait) })
}

func unlessUnrecordable(err error) error {
	switch fs.KindOf(err) {
	case fs.KindNotFound, fs.KindNoSpace, fs.KindReadOnly:
		return nil
	}
	return err
}

func (f *file) recordUseNow(ctx context.Context, named []fs.Pre, wait fs.Wait) error {
	f.flush.Lock()
	defer f.flush.Unlock()
	tx := f.c.newTx(nil, fs.UseOp(f.ino))
	tx.Pre = named
	f.mu.Lock()
	tx.Use = f.useChangeLocked()
	if tx.Use == fs.UseUnchanged {
		f.mu.Unlock()
		return f.c.checkNames(ctx, named)
	}
	f.mu.use = useUnknown
	f.mu.Unlock()
	res, err := f.propose(ctx, tx, wait)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if a := &res.Ops[0].Attr; a.DataVersion <= f.mu.validated {
		f.ownVersionLocked(a.Version)
	}
	return nil
}

// countOpening adjusts the number of opens for writing that have no handle yet.
func (f *file) countOpening(flags OpenFlags, more int) {
	if flags&Write == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.opening += more
	f.mu.closing = false
}

// noteClose records that a writer is closing a descriptor.
func (f *file) noteClose() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stopExpectingReleaseLocked()
	f.mu.closing = f.mu.opening == 0 && f.mu.arrival.isDue() && f.mu.unfinished == ""
}

// releaseWithin is how soon the kernel releases a file after its last close.
const releaseWithin = 300 * time.Millisecond

// expectRelease takes fs.UseClosing back unless the file is released soon. The descriptor that was
// closed had a duplicate then, as it has in every redirection of a shell.
func (f *file) expectRelease() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.use != fs.UseClosing {
		return
	}
	f.stopExpectingReleaseLocked()
	f.mu.unreleased = time.AfterFunc(releaseWithin, func() {
		f.mu.Lock()
		f.mu.closing = false
		f.mu.Unlock()
		if err := f.recordUse(context.Background(), fs.Queued); err != nil {
			f.c.o.Log.Info("cannot record that a file is still open; its next commit does", "ino", f.ino, "err", err)
		}
	})
}

// resumeWriting takes fs.UseClosing back before a change whose Tx carries no use. After a crash,
// the leader would otherwise take a part of that change for the closed file.
func (f *file) resumeWriting(ctx context.Context) error {
	f.mu.Lock()
	f.mu.closing = false
	f.mu.Unlock()
	return f.recordUse(ctx, fs.Accepted)
}

func (f *file) stopExpectingReleaseLocked() {
	if f.mu.unreleased != nil {
		f.mu.unreleased.Stop()
	}
}

// putUnopened drops a reference that has not become a handle. If the leader may have recorded a use
// for it, that is taken back in the background.
func (c *Client) putUnopened(ctx context.Context, f *file) {
	if f.useIsCurrent() {
		c.putAndDiscard(ctx, f)
		return
	}
	go func() {
		ctx := context.WithoutCancel(ctx)
		err := f.repeatRelease(ctx)
		if err == nil {
			err = f.recordRelease(ctx)
		}
		if err != nil {
			c.o.Log.Warn("cannot record that a file is closed; retrying", "ino", f.ino, "err", err)
		}
		c.putAndDiscard(ctx, f)
	}()
}

// KeepOpenFiles asks the leader to keep all open files, even if they are deleted while the session
// is suspended. A mount calls it before a planned pause.
func (c *Client) KeepOpenFiles(ctx context.Context) {
	c.pin(ctx, func(ino fs.Ino) bool { return !ino.IsPast() })
}

// keepOpenOrphans is like KeepOpenFiles, for the files that are known to be deleted.
func (c *Client) keepOpenOrphans(ctx context.Context) {
	c.pin(ctx, func(ino fs.Ino) bool {
		_, orphan := c.mu.orphans[ino]
		return orphan
	})
}

// pin records the use of the chosen open files until their last close. It calls chosen with mu
// held.
func (c *Client) pin(ctx context.Context, chosen func(fs.Ino) bool) {
	if !c.recordsUse() {
		return
	}
	for _, f := range c.getFiles(func(f *file) bool { return chosen(f.ino) }) {
		f.mu.Lock()
		pinned := f.mu.pinned
		f.mu.pinned = true
		f.mu.Unlock()
		if !pinned && ctx.Err() == nil {
			if err := f.recordUse(ctx, fs.Queued); err != nil {
				c.o.Log.Info("cannot record that a file is open; if it is deleted, it lasts only through a short outage",
					"ino", f.ino, "err", err)
			}
		}
		c.putAndDiscard(ctx, f)
	}
}
