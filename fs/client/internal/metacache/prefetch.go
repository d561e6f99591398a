package metacache

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// On a slow link, one request costs about as much as many concurrent ones. The cache therefore
// prefetches dentries (this file) and reads small files ahead (readahead.go) whenever the
// round-trip time exceeds prefetchRTT.

const (
	prefetchRTT = monotime(5 * time.Millisecond)
	// prefetchPage is the number of entries prefetched after repeated misses in a directory.
	prefetchPage = 1024
	// maxPrefetchMisses caps the number of misses in a large directory between two prefetches.
	maxPrefetchMisses = 64
	// maxContentSize is the size of the largest file that is cached or read ahead, in bytes.
	maxContentSize = 16 << 10
	// contentBudget is the size of each of the two generations of cached content, in bytes.
	contentBudget = 2 << 20
	// The read-ahead window, in files. It starts small and doubles while the reader keeps up.
	minReadAhead, maxReadAhead = 4, 128
	readAheadBytes             = 256 << 10
	// maxPatterns is the number of directories whose access pattern is tracked.
	maxPatterns = 32
)

// accessPattern tracks recent lookups and reads in one directory.
type accessPattern struct {
	misses, threshold int  // misses since the last prefetch, and how many trigger the next
	listing           bool // a prefetch is in flight

	order  []fs.Ino // the order in which the files are being read; nil if none was detected
	last   fs.Ino   // the file read last
	at     int      // position of last in order
	upTo   int      // files before this position are cached or being fetched
	window int      // the number of files in the next read-ahead
}

func (c *Cache) prefetchingLocked() bool {
	return c.rtt > prefetchRTT && c.active.Load() && c.runCtx != nil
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
	p := c.patternLocked(dir)
	p.misses++
	if p.misses < p.threshold || p.listing {
		return
	}
	first := p.threshold == 2
	p.misses, p.threshold, p.listing = 0, min(2*p.threshold, maxPrefetchMisses), true
	c.startPrefetchLocked(func(ctx context.Context) {
		if first { // errors are ignored: a caller that needs an entry requests it again
			_, _ = c.GetAttr(ctx, dir)
			_, _ = c.Names(ctx, dir, "", prefetchPage)
		} else {
			_, _ = c.ReadDir(ctx, dir, name, prefetchPage)
		}
		c.mu.Lock()
		p.listing = false
		c.mu.Unlock()
	})
}
