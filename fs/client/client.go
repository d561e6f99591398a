package client

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/flow"
	"github.com/wakefs/wakefs/fs/client/internal/metacache"
	"github.com/wakefs/wakefs/fs/client/internal/readcache"
	"github.com/wakefs/wakefs/fs/client/internal/session"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
	"github.com/wakefs/wakefs/fs/client/internal/stripecache"
	"github.com/wakefs/wakefs/fs/stall"
)

// Options configure a Client. Meta, Stripes and Clock are required.
type Options struct {
	Meta    fs.Meta
	Stripes *Stripes
	Clock   func() int64 // ns since the Unix epoch
	Log     *slog.Logger // nil discards the log
	// StripeCache, if set, serves reads of files.
	StripeCache *StripeCache
	// Connections is as in StripeCacheOptions, and is needed only without a StripeCache. Without
	// either, Handle.ReadCached keeps nothing.
	Connections func() uint64
	// ReadCache is the memory for what Handle.ReadCached keeps, in bytes: at least 8 MiB, or 0 for
	// the default of 64 MiB.
	ReadCache int
	// Kept, if set, is Meta. Another process can then continue where this client stops.
	Kept *KeptSession

	// Relaxed is the mount option durability=fsync: close makes a file's writes visible, and only
	// fsync waits until they, or any other changes, are durable.
	Relaxed bool
	// Distant reports whether the client depends on other machines. Like a mount, such a client
	// announces a file when its last writer releases it, not at each close. The result may change
	// from false to true. Nil means false.
	Distant func() bool
	// RemoteLeader reports whether the leader is another process. The client then fetches ahead, to
	// save round trips. It applies only while Shared is true. Nil means false.
	RemoteLeader func() bool
	// InlineMax is the most dirty bytes that a flush stores inline in the Tx instead of in a
	// stripe. The default is 16 KiB.
	InlineMax int
	// InlineTotal, if not 0, limits the bytes that the Client ever stores inline. It keeps the
	// single Tx of a speculation small enough to be sent.
	InlineTotal int64
	// Postpones defers attribute changes on a new file until its data is committed; see
	// Client.DeferSetAttr.
	Postpones bool
	// Ragged, if set, is called for each file that a commit leaves fragmented. It must not block.
	Ragged func(fs.Ino)
	// Inlined, if set, is called for each file that is committed with inline data. It must not
	// block.
	Inlined func(fs.Ino)
	// Storing, if set, is called before a stripe of an open file or of a Janitor is stored, with
	// the session that is to commit it. See Janitor.DeleteUncommitted.
	Storing func(fs.SessionID, fs.StripeID)
	// Holds, if set, reports whether something other than a Handle, such as a mount's kernel, still
	// references an inode that may be unlinked. That holder calls Client.Forget when its reference
	// ends. Holds must not block.
	Holds func(fs.Ino) bool
	// Evict, if set, asks that holder to drop its reference to an unlinked inode if the reference
	// is merely cached. Run calls it after each keep-alive, for as long as Holds returns true.
	Evict func(fs.Ino)
	// Released, if set, is called when the last writer of a file releases it. It must not block.
	Released func(fs.Ino)
	// Failed, if set, is called when open handles of a file have failed for good, before their
	// writes are dropped; see Handle.Err. It must not block.
	Failed func(fs.Ino)
	// AwaitArrivals, if set, is called before Released by a client that announces at each close,
	// while Writing is still true. It returns when those who merge the arrivals have seen them all.
	AwaitArrivals func(context.Context)
	// RecordsWriters makes a client without Shared record its writers too. One that creates a file
	// under its final name needs that, or functions take the file for whole while it is written.
	RecordsWriters bool
	// Shared, if set, reports whether other mounts may change the file system. While it returns
	// true, the client caches metadata under leases. Shared must not block. A client that has it is
	// a mount, and records its writers; see fs.Use.
	//
	// Recalled, if set, receives the cache's invalidations before the leader acknowledges the
	// changes, so that a mount can invalidate its kernel. It may block for up to fs.LeaseTTL.
	Shared   func() bool
	Recalled func([]fs.Change)
	// Changed, if set, is called for each change by another session. It must not block.
	Changed func(fs.Change)
	// Prompt, if set, reports whether Changed must be called without delay even for changes that
	// Recalled has seen, because the kernel keeps stale pages until then. It must not block.
	Prompt func() bool
}

// Client is one session's view of the file system. It is safe for concurrent use. Its errors are
// *fs.Error values from the metadata service and the chunk servers.
type Client struct {
	o           Options
	meta        fs.Meta
	cache       *metacache.Cache // the same as meta, or nil if caching is off
	stripes     *stripe.Store
	uploads     chan struct{} // a semaphore for background uploads
	writeBacks  writeBacks
	listings    listings
	quotas      quotaEstimates
	budget      *stripe.Budget // limits the write buffers
	leaderWaits *stall.Gauge   // nil for a speculation, which commits nothing
	inlined     atomic.Int64   // bytes that flushes wanted to store inline; see Options.InlineTotal

	readCache   readcache.Cache
	stripeCache *stripecache.Cache // may be nil
	losses      session.LockLosses // nil if the session cannot lose locks

	openWriters atomic.Int64 // sum of the files' mu.writers

	mu struct {
		sync.Mutex
		files map[fs.Ino]*file
		// Orphans that the leader has queried: orphans has those still in use here, and
		// released has the unused ones until they are reported.
		orphans  map[fs.Ino]heldOrphan
		released []fs.Orphan

		unreported map[fs.Ino]unreportedRelease // of files that are not in files
	}
}

// maxUploads limits a client's concurrent background uploads of full stripes (32 MiB).
const maxUploads = 8

// New returns a Client. It starts no goroutine; a long-lived client also needs Run.
func New(o Options) *Client {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.InlineMax == 0 {
		o.InlineMax = 16 << 10
	}
	c := &Client{o: o, meta: o.Meta, uploads: make(chan struct{}, maxUploads)}
	c.writeBacks.init()
	c.listings.init()
	c.readCache.Limit = o.ReadCache
	if o.Stripes != nil {
		c.stripes = o.Stripes.store
		c.budget = c.stripes.BudgetFor(o.Meta)
		if _, speculates := o.Meta.(fs.Speculation); !speculates {
			c.leaderWaits = &c.stripes.Waits.Leader
		}
	}
	if o.StripeCache != nil {
		c.stripeCache = o.StripeCache.cache
	}
	if o.Shared != nil {
		c.cache = metacache.New(o.Meta, metacache.Config{
			Invalidate: c.recalled, Remote: c.remoteLeader, Extents: c.extentsAndReader,
		})
		c.meta = c.cache
	}
	c.mu.files = make(map[fs.Ino]*file)
	c.mu.unreported = make(map[fs.Ino]unreportedRelease)
	c.mu.orphans = make(map[fs.Ino]heldOrphan)
	c.followLockLosses()
	return c
}

// Meta returns the client's metadata session, including its cache.
func (c *Client) Meta() fs.Meta { return c.meta }

// Stripes returns the client's stripe store.
func (c *Client) Stripes() *Stripes { return c.o.Stripes }

// Caching reports whether the metadata cache is active. If so, a kernel may cache metadata for
// fs.LeaseTTL despite other mounts, because Options.Recalled is called for each change.
func (c *Client) Caching() bool { return c.cache != nil && c.cache.Active() }

// Intervals of Run.
const (
	keepAliveEvery = 2 * time.Second
	writeBackAfter = 5 * time.Second
)

// Run sends keep-alives, writes back old dirty data and applies invalidations until ctx ends.
func (c *Client) Run(ctx context.Context) {
	defer c.readCache.StopReadAhead()
	var wg sync.WaitGroup
	wg.Go(func() { c.followChanges(ctx) })
	wg.Go(func() { c.writeBackOnRequest(ctx) })
	if c.cache != nil {
		wg.Go(func() { c.cache.Run(ctx, c.o.Shared) })
	}
	if s, ok := c.session().(session.Delegations); ok && c.cache != nil {
		wg.Go(func() { s.RunDelegations(ctx) })
	}
	wg.Go(func() { // separate, so that a slow disk cannot delay the keep-alives
		for fs.Sleep(ctx, fs.UntilTick(keepAliveEvery)) == nil {
			c.keepOpenOrphans(ctx)
			c.writeBackOld(ctx)
			c.repeatReleases(ctx)
		}
	})
	for fs.Sleep(ctx, keepAliveEvery) == nil {
		if err := c.KeepAlive(ctx); err != nil && ctx.Err() == nil {
			c.o.Log.Warn("session keep-alive failed", "err", err)
		}
		c.evictOrphans()
		c.readCache.DropIdle()
	}
	wg.Wait()
}

// get returns an inode's file, creating it if needed, and takes a reference to it.
func (c *Client) get(ino fs.Ino) *file {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.mu.files[ino]
	if f == nil {
		f = &file{c: c, ino: ino}
		f.mu.epoch = c.epoch()
		f.mu.use = fs.UseNone
		c.restoreUnreportedLocked(f)
		c.mu.files[ino] = f
	}
	f.refs++
	return f
}

// getFiles takes a reference to each open file that is chosen. It calls chosen with mu held.
func (c *Client) getFiles(chosen func(*file) bool) (files []*file) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.mu.files {
		if chosen(f) {
			f.refs++
			files = append(files, f)
		}
	}
	return files
}

// peek returns an inode's file without taking a reference, or nil if it is not open.
func (c *Client) peek(ino fs.Ino) *file {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.files[ino]
}

// put drops a reference to the file and reports whether it was the last.
func (c *Client) put(f *file) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.refs--
	if f.refs > 0 {
		return false
	}
	delete(c.mu.files, f.ino)
	f.mu.Lock()
	defer f.mu.Unlock()
	c.saveUnreportedLocked(f)
	f.mu.log.Close()
	f.mu.log = nil
	return true
}

// propose proposes ops as one Tx on behalf of cred, which may be nil.
func (c *Client) propose(ctx context.Context, cred *fs.Cred, wait fs.Wait, ops ...fs.Op) (fs.Result, error) {
	return c.proposeIf(ctx, cred, nil, wait, ops...)
}

// proposeIf is like propose, with preconditions.
func (c *Client) proposeIf(ctx context.Context, cred *fs.Cred, pre []fs.Pre, wait fs.Wait, ops ...fs.Op) (fs.Result, error) {
	tx := c.newTx(cred, ops...)
	tx.Pre = pre
	return c.proposeTx(ctx, tx, wait)
}

// newTx returns a Tx on behalf of cred, which may be nil.
func (c *Client) newTx(cred *fs.Cred, ops ...fs.Op) *fs.Tx {
	tx := &fs.Tx{Time: c.o.Clock(), Ops: ops}
	if cred != nil {
		tx.Cred = *cred
	}
	return tx
}

func (c *Client) proposeTx(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if wait == fs.Accepted && c.o.Relaxed {
		wait = fs.Queued
	}
	if err := c.guard(tx); err != nil {
		return fs.Result{}, err
	}
	c.leaderWaits.Begin()
	res, err := c.meta.Propose(ctx, tx, wait)
	c.leaderWaits.End(!fs.Undecided(err))
	if fs.KindOf(err) == fs.KindQuota {
		c.quotas.refused()
	}
	c.quotas.observe(tx.Ops, &res)
	return res, err
}

// sync waits until the session's accepted Txs are durable.
func (c *Client) sync(ctx context.Context) error {
	c.leaderWaits.Begin()
	err := c.meta.Sync(ctx)
	c.leaderWaits.End(err == nil)
	return err
}

// SyncAll flushes every open file and waits until all changes are durable. It does not repeat
// the KindNoSpace or KindQuota that a Flush has returned.
func (c *Client) SyncAll(ctx context.Context) error {
	var first error
	for _, f := range c.getFiles((*file).hasUncommitted) {
		if err := f.commit(ctx, flushOptions{wait: fs.Committed}); first == nil && !f.fullReported(err) {
			first = err
		}
		c.putAndDiscard(ctx, f)
	}
	if first != nil {
		return first
	}
	return c.sync(ctx)
}

// confined reports whether this machine has an fs.Scope.
func (c *Client) confined() bool { return c.stripes != nil && c.stripes.UsesProxies() }

func (c *Client) remote() bool { return c.o.Distant != nil && c.o.Distant() }

// windows returns those of the link to other machines, or nil if the client has none.
func (c *Client) windows() (up, down *flow.Window) {
	if !c.remote() {
		return nil, nil
	}
	return &c.o.Stripes.up, &c.o.Stripes.down
}

func (c *Client) remoteLeader() bool { return c.o.RemoteLeader != nil && c.o.RemoteLeader() }

func (c *Client) shared() bool { return c.o.Shared != nil && c.o.Shared() }
