package client

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// followChanges reads the change feed and invalidates the files that other sessions change.
func (c *Client) followChanges(ctx context.Context) {
	var at uint64
	for {
		changes, next, err := c.meta.Changes(ctx, at)
		if err != nil {
			if fs.Sleep(ctx, time.Second) != nil {
				return
			}
			continue
		}
		at = next
		for _, ch := range changes {
			c.Changed(ch)
		}
		// batch further changes into one wake-up
		if len(changes) > 0 && !c.o.kernelAwaitsChanges(c.Caching()) {
			_ = fs.Sleep(ctx, changeBatchDelay)
		}
	}
}

// kernelAwaitsChanges reports whether a kernel depends on prompt calls of Changed. It does not if
// the metadata cache already invalidates it and it drops stale pages by itself.
func (o *Options) kernelAwaitsChanges(caching bool) bool {
	return o.Changed != nil && (!caching || o.Prompt != nil && o.Prompt())
}

// changeBatchDelay is the minimum interval between reads of the change feed when no kernel depends
// on it.
const changeBatchDelay = 50 * time.Millisecond

// Changed invalidates the cached state of a file that another session has changed. A Change with
// neither an inode nor a parent invalidates all files.
func (c *Client) Changed(ch fs.Change) {
	if c.o.Changed != nil {
		c.o.Changed(ch)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if ch.Ino == 0 && ch.Parent == 0 {
		for _, f := range c.mu.files {
			f.invalidate()
		}
		return
	}
	if f := c.mu.files[ch.Ino]; f != nil {
		f.invalidate()
	}
}

// recalled passes the metadata cache's invalidations on to the open files and the kernel.
func (c *Client) recalled(changes []fs.Change) {
	for _, ch := range changes {
		if ch.Ino != 0 {
			c.invalidate(ch.Ino)
		}
	}
	if c.o.Recalled != nil {
		c.o.Recalled(changes)
	}
}
