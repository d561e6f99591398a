package stripecache

import (
	"bytes"
	"context"
	"math/rand/v2"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A fill fetches a whole stripe and writes its copy. It is started by
//
//   - a read that is likely to need the whole stripe anyway. That read, and the large ones after
//     it, are served from the fill, so that a sequential reader fetches no byte twice.
//   - the second miss in a stripe. Small reads do not wait for that fill. Once the cache is full,
//     it is paid from an allowance that mainly hits replenish. A reader of far more than fits thus
//     causes few fills.

const (
	// largeRead is the size from which a read waits for a fill, in bytes.
	largeRead = 128 << 10
	// maxGuesses limits the fills in progress that a second miss has started. More would delay the
	// reads that share the link with them.
	maxGuesses = 2
	// maxFillBytes limits the stripes of all fills in progress. Each counts at least minFillBytes.
	maxFillBytes = 8 * fs.MaxStripe
	minFillBytes = 128 << 10
	// maxMissed is the number of stripes whose first miss is remembered.
	maxMissed = 1 << 14
	// What a hit and a miss add to the allowance, and its limit, in bytes.
	hitGain      = 64 << 10
	missGain     = 4 << 10
	maxAllowance = 16 * fs.MaxStripe
	// fetchPause is how long no fill starts after one that the nodes could not serve.
	fetchPause = time.Second
)

// fills is the state of all fills.
type fills struct {
	running     map[key]*fill
	bytes       int64 // of those; see minFillBytes
	guesses     int   // of those
	missed      map[key]bool
	allowance   int64
	pausedUntil time.Time
}

func (s *fills) init() {
	s.running = make(map[key]*fill)
	s.missed = make(map[key]bool)
	s.allowance = maxAllowance
}

func (s *fills) earn(bytes int64) { s.allowance = min(s.allowance+bytes, maxAllowance) }

// fill is one fill in progress.
type fill struct {
	key
	file      fs.Ino
	testimony testimony
	epoch     Epoch
	guess     bool

	fetched chan struct{} // closed once data is set
	data    []byte        // nil if the fetch has failed
}

// miss records that the disk could not serve a request. It may start a fill, and serve the request
// from it.
func (c *Cache) miss(ctx context.Context, r *request) bool {
	needsAll := int64(len(r.dst)) == r.len
	large := len(r.dst) >= largeRead
	c.mu.Lock()
	c.mu.fills.earn(missGain)
	f := c.mu.fills.running[r.key]
	if f == nil {
		f = c.startFillLocked(r, needsAll || large && r.entersExtent)
	}
	c.mu.Unlock()
	if f == nil || f.epoch != r.epoch {
		return false
	}
	if large || needsAll {
		select {
		case <-f.fetched:
		case <-ctx.Done():
		}
	}
	select {
	case <-f.fetched:
	default:
		return false
	}
	if f.data == nil {
		return false
	}
	copy(r.dst, f.data[r.off:])
	return true
}

// startFillLocked starts a fill if it is due and within the limits. Otherwise it returns nil.
func (c *Cache) startFillLocked(r *request, needed bool) *fill {
	s := &c.mu.fills
	if !needed && !s.missed[r.key] {
		if len(s.missed) >= maxMissed {
			clear(s.missed)
		}
		s.missed[r.key] = true
		return nil
	}
	diskWorks := c.mu.space.known && c.mu.overdue == 0 && !time.Now().Before(s.pausedUntil)
	if !diskWorks || c.ctx.Err() != nil || s.bytes+max(r.len, minFillBytes) > maxFillBytes {
		return nil
	}
	if !needed && !c.admitGuessLocked(r.key) {
		return nil
	}
	f := &fill{key: r.key, file: r.file, testimony: r.testimony, epoch: r.epoch, guess: !needed, fetched: make(chan struct{})}
	delete(s.missed, f.key)
	s.running[f.key] = f
	s.bytes += max(f.len, minFillBytes)
	c.background.Go(func() {
		defer c.endFill(f)
		if c.fetch(f) {
			c.store(f)
		}
	})
	return f
}

// admitGuessLocked reports whether a fill that no read needs may start, and pays for it.
func (c *Cache) admitGuessLocked(k key) bool {
	s := &c.mu.fills
	price := k.len
	if c.mu.entries[k] == nil && c.fitsLocked(s.bytes+k.footprint(), 1) {
		price = 0
	}
	if s.guesses >= maxGuesses || price > s.allowance {
		return false
	}
	s.allowance -= price
	s.guesses++
	return true
}

func (c *Cache) endFill(f *fill) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.mu.fills
	delete(s.running, f.key)
	s.bytes -= max(f.len, minFillBytes)
	if f.guess {
		s.guesses--
	}
}

func (c *Cache) pauseFills(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if until := time.Now().Add(d); until.After(c.mu.fills.pausedUntil) {
		c.mu.fills.pausedUntil = until
	}
}

// fetch reads a fill's stripe from the nodes, and reports whether it has succeeded.
func (c *Cache) fetch(f *fill) bool {
	defer close(f.fetched)
	data := make([]byte, f.len)
	whole := &fs.Extent{Len: f.len, PG: f.pg, Stripe: f.stripe, StripeLen: uint32(f.len)}
	if c.cfg.Fetch(c.ctx, f.file, whole, data) != nil { // the program's own read reports the error
		c.pauseFills(fetchPause)
		return false
	}
	if c.Epoch() != f.epoch { // the ID may mean another stripe by now
		return false
	}
	f.data = data
	return true
}

// store writes a fill's copy. An equal copy from an earlier epoch stays, with its witnesses.
func (c *Cache) store(f *fill) {
	c.mu.Lock()
	old := c.mu.entries[f.key]
	c.mu.Unlock()
	if old != nil && c.renew(old, f) {
		return
	}
	if old != nil {
		c.discard(old, nil)
	}
	if !c.reserve(f.key) {
		return
	}
	e := &entry{file: file{f.key, rand.Uint64()}, epoch: f.epoch}
	if err := e.write(c.cfg.Dir, f.data, f.testimony); err != nil {
		c.diskFailed(err)
		c.remove(e.file)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e.place = c.mu.recent.PushFront(e)
	c.mu.entries[e.key] = e
}

// renew trusts an entry in a fill's epoch, if it has the same content.
func (c *Cache) renew(e *entry, f *fill) bool {
	data, err := e.readAll(c.cfg.Dir)
	if err != nil || !bytes.Equal(data, f.data) {
		return false
	}
	if _, err := e.read(c.cfg.Dir, 0, 1, f.testimony, true); err != nil { // leaves the witness
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e.epoch = f.epoch
	c.mu.recent.MoveToFront(e.place)
	return true
}
