package metacache

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// If the leader is another process, one request costs about as much as many concurrent ones. The
// cache then prefetches dentries (this file), reads small files ahead (readahead.go) and lists
// directories ahead (listahead.go).
//
// Each of the three pays for its guesses from an allowance, which only the programs' own requests
// fill. What is fetched in vain thus stays in proportion to what programs use.

const (
	// prefetchPage is the number of entries prefetched after repeated misses in a directory.
	prefetchPage = 1024
	// maxPrefetchMisses caps the number of misses in a large directory between two prefetches.
	maxPrefetchMisses = 64
	// A lookup that misses pays for one prefetched entry for each entryCost of the round-trip time.
	// At most maxEntryAllowance entries are saved up, and a new cache starts with them.
	entryCost         = monotime(100 * time.Microsecond)
	maxEntryAllowance = 4 * prefetchPage
	// maxPatterns is the number of directories whose access pattern is tracked.
	maxPatterns = 32
	// walkPause is the pause after which a walk through files or directories counts as ended.
	walkPause = monotime(time.Second)
)

// allowance limits how much is fetched ahead of a walk. It lapses when the walk ends.
type allowance struct {
	left     int64
	lastStep monotime
}

// step records a request that may belong to a walk. It reports whether the one before was recent.
func (a *allowance) step(now monotime) (recent bool) {
	recent = now < a.lastStep+walkPause
	a.lastStep = now
	if !recent {
		a.left = 0
	}
	return recent
}

func (a *allowance) earn(amount, most int64) { a.left = min(a.left+amount, most) }

// accessPattern tracks recent lookups and reads in one directory.
type accessPattern struct {
	misses, threshold int  // misses since the last prefetch, and how many trigger the next
	listing           bool // a prefetch is in flight

	lastFile fs.Ino // the file read last
	ahead    int    // the number of files after it that read-ahead has dealt with
	lastDir  fs.Ino // the subdirectory listed last
}

func (c *Cache) prefetchingLocked() bool {
	return c.remote.Load() && c.active.Load() && c.runCtx != nil
}

func (c *Cache) patternLocked(dir fs.Ino) *accessPattern {
	p := c.patterns[dir]
	if p == nil {
		if len(c.patterns) >= maxPatterns {
			clear(c.patterns)
		}
		p = &accessPattern{threshold: 2}
		c.patterns[dir] = p
	}
	return p
}

// startPrefetchLocked runs do in the background. The caller has checked prefetchingLocked.
func (c *Cache) startPrefetchLocked(do func(context.Context)) {
	ctx := c.runCtx
	c.prefetches.Go(func() { do(ctx) })
}

// prefetchDirLocked records a lookup miss, and prefetches the directory after several. A program
// that looks up some names in a directory usually continues with others.
func (c *Cache) prefetchDirLocked(dir fs.Ino, name string) {
	if !c.prefetchingLocked() {
		return
	}
	c.entryAllowance = min(c.entryAllowance+1+int(c.rtt/entryCost), maxEntryAllowance)
	p := c.patternLocked(dir)
	p.misses++
	if p.misses < p.threshold || p.listing || c.entryAllowance < prefetchPage {
		return
	}
	c.entryAllowance -= prefetchPage
	first := p.threshold == 2
	p.misses, p.threshold, p.listing = 0, min(2*p.threshold, maxPrefetchMisses), true
	c.startPrefetchLocked(func(ctx context.Context) {
		var list []fs.Dirent
		if first { // errors are ignored: a caller that needs an entry requests it again
			_, _ = c.GetAttr(ctx, dir)
			list, _ = c.names(ctx, dir, "", prefetchPage)
		} else {
			list, _ = c.ReadDir(ctx, dir, name, prefetchPage)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		p.listing = false
		c.entryAllowance += prefetchPage - len(list)
	})
}
