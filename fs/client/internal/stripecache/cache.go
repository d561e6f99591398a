package stripecache

import (
	"container/list"
	"context"
	"crypto/sha256"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// MinSize is the smallest size of a cache, in bytes.
const MinSize = 64 << 20

// diskTimeout is how long a read, or Close, waits for the disk.
const diskTimeout = time.Second

// Epoch names one connection to the metadata within this process. Zero is none.
type Epoch uint64

// Config holds a Cache's settings and dependencies. All are required.
type Config struct {
	Dir  disk.FS // files with other names than those of copies are left alone
	Size int64   // bytes that the copies may take; at least MinSize
	// Epoch returns the present epoch. It must have changed before the first response arrives on a
	// new connection.
	Epoch func() Epoch
	// Fetch reads a striped extent from the nodes, for a reader of file. It must not wait out an
	// outage.
	Fetch func(ctx context.Context, file fs.Ino, e *fs.Extent, dst []byte) error
	// Hash returns the SHA-256 of a striped extent, as a node reads it. It must not wait either.
	Hash func(ctx context.Context, e *fs.Extent) ([sha256.Size]byte, error)
	Log  *slog.Logger
}

// Cache is a cache of stripes in a directory. It is safe for concurrent use.
type Cache struct {
	cfg        Config
	lock       io.Closer
	ctx        context.Context // of fills; ends at Close
	cancel     func()
	background sync.WaitGroup

	mu struct {
		sync.Mutex
		entries map[key]*entry
		parts   map[key][]*entry // the entries of parts, by their whole stripe, the newest first
		recent  list.List        // of *entry, the most recently used first
		space   space
		overdue int // reads of the disk that have timed out and still run
		fills   fills
	}
}

// entry is a complete copy.
type entry struct {
	file
	epoch Epoch         // in which its content was fetched or confirmed; guarded by Cache.mu
	place *list.Element // in Cache.mu.recent

	confirmation *confirmation // the latest, or nil; guarded by Cache.mu
}

// Open locks the directory, and takes over the copies in it in the background. It returns
// KindWouldBlock if another cache uses the directory.
func Open(cfg Config) (*Cache, error) {
	lock, err := cfg.Dir.Lock("wakefs-cache.lock")
	if err != nil {
		return nil, err
	}
	c := &Cache{cfg: cfg, lock: lock}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.mu.entries = make(map[key]*entry)
	c.mu.parts = make(map[key][]*entry)
	c.mu.space.limit = cfg.Size
	c.mu.fills.init()
	c.background.Go(c.load)
	return c, nil
}

// Close ends the fills, and unlocks the directory. It does not wait for a disk that hangs.
func (c *Cache) Close() error {
	c.mu.Lock()
	c.cancel() // under mu, so that no fill starts afterwards
	c.mu.Unlock()
	closed := make(chan error, 1)
	go func() {
		c.background.Wait()
		closed <- c.lock.Close()
	}()
	select {
	case err := <-closed:
		return err
	case <-time.After(diskTimeout):
		return nil
	}
}

// Epoch returns the present epoch, or 0 for a nil Cache.
func (c *Cache) Epoch() Epoch {
	if c == nil {
		return 0
	}
	return c.cfg.Epoch()
}

// Source says where an extent comes from.
type Source struct {
	Attr  *fs.Attr // of its file, from the same response
	Epoch Epoch    // the one before the request was sent
}

// Read tries to fill dst from a striped extent, starting skip bytes into it. If it returns false,
// the caller must read from the nodes, and should pass the result to Keep. A nil Cache always does.
func (c *Cache) Read(ctx context.Context, from Source, e *fs.Extent, skip int, dst []byte) bool {
	r := c.newRequest(from, e, skip, dst)
	if r == nil {
		return false
	}
	return c.hit(ctx, r) || c.confirm(ctx, r) && c.hit(ctx, r) || c.miss(ctx, r)
}

// hit serves a request from the disk, if it can.
func (c *Cache) hit(ctx context.Context, r *request) bool {
	return c.readCopies(ctx, r, c.wholeLocked) || c.readCopies(ctx, r, c.partsLocked)
}

// request is one call of Read or Keep.
type request struct {
	key
	file      fs.Ino
	testimony testimony
	epoch     Epoch
	dst       []byte
}

// newRequest returns nil if the cache has nothing to do with a read.
func (c *Cache) newRequest(from Source, e *fs.Extent, skip int, dst []byte) *request {
	k := key{e.PG, e.Stripe, int64(e.StripeLen), int64(e.StripeOff) + int64(skip), int64(len(dst))}
	if c == nil || !k.valid() || from.Epoch != c.Epoch() {
		return nil
	}
	return &request{
		key: k, file: from.Attr.Ino, testimony: testimonyOf(from.Attr, e), epoch: from.Epoch, dst: dst,
	}
}

// wholeLocked returns the copy of a range's whole stripe, if there is one.
func (c *Cache) wholeLocked(k key) []*entry {
	if e := c.mu.entries[k.whole()]; e != nil {
		return []*entry{e}
	}
	return nil
}

// partsLocked returns copies of parts that cover a range, in order, or nil. It prefers the newest.
func (c *Cache) partsLocked(k key) (cover []*entry) {
	parts := c.mu.parts[k.whole()]
	for off := k.off; off < k.end(); {
		i := slices.IndexFunc(parts, func(e *entry) bool { return e.off <= off && off < e.end() })
		if i < 0 {
			return nil
		}
		cover = append(cover, parts[i])
		off = parts[i].end()
	}
	return cover
}

// readCopies serves a request from the copies on the disk that findLocked returns.
func (c *Cache) readCopies(ctx context.Context, r *request, findLocked func(key) []*entry) bool {
	c.mu.Lock()
	copies := findLocked(r.key)
	if copies == nil || c.mu.overdue > 0 {
		c.mu.Unlock()
		return false
	}
	trusted := make([]bool, len(copies))
	for i, e := range copies {
		trusted[i] = e.epoch == r.epoch
	}
	c.mu.Unlock()

	pieces := c.awaitDisk(ctx, func() (pieces [][]byte) {
		off := r.off
		for i, e := range copies {
			data, err := e.read(c.cfg.Dir, off-e.off, min(r.end(), e.end())-off, r.testimony, trusted[i])
			if err != nil {
				c.discard(e, err)
			}
			if err != nil || data == nil {
				return nil
			}
			pieces = append(pieces, data)
			off = e.end()
		}
		return pieces
	})
	if pieces == nil {
		return false
	}
	dst := r.dst
	for _, data := range pieces {
		dst = dst[copy(dst, data):]
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range copies {
		c.mu.recent.MoveToFront(e.place) // does nothing if it has been evicted
	}
	c.mu.fills.earn(hitGain)
	return true
}

// awaitDisk returns the result of read, or nil after diskTimeout. The cache then leaves the disk
// alone until read has returned.
func (c *Cache) awaitDisk(ctx context.Context, read func() [][]byte) [][]byte {
	done := make(chan struct{})
	var data [][]byte
	go func() {
		defer close(done)
		data = read()
	}()
	timeout := time.NewTimer(diskTimeout)
	defer timeout.Stop()
	select {
	case <-done:
		return data
	case <-ctx.Done():
		return nil
	case <-timeout.C:
	}
	c.addOverdue(1)
	go func() {
		<-done
		c.addOverdue(-1)
	}()
	return nil
}

func (c *Cache) addOverdue(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.overdue += n
}
