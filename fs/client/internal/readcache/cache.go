package readcache

import (
	"cmp"
	"container/list"
	"context"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Size is the most memory that a Cache holds by default, in bytes.
const Size = 64 << 20

const (
	pageSize = 4 << 10
	// maxPiece is the most bytes of one fetch.
	maxPiece = 1 << 20
	// pieceOverhead is what a piece counts beyond its bytes, for its bookkeeping.
	pieceOverhead = 512
	// maxIdle is how long a piece stays without being read.
	maxIdle = 5 * time.Minute
)

// Source is where the stripes of some extents come from.
type Source struct {
	// Epoch is the one in which the extents were requested, and must still be the present one.
	Epoch uint64
	// Fetch fills dst from a striped extent, starting skip bytes into it.
	Fetch func(ctx context.Context, e *fs.Extent, skip int, dst []byte) error
}

// Cache holds the most recently used pieces of stripes. It is safe for concurrent use, and its zero
// value is empty.
type Cache struct {
	// Limit replaces Size, unless it is 0. It must be several MiB, and be set before use.
	Limit int

	mu struct {
		sync.Mutex
		stripes map[key][]*piece // sorted, and without overlaps
		recent  list.List        // of *piece, the most recently used first
		bytes   int              // the cost of those
		ahead   map[*piece]context.CancelFunc
		closed  bool
	}
}

// key names a stripe.
type key struct {
	epoch  uint64
	pg     fs.PGID
	stripe fs.StripeID
	len    uint32
}

func (s Source) keyOf(e *fs.Extent) key { return key{s.Epoch, e.PG, e.Stripe, e.StripeLen} }

// piece is the range [off, end) of a stripe.
type piece struct {
	key
	off, end int
	fetched  chan struct{} // closed when the fetch has ended
	data     []byte        // immutable from then on; nil if it has failed

	// Guarded by Cache.mu.
	place *list.Element // in Cache.mu.recent; nil once it has been dropped
	used  time.Time
}

func (p *piece) cost() int { return p.end - p.off + pieceOverhead }

// Read fills dst from a striped extent, starting skip bytes into it. It reports whether it had to
// fetch anything itself. Its errors are those of Source.Fetch and of ctx.
func (c *Cache) Read(ctx context.Context, from Source, e *fs.Extent, skip int, dst []byte) (missed bool, err error) {
	for len(dst) > 0 {
		c.mu.Lock()
		p, isNew := c.pieceLocked(from, e, skip, skip+len(dst))
		c.mu.Unlock()

		if isNew {
			missed = true
			err = c.fetch(ctx, from, e, p)
		} else {
			err = p.await(ctx)
		}
		if err != nil {
			return missed, err
		}
		if p.data == nil { // the error of another's fetch may not apply to these bytes or this caller
			return true, from.Fetch(ctx, e, skip, dst)
		}

		n := copy(dst, p.data[int(e.StripeOff)+skip-p.off:])
		dst = dst[n:]
		skip += n
	}
	return missed, nil
}

func (p *piece) await(ctx context.Context) error {
	select {
	case <-p.fetched:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// pieceLocked returns the piece with the start of the range [from, to) of an extent. If there is
// none, it adds one, which the caller must fetch. That replaces the pieces within it, so that a
// range with many gaps takes one round trip.
func (c *Cache) pieceLocked(source Source, e *fs.Extent, from, to int) (p *piece, isNew bool) {
	k := source.keyOf(e)
	base := int(e.StripeOff)
	pieces := c.mu.stripes[k]
	i := firstEndingAfter(pieces, base+from)
	if i < len(pieces) && pieces[i].off <= base+from {
		p = pieces[i]
		p.used = time.Now()
		c.mu.recent.MoveToFront(p.place)
		return p, false
	}

	from, to = wholePages(e, from, to)
	p = &piece{key: k, off: base + from, end: base + min(to, from+maxPiece), fetched: make(chan struct{})}
	if i > 0 {
		p.off = max(p.off, pieces[i-1].end)
	}
	behind := firstEndingAfter(pieces, p.end)
	if behind < len(pieces) {
		p.end = min(p.end, pieces[behind].off)
	}

	for _, within := range slices.Clone(pieces[i:behind]) {
		c.dropLocked(within)
	}
	c.addLocked(p)
	return p, true
}

func firstEndingAfter(pieces []*piece, off int) int {
	return sort.Search(len(pieces), func(i int) bool { return pieces[i].end > off })
}

// wholePages widens a range of an extent to the pages of its file, as far as the extent has them.
func wholePages(e *fs.Extent, from, to int) (int, int) {
	shift := int(e.Off % pageSize)
	from -= (shift + from) % pageSize
	to += (pageSize - (shift+to)%pageSize) % pageSize
	return max(from, 0), min(to, int(e.Len))
}

// fetch fills a new piece of an extent.
func (c *Cache) fetch(ctx context.Context, from Source, e *fs.Extent, p *piece) error {
	defer close(p.fetched)
	data := make([]byte, p.end-p.off)
	err := from.Fetch(ctx, e, p.off-int(e.StripeOff), data)

	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.mu.ahead, p) // before its reader wakes, which may start the next fetch
	if err != nil {
		c.dropLocked(p)
		return err
	}
	p.data = data
	return nil
}

// addLocked adds a piece, and evicts the least recently used ones as needed.
func (c *Cache) addLocked(p *piece) {
	for c.mu.bytes+p.cost() > cmp.Or(c.Limit, Size) {
		c.dropLocked(c.mu.recent.Back().Value.(*piece))
	}
	if c.mu.stripes == nil {
		c.mu.stripes = make(map[key][]*piece)
	}

	pieces := c.mu.stripes[p.key]
	c.mu.stripes[p.key] = slices.Insert(pieces, firstEndingAfter(pieces, p.off), p)
	c.mu.bytes += p.cost()
	p.place = c.mu.recent.PushFront(p)
	p.used = time.Now()
}

// dropLocked removes a piece, unless that has happened. Those who wait for it still get its data.
func (c *Cache) dropLocked(p *piece) {
	if p.place == nil {
		return
	}
	c.mu.recent.Remove(p.place)
	p.place = nil
	c.mu.bytes -= p.cost()

	pieces := c.mu.stripes[p.key]
	i := firstEndingAfter(pieces, p.off)
	pieces = slices.Delete(pieces, i, i+1)
	switch {
	case len(pieces) == 0:
		delete(c.mu.stripes, p.key)
	case len(pieces) < cap(pieces)/4: // or a stripe's last piece would pin the room of all
		c.mu.stripes[p.key] = slices.Clone(pieces)
	default:
		c.mu.stripes[p.key] = pieces
	}
}

// DropIdle frees the pieces that have not been read for maxIdle.
func (c *Cache) DropIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.mu.recent.Len() > 0 {
		oldest := c.mu.recent.Back().Value.(*piece)
		if time.Since(oldest.used) < maxIdle {
			return
		}
		c.dropLocked(oldest)
	}
}
