package metacache

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Cache is an fs.Meta that caches dentries, attributes, listings and the content of small files. It
// is safe for concurrent use.
type Cache struct {
	fs.Meta
	cfg   Config
	epoch time.Time // the zero of monotime

	active      atomic.Bool   // the leader invalidates this cache before it acknowledges a change
	remote      atomic.Bool   // the last result of Config.Remote
	leaseWanted chan struct{} // holds a token when a lease is needed

	mu          sync.Mutex
	invalidated invalidations
	attrs       map[fs.Ino]cachedAttr
	dentries    map[dentry]cachedDentry
	// directories whose entries are all in dentries, as of this version
	complete    map[fs.Ino]fs.Version
	listings    map[fs.Ino]cachedListing
	patterns    map[fs.Ino]*accessPattern
	inserted    int           // entries inserted during this subscription
	resubscribe func()        // ends the subscription, so that Run starts a new one
	generation  uint64        // incremented when a subscription ends
	applied     uint64        // invalidations before this position have been applied
	leaseEnd    monotime      // all entries are valid until then, provided that applied ≥ leasePos
	leasePos    uint64        // the position of the invalidations when the lease was granted
	rtt         monotime      // round-trip time of the last lease request
	lastUse     monotime      // when a lease was last needed
	leaseDone   chan struct{} // closed when the next lease request returns

	contents, oldContents map[fs.Ino]*content // two generations of small-file content
	contentBytes          int64               // size of contents

	entryAllowance int             // for prefetched dentries
	fileAllowance  allowance       // for read-ahead, in bytes; see readCost
	dirAllowance   allowance       // for early listings
	fileOrder      order           // in which files were last seen to be read
	dirOrder       order           // in which directories were last seen to be listed
	walked         map[fs.Ino]bool // the directories that the present walk has listed
	earlyListings  map[fs.Ino]earlyListing

	runCtx     context.Context // the context of prefetches; nil unless Run is running
	prefetches sync.WaitGroup
}

// monotime is a reading of the monotonic clock, relative to Cache.epoch.
type monotime time.Duration

type dentry struct {
	dir  fs.Ino
	name string
}

type cachedAttr struct {
	attr fs.Attr
	sent monotime
	dir  fs.Ino // the directory in which it was found; 0 if unknown
}

type cachedDentry struct {
	ino         fs.Ino
	err         error // non-nil for a negative entry
	sent        monotime
	provisional bool   // written by this session and unverified: another may have replaced it
	tx          *fs.Tx // this session's in-flight Tx that creates or removes the name
}

// cachedListing holds all entries of a directory as of one version.
type cachedListing struct {
	version fs.Version
	names   []listEntry
	sorted  *sequences // nil if the directory was never listed
}

type listEntry struct {
	name string
	ino  fs.Ino
	mode uint32
}

// Config connects a Cache to its host.
type Config struct {
	// Invalidate is called with each batch of invalidations, after the cache has applied them and
	// before it acknowledges them to the leader. The host invalidates its own caches and the
	// kernel's. It may block for up to fs.LeaseTTL.
	Invalidate func([]fs.Change)
	// Remote reports whether the leader is another process, so that prefetching pays.
	Remote func() bool
	// Extents returns the first length bytes of a file as fs.Meta.Extents does, and a reader for the
	// striped extents among them. Read-ahead calls it.
	Extents func(ctx context.Context, ino fs.Ino, length int64) (fs.Attr, []fs.Extent, ExtentReader, error)
}

// ExtentReader fills dst from a striped extent, starting skip bytes into it.
type ExtentReader = func(ctx context.Context, e *fs.Extent, skip int, dst []byte) error

// New returns a cache in front of meta. It passes every request through until Run activates it.
func New(meta fs.Meta, cfg Config) *Cache {
	return &Cache{
		Meta: meta, cfg: cfg, epoch: time.Now(), leaseWanted: make(chan struct{}, 1), resubscribe: func() {},
		attrs: make(map[fs.Ino]cachedAttr), dentries: make(map[dentry]cachedDentry), complete: make(map[fs.Ino]fs.Version),
		listings: make(map[fs.Ino]cachedListing), patterns: make(map[fs.Ino]*accessPattern),
		contents:  make(map[fs.Ino]*content),
		leaseDone: make(chan struct{}),
		walked:    make(map[fs.Ino]bool), earlyListings: make(map[fs.Ino]earlyListing), entryAllowance: maxEntryAllowance,
	}
}

// Active reports whether the cache is subscribed to invalidations, and therefore in use.
func (c *Cache) Active() bool { return c.active.Load() }

// Remote reports whether the leader was another process when the cache last heard from it.
func (c *Cache) Remote() bool { return c.remote.Load() }

func (c *Cache) now() monotime { return monotime(time.Since(c.epoch)) }

// Run subscribes to invalidations and renews leases until ctx ends. It polls wanted, and activates
// the cache once that returns true.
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
		c.runCtx = nil // no further prefetch starts
		c.mu.Unlock()
		c.prefetches.Wait()
	}()
	// A session that has subscribed does so with each leader, which waits for that to grant locks.
	subscribed := false
	for {
		c.deactivate()
		pause := fs.LeaseTTL // lets the kernel's leases expire too
		if !subscribed && !wanted() {
			pause = time.Second
		}
		if fs.Sleep(ctx, pause) != nil {
			return
		}
		if subscribed || wanted() {
			subscribed = true
			c.subscribe(ctx)
		}
	}
}

// request records the state of the cache when a request was sent.
type request struct {
	sent monotime
	pos  uint64 // the position in Cache.invalidated
}

func (c *Cache) beginLocked() request {
	now := c.now()
	c.wantLeaseLocked(now)
	return request{now, c.invalidated.next}
}

// insertLocked caches the attributes in a response and, if n has a name, the dentry. It skips
// whatever was invalidated after the request was sent. An a.Ino of 0 with a non-nil err makes a
// negative entry. It returns false if the dentry was not cached.
func (c *Cache) insertLocked(req request, n dentry, a *fs.Attr, err error) (all bool) {
	if a.Ino.IsPast() || n.dir.IsPast() { // the leader sends no invalidations for the past
		return false
	}
	c.inserted++
	if c.inserted > fs.MaxLeased {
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
