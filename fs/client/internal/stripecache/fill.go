package stripecache

import (
	"bytes"
	"context"
	"math/rand/v2"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A fill writes a copy. Most keep just the bytes that a read has fetched, which costs the link
// nothing. So a sequential reader fetches each byte once, in whatever order its reads arrive.
//
// A whole stripe is fetched for a read that needs all of it, and once small reads have missed in it
// for as much as that costs. They do not wait for this guess. When the cache is full, it is paid
// from an allowance that mainly hits replenish. A reader of far more than fits thus causes few.

const (
	// largeRead is the size from which a read waits for a fill, in bytes.
	largeRead = 128 << 10
	// missCost is the least that a miss costs: about what a link carries in one round trip, in bytes.
	missCost = 32 << 10
	// maxParts limits the copies of parts of one stripe.
	maxParts = 2 * fs.MaxStripe / missCost
	// maxGuesses limits the guesses in progress. More would delay the reads that share the link.
	maxGuesses = 2
	// maxFillBytes limits the data of all fills in progress. Each counts at least minFillBytes.
	maxFillBytes = 8 * fs.MaxStripe
	minFillBytes = 128 << 10
	// maxMissed is the number of stripes whose misses are remembered.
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
	bytes       int64         // of those; see minFillBytes
	guesses     int           // of those
	missed      map[key]int64 // what the misses in a stripe have cost
	allowance   int64
	pausedUntil time.Time
}

func (s *fills) init() {
	s.running = make(map[key]*fill)
	s.missed = make(map[key]int64)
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
	large := len(r.dst) >= largeRead
	c.mu.Lock()
	c.mu.fills.earn(missGain)
	f := c.mu.fills.running[r.whole()]
	if f == nil && (r.isWhole() || !large) {
		f = c.startFillLocked(r, r.isWhole())
	}
	c.mu.Unlock()
	if f == nil || f.epoch != r.epoch {
		return false
	}
	if large || r.isWhole() {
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

// startFillLocked starts to fetch a request's whole stripe, if that is due and within the limits.
// Otherwise it returns nil.
func (c *Cache) startFillLocked(r *request, needed bool) *fill {
	s, whole := &c.mu.fills, r.whole()
	if !needed && s.missed[whole] < whole.len {
		if len(s.missed) >= maxMissed {
			clear(s.missed)
		}
		s.missed[whole] += max(r.len, missCost)
		return nil
	}
	if !c.mayFillLocked(whole) || !needed && !c.admitGuessLocked(whole) {
		return nil
	}

	delete(s.missed, whole)
	f := c.addFillLocked(r, whole)
	f.guess = !needed
	c.background.Go(func() {
		defer c.endFill(f)
		if c.fetch(f) {
			c.store(f)
		}
	})
	return f
}

// Keep writes a copy of what the caller has read from the nodes after a miss, in the background. It
// does not retain data.
func (c *Cache) Keep(from Source, e *fs.Extent, skip int, data []byte) {
	r := c.newRequest(from, e, skip, data) // nil if the epoch has ended during the read
	if r == nil {
		return
	}
	data = bytes.Clone(data)

	c.mu.Lock()
	defer c.mu.Unlock()
	crowded := len(c.mu.parts[r.whole()]) >= maxParts && c.mu.entries[r.key] == nil
	if crowded || c.mu.fills.running[r.key] != nil || !c.mayFillLocked(r.key) {
		return
	}
	f := c.addFillLocked(r, r.key)
	f.data = data
	close(f.fetched)
	c.background.Go(func() {
		defer c.endFill(f)
		c.store(f)
	})
}

func (c *Cache) mayFillLocked(k key) bool {
	s := &c.mu.fills
	diskWorks := c.mu.space.known && c.mu.overdue == 0 && !time.Now().Before(s.pausedUntil)
	return diskWorks && c.ctx.Err() == nil && s.bytes+max(k.len, minFillBytes) <= maxFillBytes
}

// addFillLocked begins a fill of a range for a request. The caller must call endFill.
func (c *Cache) addFillLocked(r *request, k key) *fill {
	f := &fill{key: k, file: r.file, testimony: r.testimony, epoch: r.epoch, fetched: make(chan struct{})}
	c.mu.fills.running[k] = f
	c.mu.fills.bytes += max(k.len, minFillBytes)
	return f
}

// admitGuessLocked reports whether a fill that no read needs may start, and pays for it.
func (c *Cache) admitGuessLocked(k key) bool {
	s := &c.mu.fills
	price := k.len
	if c.mu.entries[k] == nil && c.mu.space.fits(k, c.mu.space.limit-s.bytes) {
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
	e := &entry{file: file{f.key, rand.Uint64()}, epoch: f.epoch}
	if !c.write(e.file, f) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e.place = c.mu.recent.PushFront(e)
	c.mu.entries[e.key] = e
	c.useLocked(e)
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
	c.useLocked(e)
	return true
}
