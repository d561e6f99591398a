package metacache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// A program that lists a directory soon after its parent is taken to walk a tree, depth first. The
// cache then lists the directories that come next, as far as the cached listings name them.

const (
	// maxListAhead is how far a walk is predicted, in directories.
	maxListAhead = 64
	// listAheadGain is the number of listings for which each step of a walk pays.
	listAheadGain = 3
	// listAheadPage is the size of such a listing, in entries. A larger directory is listed again
	// when the walk reaches it.
	listAheadPage = 256
)

// earlyListing is a request that lists a directory ahead of a walk.
type earlyListing struct {
	version fs.Version // of the directory
	done    chan struct{}
}

// awaitEarlyListing waits for a directory's early listing, if one is in flight.
func (c *Cache) awaitEarlyListing(ctx context.Context, dir fs.Ino) {
	c.mu.Lock()
	early, ok := c.earlyListings[dir]
	c.mu.Unlock()
	if !ok {
		return
	}
	select {
	case <-early.done:
	case <-ctx.Done():
	}
}

// listAhead records that a program has listed a directory, and lists ahead if that is a step of a
// walk.
func (c *Cache) listAhead(dir fs.Ino) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.prefetchingLocked() {
		return
	}
	now := c.now()
	if !c.dirAllowance.step(now) {
		clear(c.walked)
	}
	if _, known := c.attrs[dir]; !known {
		return
	}
	c.walked[dir] = true
	parent := c.walkedParentLocked(dir)
	if parent == 0 {
		return
	}
	p := c.patternLocked(parent)
	c.dirOrder, _ = c.subdirsLocked(parent).detect(p.lastDir, dir, c.dirOrder)
	p.lastDir = dir
	c.dirAllowance.earn(listAheadGain, maxListAhead)

	ahead := prediction{c: c, now: now, left: maxListAhead}
	ahead.descend(dir)
	for ; parent != 0 && ahead.left > 0; parent = c.walkedParentLocked(dir) {
		siblings := c.subdirsLocked(parent)
		if at, ok := siblings.position(dir, c.dirOrder); ok {
			ahead.visit(siblings.inos[c.dirOrder][at+1:])
		}
		ahead.left-- // stale parents could form a cycle
		dir = parent
	}
}

// walkedParentLocked returns the parent of a directory if the present walk has listed it, or 0.
func (c *Cache) walkedParentLocked(dir fs.Ino) fs.Ino {
	parent := c.attrs[dir].attr.Parent
	if parent == dir || !c.walked[parent] {
		return 0
	}
	return parent
}

// prediction goes through the directories that a walk reaches next. It runs under Cache.mu.
type prediction struct {
	c    *Cache
	now  monotime
	left int // directories
}

func (p *prediction) descend(dir fs.Ino) {
	if subdirs := p.c.subdirsLocked(dir); subdirs != nil {
		p.visit(subdirs.inos[p.c.dirOrder])
	}
}

func (p *prediction) visit(dirs []fs.Ino) {
	for _, dir := range dirs {
		if p.left <= 0 {
			return
		}
		p.left--
		p.c.listEarlyLocked(dir, p.now)
		p.descend(dir)
	}
}

// listEarlyLocked lists a directory in the background, once for each of its versions.
func (c *Cache) listEarlyLocked(dir fs.Ino, now monotime) {
	version := c.versionLocked(dir, now)
	tried := c.listings[dir].version == version || c.earlyListings[dir].version == version
	if version == 0 || tried || c.dirAllowance.left == 0 {
		return
	}
	c.dirAllowance.left--
	done := make(chan struct{})
	c.earlyListings[dir] = earlyListing{version, done}
	c.startPrefetchLocked(func(ctx context.Context) {
		defer close(done)
		_, _ = c.names(ctx, dir, "", listAheadPage) // the program's own request reports an error
	})
}
