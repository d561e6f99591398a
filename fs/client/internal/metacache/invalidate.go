package metacache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// subscribe keeps answers until it has to begin anew.
func (c *Cache) subscribe(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	_, at, err := c.Meta.Recalls(ctx, 0)
	if err != nil {
		return
	}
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

// invalidate drops what others change, here and in the kernel.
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
	clear(c.contents)
	c.oldContents, c.contentBytes = nil, 0
}

// invalidations knows what was forgotten last: an answer that was asked for before must not be kept.
type invalidations struct {
	ring    [256]dentry // that at position p at p % len; an inode has no name
	next    uint64      // position
	cleared uint64      // everything was, before this one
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
