package metacache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// subscribe activates the cache and applies invalidations until the subscription ends.
func (c *Cache) subscribe(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	_, at, err := c.Meta.Recalls(ctx, 0)
	if err != nil {
		return
	}
	c.remote.Store(c.cfg.Remote())
	c.mu.Lock()
	c.resubscribe, c.applied = stop, at
	c.mu.Unlock()
	c.active.Store(true)
	for at != 0 {
		changes, next, err := c.Meta.Recalls(ctx, at)
		if err != nil {
			return
		}
		c.invalidate(changes, next)
		at = next
	}
}

// invalidate applies a batch of invalidations to the cache and to the host.
func (c *Cache) invalidate(changes []fs.Change, upTo uint64) {
	c.mu.Lock()
	for _, ch := range changes {
		if ch.Parent != 0 {
			c.invalidateDentryLocked(dentry{ch.Parent, ch.Name})
		} else {
			c.invalidateAttrLocked(ch.Ino)
		}
	}
	c.mu.Unlock()
	c.cfg.Invalidate(changes)
	c.mu.Lock()
	c.applied = upTo
	c.mu.Unlock()
}

func (c *Cache) invalidateDentryLocked(n dentry) {
	c.invalidated.add(n)
	delete(c.dentries, n)
	delete(c.complete, n.dir)
}

func (c *Cache) invalidateAttrLocked(ino fs.Ino) {
	c.invalidated.add(dentry{dir: ino})
	delete(c.attrs, ino)
}

func (c *Cache) deactivate() {
	c.active.Store(false)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clearLocked()
	c.generation++
	c.leaseEnd, c.inserted = 0, 0
}

func (c *Cache) clearLocked() {
	c.invalidated.next++
	c.invalidated.cleared = c.invalidated.next
	clear(c.attrs)
	clear(c.dentries)
	clear(c.complete)
	clear(c.listings)
	clear(c.patterns)
	clear(c.walked)
	clear(c.earlyListings)
	clear(c.contents)
	c.oldContents, c.contentBytes = nil, 0
}

// invalidations remembers the most recent invalidations, so that a response that raced with one is
// not cached.
type invalidations struct {
	// position p is at index p % len; an empty name stands for an inode's attributes
	ring    [256]dentry
	next    uint64 // the next position
	cleared uint64 // the position of the last invalidation of everything
}

func (f *invalidations) add(n dentry) {
	f.ring[f.next%uint64(len(f.ring))] = n
	f.next++
}

func (f *invalidations) since(at uint64, n dentry) bool {
	if at < f.cleared || f.next-at > uint64(len(f.ring)) {
		return true
	}
	for ; at < f.next; at++ {
		if f.ring[at%uint64(len(f.ring))] == n {
			return true
		}
	}
	return false
}

// DropName invalidates a name that the caller has found to be outdated.
func (c *Cache) DropName(dir fs.Ino, name string) {
	var outdated writeSet
	outdated.addName(dir, name)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.invalidateSetLocked(&outdated)
}
