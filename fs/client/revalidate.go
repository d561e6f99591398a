package client

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Publish commits any buffered writes to a file. When it returns, other sessions can see them.
func (c *Client) Publish(ctx context.Context, ino fs.Ino) error {
	f := c.peek(ino)
	if f == nil {
		return nil
	}
	// A write that is only queued could be replayed over that of the lock's next holder.
	if c.o.Relaxed && c.remote() {
		return f.commit(ctx, flushOptions{wait: fs.Committed})
	}
	if !f.hasUncommitted() {
		return nil
	}
	return f.commit(ctx, flushOptions{wait: fs.Accepted})
}

// Revalidate revalidates a cache of an open file's content; it is the reader's counterpart of
// Publish. It calls drop if another session may have written the file since it was opened or last
// revalidated. It compares versions, because invalidations can be lost in a failover.
//
// A second caller waits for the first one's drop instead of making its own, which would race with
// the requests that the first caller makes under its file lock.
func (c *Client) Revalidate(ctx context.Context, ino fs.Ino, drop func(fs.Ino)) {
	f := c.peek(ino)
	if f == nil {
		return
	}
	a, err := c.GetAttr(ctx, ino)
	if err != nil { // the next read will report the error
		f.invalidate()
		drop(ino)
		return
	}
	// perhaps by our own commit, whose response is still in flight
	if f.changedSinceValidation(&a) {
		_ = c.Publish(ctx, ino) // after a failure the data stays buffered
	}
	f.revalidating.Lock()
	defer f.revalidating.Unlock()
	if f.changedSinceValidation(&a) {
		drop(ino)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.validated = max(f.mu.validated, a.Version)
}

// changedSinceValidation reports whether the content is newer than the last validated version.
func (f *file) changedSinceValidation(a *fs.Attr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return a.DataVersion > f.mu.validated
}

// ownVersionLocked records that this client created version v. If no other session wrote in
// between, caches above the client remain valid.
func (f *file) ownVersionLocked(v fs.Version) {
	if v == f.mu.validated+1 {
		f.mu.validated = v
	}
}
