package client

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Publish commits what was written to a file here, if anything was: other sessions see it at the return.
func (c *Client) Publish(ctx context.Context, ino fs.Ino) error {
	f := c.peek(ino)
	if f == nil || !f.hasUncommitted() {
		return nil
	}
	return f.commit(ctx, flushOptions{wait: fs.Accepted})
}

// Renew is Publish's counterpart, for who caches the content of an open file: it calls drop if other sessions may have written to it since it was opened or
// last renewed. It goes by versions, for recalls are lost with a leader. A second caller waits for
// the first one's drop: its own would cross the requests that the first makes under its lock.
func (c *Client) Renew(ctx context.Context, ino fs.Ino, drop func(fs.Ino)) {
	f := c.peek(ino)
	if f == nil {
		return
	}
	a, err := c.GetAttr(ctx, ino)
	if err != nil { // a read will meet it
		f.invalidate()
		drop(ino)
		return
	}
	if f.changedSinceValidation(&a) { // it may be a commit of ours whose answer is on its way
		_ = c.Publish(ctx, ino) // what fails stays to be committed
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

// changedSinceValidation tells whether the content has changed in a way that Renew does not know of.
func (f *file) changedSinceValidation(a *fs.Attr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return a.DataVersion > f.mu.validated
}

// ownVersionLocked notes that a version is of this client's making. If nobody came between, there is nothing to renew.
func (f *file) ownVersionLocked(v fs.Version) {
	if v == f.mu.validated+1 {
		f.mu.validated = v
	}
}
