package client

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// followChanges drops what is cached of files that others change.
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
		if len(changes) > 0 && !c.o.kernelAwaitsChanges(c.Keeps()) { // many are one wake-up
			_ = fs.Sleep(ctx, changeBatchDelay)
		}
	}
}

// kernelAwaitsChanges tells whether a kernel waits for the news of changes. It does not if it has had them as recalls, and drops old pages by itself.
func (o *Options) kernelAwaitsChanges(caching bool) bool {
	return o.Changed != nil && (!caching || o.Prompt != nil && o.Prompt())
}

// changeBatchDelay is how often a client at most hears of changes that nobody waits for.
const changeBatchDelay = 50 * time.Millisecond

// Changed drops what is cached of a file that another session changed.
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

// recalled invalidates the open files and the kernel caches that a recall affects.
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
