package stripecache

import (
	"container/list"
	"context"
	"io"
	"log/slog"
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
	Log   *slog.Logger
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
		recent  list.List // of *entry, the most recently used first
		space   space
		overdue int // reads of the disk that have timed out and still run
		fills   fills
	}
}

// entry is a complete copy.
type entry struct {
	file
	epoch Epoch         // in which its content was fetched; guarded by Cache.mu
	place *list.Element // in Cache.mu.recent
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
// the caller must read from the nodes. A nil Cache always does.
func (c *Cache) Read(ctx context.Context, from Source, e *fs.Extent, skip int, dst []byte) bool {
	if c == nil {
		return false
	}
	r := &request{
		key: keyOf(e), file: from.Attr.Ino, testimony: testimonyOf(from.Attr, e), epoch: from.Epoch,
		off: int64(e.StripeOff) + int64(skip), dst: dst, entersExtent: skip == 0 && e.Off > 0,
	}
	inRange := len(dst) > 0 && r.off+int64(len(dst)) <= r.len && r.len <= fs.MaxStripe
	if !inRange || r.epoch != c.Epoch() {
		return false
	}
	return c.readCopy(ctx, r) || c.miss(ctx, r)
}

// request is one call of Read.
type request struct {
	key
	file         fs.Ino
	testimony    testimony
	epoch        Epoch
	off          int64 // in the stripe
	dst          []byte
	entersExtent bool // it begins where an extent does, in the middle of a file
}

// readCopy serves a request from the disk.
func (c *Cache) readCopy(ctx context.Context, r *request) bool {
	c.mu.Lock()
	e := c.mu.entries[r.key]
	if e == nil || c.mu.overdue > 0 {
		c.mu.Unlock()
		return false
	}
	trusted := e.epoch == r.epoch
	c.mu.Unlock()
	data := c.awaitDisk(ctx, func() []byte {
		data, err := e.read(c.cfg.Dir, r.off, int64(len(r.dst)), r.testimony, trusted)
		if err != nil {
			c.discard(e, err)
			return nil
		}
		return data
	})
	if data == nil {
		return false
	}
	copy(r.dst, data)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.recent.MoveToFront(e.place) // does nothing if it has been evicted
	c.mu.fills.earn(hitGain)
	return true
}

// awaitDisk returns the result of read, or nil after diskTimeout. The cache then leaves the disk
// alone until read has returned.
func (c *Cache) awaitDisk(ctx context.Context, read func() []byte) []byte {
	done := make(chan struct{})
	var data []byte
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
