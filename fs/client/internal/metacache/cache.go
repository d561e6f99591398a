package metacache

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// keeping is metadata that remembers what it was asked. It is for the mounts of a cluster with several, whose kernels ask before each use of a
// name: the answer is nearly always the one from before, and the metadata says when it is not (fs.Meta.Recalls).
//
// What is kept may be used under a lease. Nobody renews it when nothing was asked for a moment, so a mount at rest costs nothing and delays nobody; the
// first question after that is a real one, and a new lease is on its way meanwhile.
type Cache struct {
	fs.Meta
	cfg   Config
	epoch time.Time // moments are counted from here

	active      atomic.Bool   // changes are told before they are acknowledged
	leaseWanted chan struct{} // has a token when a lease is wanted

	mu          sync.Mutex
	invalidated invalidations
	attrs       map[fs.Ino]cachedAttr
	dentries    map[dentry]cachedDentry
	complete    map[fs.Ino]fs.Version // directories of which names has every entry, as of a version
	listings    map[fs.Ino]cachedListing
	patterns    map[fs.Ino]*accessPattern
	inserted    int           // kept since it began
	resubscribe func()        // begins anew
	generation  uint64        // grows when it does
	applied     uint64        // all that was told before this position is forgotten
	leaseEnd    monotime      // until then all may be used, if
	leasePos    uint64        // told has come to here
	rtt         monotime      // how long the question for the last one took
	lastUse     monotime      // when somebody last had a use for one
	leaseDone   chan struct{} // closed when the next answer to such a question comes

	contents, oldContents map[fs.Ino]*content // of small files
	contentBytes          int64               // in contents

	runCtx     context.Context // of what is asked for ahead; nil: it does not run
	prefetches sync.WaitGroup  // of that
}

// monotime is a time on this machine's clock that never jumps.
type monotime time.Duration

type dentry struct {
	dir  fs.Ino
	name string
}

type cachedAttr struct {
	attr fs.Attr
	sent monotime
	dir  fs.Ino // where it was found; 0: nobody knows
}

type cachedDentry struct {
	ino         fs.Ino
	err         error // there is no such name
	sent        monotime
	provisional bool   // by this session; it may be another's by now
	tx          *fs.Tx // of this session, on its way, that makes or removes it
}

// cachedListing is what a directory was listed as.
type cachedListing struct {
	version fs.Version
	names   []listEntry
}

type listEntry struct {
	name string
	ino  fs.Ino
	mode uint32
}

// Config connects a Cache to its host.
type Config struct {
	// Invalidate is called with the changes that the leader has recalled, after the cache has
	// dropped them and before it acknowledges them. The host invalidates its own caches and the
	// kernel's. It may block for up to fs.KeepFor.
	Invalidate func([]fs.Change)
	// ReadExtent reads a striped extent, starting skip bytes into it. Read-ahead calls it.
	ReadExtent func(ctx context.Context, e *fs.Extent, skip int, dst []byte) error
}

// New returns a cache in front of meta. It passes every request through until Run activates it.
func New(meta fs.Meta, cfg Config) *Cache {
	return &Cache{
		Meta: meta, cfg: cfg, epoch: time.Now(), leaseWanted: make(chan struct{}, 1), resubscribe: func() {},
		attrs: make(map[fs.Ino]cachedAttr), dentries: make(map[dentry]cachedDentry), complete: make(map[fs.Ino]fs.Version),
		listings: make(map[fs.Ino]cachedListing), patterns: make(map[fs.Ino]*accessPattern), contents: make(map[fs.Ino]*content),
		leaseDone: make(chan struct{}),
	}
}

// Active reports whether the cache is subscribed to recalls, and therefore in use.
func (c *Cache) Active() bool { return c.active.Load() }

func (c *Cache) now() monotime { return monotime(time.Since(c.epoch)) }

// run listens to what others change, while it is wanted.
func (c *Cache) Run(ctx context.Context, wanted func() bool) {
	var leases sync.WaitGroup
	defer leases.Wait()
	leases.Go(func() { c.renewLeases(ctx) })
	defer c.deactivate()
	c.mu.Lock()
	c.runCtx = ctx
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		c.runCtx = nil // nothing more begins
		c.mu.Unlock()
		c.prefetches.Wait()
	}()
	for {
		c.deactivate()
		pause := fs.KeepFor // in which the kernel forgets too
		if !wanted() {
			pause = time.Second
		}
		if fs.Sleep(ctx, pause) != nil {
			return
		}
		if wanted() {
			c.subscribe(ctx)
		}
	}
}

// request is when something was asked.
type request struct {
	sent monotime
	pos  uint64 // what was forgotten by then
}

func (c *Cache) beginLocked() request {
	now := c.now()
	c.wantLeaseLocked(now)
	return request{now, c.invalidated.next}
}

// insertLocked remembers an answer about an inode, and with a name about that, unless it was forgotten since the question. a.Ino 0 with err: there is no
// such name.
func (c *Cache) insertLocked(req request, n dentry, a *fs.Attr, err error) (all bool) {
	if c.inserted++; c.inserted > fs.MostKept {
		c.resubscribe()
		return false
	}
	if !c.active.Load() {
		return false
	}
	if a.Ino != 0 && !c.invalidated.since(req.pos, dentry{dir: a.Ino}) {
		dir := n.dir
		if n.name == "" {
			dir = c.attrs[a.Ino].dir
		}
		c.attrs[a.Ino] = cachedAttr{*a, req.sent, dir}
	}
	if n.name != "" && c.invalidated.since(req.pos, n) {
		return false
	}
	if n.name != "" {
		c.dentries[n] = cachedDentry{ino: a.Ino, err: err, sent: req.sent}
	}
	return true
}
