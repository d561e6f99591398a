package client

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// maxOrphanRounds bounds the questions about orphans that one keep-alive answers.
const maxOrphanRounds = 64

// KeepAlive tells the metadata service that the session lives, and which of the orphans
// it asks about are not held here, until it asks about no more of those.
func (c *Client) KeepAlive(ctx context.Context) error {
	for range maxOrphanRounds {
		released := c.takeReleased()
		queried, err := c.meta.KeepAlive(ctx, released)
		if err != nil {
			c.mu.Lock()
			c.mu.released = append(c.mu.released, released...) // for the next time
			c.mu.Unlock()
			return err
		}
		if !c.classifyOrphans(queried) {
			return nil
		}
	}
	return nil
}

// takeReleased returns the orphans to report as released. Who was opened again meanwhile is not among them.
func (c *Client) takeReleased() []fs.Orphan {
	c.mu.Lock()
	defer c.mu.Unlock()
	released := c.mu.released[:0]
	for _, o := range c.mu.released {
		if c.heldLocked(o.Ino) {
			c.mu.orphans[o.Ino] = o.Mark
		} else {
			released = append(released, o)
		}
	}
	c.mu.released = nil
	return released
}

// classifyOrphans sorts the orphans that were asked about by whether they are held here, and tells whether any is to be released.
func (c *Client) classifyOrphans(queried []fs.Orphan) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range queried {
		if c.heldLocked(o.Ino) {
			c.mu.orphans[o.Ino] = o.Mark
		} else {
			c.mu.released = append(c.mu.released, o)
		}
	}
	return len(c.mu.released) > 0
}

// heldLocked tells whether an inode is open here, or somebody else comes back to it.
func (c *Client) heldLocked(ino fs.Ino) bool {
	return c.mu.files[ino] != nil || c.o.Holds != nil && c.o.Holds(ino)
}

// LetGo is called when somebody who held an inode no longer does. An orphan that nobody holds goes at
// once, not with the next keep-alive.
func (c *Client) LetGo(ctx context.Context, ino fs.Ino) {
	c.mu.Lock()
	mark, released := c.mu.orphans[ino]
	if released = released && !c.heldLocked(ino); released {
		delete(c.mu.orphans, ino)
		c.mu.released = append(c.mu.released, fs.Orphan{Ino: ino, Mark: mark})
	}
	c.mu.Unlock()
	if released {
		_ = c.KeepAlive(ctx) // else the next one says it
	}
}
