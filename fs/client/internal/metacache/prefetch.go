package metacache

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Over a slow connection each question costs what many at a time do. So what is likely to be asked next is asked for before: this file has what a
// keeping does while an answer takes longer than prefetchRTT.

const (
	prefetchRTT = monotime(5 * time.Millisecond)
	// prefetchPage is how many entries of a directory are asked for when several of its names were.
	prefetchPage = 1024
	// maxPrefetchMisses is how many questions for names in a large directory there are, at most, before more of it is listed.
	maxPrefetchMisses = 64
	// maxContentSize is the largest file whose content is kept or read ahead, in bytes.
	maxContentSize = 16 << 10
	// contentBudget bounds the contents that are kept: twice as many bytes.
	contentBudget = 2 << 20
	// The files that are read ahead at a time: a few at first, more while they are wanted.
	minReadAhead, maxReadAhead = 4, 128
	readAheadBytes             = 256 << 10
	// maxPatterns is of how many directories is known what was asked lately.
	maxPatterns = 32
)

// accessPattern is what was asked lately in a directory.
type accessPattern struct {
	misses, threshold int  // names that were asked for since it was listed, and how many make it listed
	listing           bool // that goes on

	order  []fs.Ino // of the files, in which they are being read; nil: nobody knows
	last   fs.Ino   // that was read
	at     int      // position of last in order
	upTo   int      // those before this position are kept or asked for
	window int      // how many are asked for at a time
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

// startPrefetchLocked does something beside what programs ask for. prefetchingLocked has said that the keeping runs.
func (c *Cache) startPrefetchLocked(do func(context.Context)) {
	ctx := c.runCtx
	c.prefetches.Go(func() { do(ctx) })
}

// prefetchDirLocked hears of each question for a name. Who asks for several in a directory mostly goes on with others.
func (c *Cache) prefetchDirLocked(dir fs.Ino, name string) {
	if !c.prefetchingLocked() {
		return
	}
	p := c.patternLocked(dir)
	if p.misses++; p.misses < p.threshold || p.listing {
		return
	}
	first := p.threshold == 2
	p.misses, p.threshold, p.listing = 0, min(2*p.threshold, maxPrefetchMisses), true
	c.startPrefetchLocked(func(ctx context.Context) {
		if first { // who needs an answer asks again, so errors are nobody's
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
