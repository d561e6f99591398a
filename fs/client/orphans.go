package client

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// maxOrphanRounds limits the requests of one keep-alive.
const maxOrphanRounds = 64

// heldOrphan is an orphan that was in use here when the leader asked about it.
type heldOrphan struct {
	mark    uint64
	evicted bool // Options.Evict was called for it
}

// KeepAlive keeps the session alive. The leader responds with orphans (unlinked inodes) that it
// wants to delete, and KeepAlive releases those that are not in use here, repeating until none is
// left.
func (c *Client) KeepAlive(ctx context.Context) error {
	for range maxOrphanRounds {
		released := c.takeReleased()
		queried, err := c.meta.KeepAlive(ctx, released)
		if err != nil {
			c.mu.Lock()
			c.mu.released = append(c.mu.released, released...) // retried by the next keep-alive
			c.mu.Unlock()
			return err
		}
		if !c.classifyOrphans(queried) {
			return nil
		}
	}
	return nil
}

// takeReleased returns the orphans to report as released, except those that have been reopened.
func (c *Client) takeReleased() []fs.Orphan {
	c.mu.Lock()
	defer c.mu.Unlock()
	released := c.mu.released[:0]
	for _, o := range c.mu.released {
		if c.heldLocked(o.Ino) {
			c.mu.orphans[o.Ino] = heldOrphan{mark: o.Mark}
		} else {
			released = append(released, o)
		}
	}
	c.mu.released = nil
	return released
}

// classifyOrphans splits the queried orphans into held and released, and reports whether any is
// released.
func (c *Client) classifyOrphans(queried []fs.Orphan) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range queried {
		if c.heldLocked(o.Ino) {
			c.mu.orphans[o.Ino] = heldOrphan{mark: o.Mark}
		} else {
			c.mu.released = append(c.mu.released, o)
		}
	}
	return len(c.mu.released) > 0
}

// heldLocked reports whether an inode is open here or referenced by the kernel.
func (c *Client) heldLocked(ino fs.Ino) bool {
	return c.mu.files[ino] != nil || c.o.Holds != nil && c.o.Holds(ino)
}

// evictOrphans asks the kernel to forget the orphans that are not open, and releases those that it
// no longer holds.
func (c *Client) evictOrphans() {
	if c.o.Evict == nil {
		return
	}
	var cached []fs.Ino
	c.mu.Lock()
	for ino, o := range c.mu.orphans {
		if c.mu.files[ino] == nil && !c.releaseOrphanLocked(ino) {
			c.mu.orphans[ino] = heldOrphan{mark: o.mark, evicted: true}
			cached = append(cached, ino)
		}
	}
	c.mu.Unlock()
	for _, ino := range cached {
		c.o.Evict(ino)
	}
}

// releaseOrphanLocked queues an inode for the next keep-alive if it is an orphan that is no longer
// held, and reports whether it did.
func (c *Client) releaseOrphanLocked(ino fs.Ino) bool {
	o, ok := c.mu.orphans[ino]
	if !ok || c.heldLocked(ino) {
		return false
	}
	delete(c.mu.orphans, ino)
	c.mu.released = append(c.mu.released, fs.Orphan{Ino: ino, Mark: o.mark})
	return true
}

// Forget signals that a reference to an inode has ended. If it was the last reference to an orphan,
// the orphan is released immediately. Evicted orphans come by the thousand, so they wait for the
// next keep-alive.
func (c *Client) Forget(ctx context.Context, ino fs.Ino) {
	c.mu.Lock()
	evicted := c.mu.orphans[ino].evicted
	released := c.releaseOrphanLocked(ino)
	c.mu.Unlock()
	if released && !evicted {
		_ = c.KeepAlive(ctx) // on failure, the next keep-alive reports it
	}
}
