package readcache

import (
	"context"
	"slices"
	"sort"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// Reads that follow each other in a file form a stream. From its third read on, the cache fetches
// ahead of a stream in the background, by a multiple of what it has read. So the waste is bounded
// by what a program has used, and random reads cause none.

const (
	// maxStreams is the number of streams that a file remembers. A database reads its index between
	// the pages of a table, and may have several threads.
	maxStreams = 8
	// A read continues a stream if it skips at most maxSkip times its own length.
	maxSkip  = 2
	minReads = 3
	// Read-ahead reaches aheadFactor times as far as a stream has read, and at most maxAhead bytes.
	aheadFactor = 4
	maxAhead    = 4 << 20
	// maxFetchesAhead limits the fetches of all streams that are in progress.
	maxFetchesAhead = 32
)

// Streams follows the reads of one file. It is safe for concurrent use, and its zero value is
// ready.
type Streams struct {
	mu   sync.Mutex
	list []stream // the most recently continued last
}

type stream struct {
	next  int64 // where its last read ended
	ahead int64 // up to where it has been fetched
	reads int
	bytes int64 // of those
}

// Access is a read of the range [Off, End) of a file.
type Access struct {
	Off, End int64
	Missed   bool // as reported by Read
}

// ReadAhead records a read of a file, and fetches what is likely to be read next, as far as the
// given extents of the file have it.
func (c *Cache) ReadAhead(file *Streams, read Access, from Source, extents []fs.Extent) {
	file.mu.Lock()
	defer file.mu.Unlock()
	s := file.continueLocked(read)
	reach := min(aheadFactor*s.bytes, maxAhead, fs.MaxSize-s.next)
	if s.reads >= minReads && s.ahead-s.next <= reach/2 {
		s.ahead = c.fetchAhead(from, extents, max(s.ahead, s.next), s.next+reach)
	}
}

// continueLocked adds a read to its stream, which may be a new one.
func (f *Streams) continueLocked(read Access) *stream {
	length := read.End - read.Off
	var s stream
	i := slices.IndexFunc(f.list, func(s stream) bool { return s.next <= read.Off && read.Off-s.next <= maxSkip*length })
	switch {
	case i >= 0:
		s = f.list[i]
		f.list = slices.Delete(f.list, i, i+1)
	case len(f.list) == maxStreams:
		f.list = slices.Delete(f.list, 0, 1)
	}

	if read.Missed && read.End <= s.ahead { // it was evicted or overwritten before it was read
		s = stream{}
	}
	s.next = read.End
	s.reads++
	s.bytes += length
	f.list = append(f.list, s)
	return &f.list[len(f.list)-1]
}

// fetchAhead starts to fetch what is missing of the range [off, end) of a file. It returns how far
// it got.
func (c *Cache) fetchAhead(from Source, extents []fs.Extent, off, end int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := sort.Search(len(extents), func(i int) bool { return extents[i].End() > off })
	for ; i < len(extents) && extents[i].Off < end; i++ {
		e := &extents[i]
		off = max(off, e.Off)
		for stop := min(end, e.End()); e.Inline == nil && off < stop; {
			if c.mu.closed || len(c.mu.ahead) >= maxFetchesAhead {
				return off
			}
			p, isNew := c.pieceLocked(from, e, int(off-e.Off), int(stop-e.Off))
			if isNew {
				c.startFetchLocked(from, e, p)
			}
			off = e.Off + min(int64(p.end)-int64(e.StripeOff), e.Len)
		}
	}
	return off
}

func (c *Cache) startFetchLocked(from Source, e *fs.Extent, p *piece) {
	ctx, cancel := context.WithCancel(context.Background())
	if c.mu.ahead == nil {
		c.mu.ahead = make(map[*piece]context.CancelFunc)
	}
	c.mu.ahead[p] = cancel

	go func() {
		defer cancel()
		_ = c.fetch(ctx, from, e, p) // the program's own read reports the error
	}()
}

// StopReadAhead cancels the fetches in the background, and lets no more start.
func (c *Cache) StopReadAhead() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.closed = true
	for _, cancel := range c.mu.ahead {
		cancel()
	}
}
