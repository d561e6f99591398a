package client

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/metacache"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// Options configure a Client. Meta, Stripes and Clock are required.
type Options struct {
	Meta    fs.Meta
	Stripes *Stripes
	Clock   func() int64 // ns since the Unix epoch
	Log     *slog.Logger // nil: discard

	// Relaxed is the mount option durability=fsync: a close makes a file's writes
	// visible, and only fsync waits until they are durable.
	Relaxed bool
	// Distant is for a client whose cluster cannot ask it who has a file open (Client.Writing): files arrive when their last writer lets go,
	// not at each close.
	// It may become so. Nil: never.
	Distant func() bool
	// InlineMax is how many dirty bytes at a flush are carried inline with the Tx, at most.
	// Default 16 KiB.
	InlineMax int
	// Postpones lets attributes that are given to a new file wait for the commit of its bytes, see Postpone.
	Postpones bool
	// Ragged is told of files that were committed in several or in small pieces. It must not
	// block. May be nil.
	Ragged func(fs.Ino)
	// Inlined is told of files that were committed with inline data. It must not block. May be nil.
	Inlined func(fs.Ino)
	// Holds tells whether somebody else than a Handle still needs the inode, though it may have no name: a mount's
	// kernel, which says when it does not any more (LetGo). It must not block. May be nil.
	Holds func(fs.Ino) bool
	// Released is told of each file whose last writer has let go of it. It must not block. May be nil.
	Released func(fs.Ino)
	// Shared tells whether other mounts may change what this one shows: then it keeps what it was told only as long as that is true, and tells Recalled
	// what a kernel must ask for again, before the change is acknowledged. Shared must not block, Recalled may for fs.KeepFor; both may be nil.
	Shared   func() bool
	Recalled func([]fs.Change)
	// Changed is told what other sessions change. It must not block. May be nil.
	Changed func(fs.Change)
	// Prompt tells whether Changed has to hear at once also of what Recalled was told: a kernel may keep pages until it does. It must not block. May be nil.
	Prompt func() bool
}

// Client is the file system as one session sees it. Its methods may be called
// concurrently. Errors are those of the metadata service and of the chunk servers, as *fs.Error.
type Client struct {
	o        Options
	meta     fs.Meta
	cache    *metacache.Cache // meta; nil: nothing is kept
	stripes  *Stripes
	uploads  chan struct{} // a place for each stripe that is being stored in the background
	listings listings
	budget   *stripe.Budget // the budget of its write buffers

	openWriters atomic.Int64 // sum of the files' mu.writers

	mu struct {
		sync.Mutex
		files map[fs.Ino]*file
		// Of the orphans that the metadata service asked about: the marks of those that are held here, and those that are not,
		// until it has heard so.
		orphans  map[fs.Ino]uint64
		released []fs.Orphan
	}
}

// maxUploads bounds the full stripes of a client that wait to be stored: 32 MiB.
const maxUploads = 8

// New returns a Client. It starts nothing; Run is what a lasting one needs.
func New(o Options) *Client {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.InlineMax == 0 {
		o.InlineMax = 16 << 10
	}
	c := &Client{o: o, meta: o.Meta, stripes: o.Stripes, uploads: make(chan struct{}, maxUploads)}
	c.listings.init()
	if o.Stripes != nil {
		c.budget = o.Stripes.BudgetFor(o.Meta)
	}
	if o.Shared != nil {
		c.cache = metacache.New(o.Meta, metacache.Config{Invalidate: c.recalled, ReadExtent: o.Stripes.Read})
		c.meta = c.cache
	}
	c.mu.files = make(map[fs.Ino]*file)
	c.mu.orphans = make(map[fs.Ino]uint64)
	return c
}

// Meta is the metadata session under the client.
func (c *Client) Meta() fs.Meta { return c.meta }

// Stripes is what the client stores stripes with.
func (c *Client) Stripes() *Stripes { return c.stripes }

// Keeps tells whether a kernel may believe for fs.KeepFor what it is told of inodes, though other mounts are about: Options.Recalled hears of changes.
func (c *Client) Keeps() bool { return c.cache != nil && c.cache.Active() }

// The rhythm of Run.
const (
	keepAliveEvery = 2 * time.Second
	writeBackAfter = 5 * time.Second
)

// Run keeps the session alive, writes back what was written long ago and never
// flushed, and notes what others change, until ctx ends.
func (c *Client) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { c.followChanges(ctx) })
	if c.cache != nil {
		wg.Go(func() { c.cache.Run(ctx, c.o.Shared) })
	}
	wg.Go(func() { // apart, since it may wait for disks, and the session is not to end of that
		for fs.Sleep(ctx, keepAliveEvery) == nil {
			c.writeBack(ctx)
		}
	})
	for fs.Sleep(ctx, keepAliveEvery) == nil {
		if err := c.KeepAlive(ctx); err != nil && ctx.Err() == nil {
			c.o.Log.Warn("session keep-alive failed", "err", err)
		}
	}
	wg.Wait()
}

// writeBack flushes files whose oldest unflushed write is older than writeBackAfter.
func (c *Client) writeBack(ctx context.Context) {
	old := c.o.Clock() - int64(writeBackAfter)
	c.mu.Lock()
	var files []*file
	for _, f := range c.mu.files {
		if f.dirtySince(old) {
			f.refs++
			files = append(files, f)
		}
	}
	c.mu.Unlock()
	for _, f := range files {
		if err := f.commit(ctx, flushOptions{wait: fs.Committed}); err != nil && ctx.Err() == nil {
			c.o.Log.Warn("write-back failed; the data stays in memory until the next fsync or close", "ino", f.ino, "err", err)
		}
		c.put(f)
	}
}

// get returns the file of an inode for use, making it at the first.
func (c *Client) get(ino fs.Ino) *file {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.mu.files[ino]
	if f == nil {
		f = &file{c: c, ino: ino}
		c.mu.files[ino] = f
	}
	f.refs++
	return f
}

// peek returns the file of an inode if it is open.
func (c *Client) peek(ino fs.Ino) *file {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.files[ino]
}

// put ends a use of the file and tells whether it was the last.
func (c *Client) put(f *file) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.refs--
	if f.refs > 0 {
		return false
	}
	delete(c.mu.files, f.ino)
	return true
}

// propose applies operations in somebody's name.
func (c *Client) propose(ctx context.Context, cred *fs.Cred, wait fs.Wait, ops ...fs.Op) (fs.Result, error) {
	tx := &fs.Tx{Time: c.o.Clock(), Ops: ops}
	if cred != nil {
		tx.Cred = *cred
	}
	return c.meta.Propose(ctx, tx, wait)
}

// SyncAll flushes every open file and waits until all is durable.
func (c *Client) SyncAll(ctx context.Context) error {
	c.mu.Lock()
	files := make([]*file, 0, len(c.mu.files))
	for _, f := range c.mu.files {
		if f.hasUncommitted() {
			f.refs++
			files = append(files, f)
		}
	}
	c.mu.Unlock()
	var first error
	for _, f := range files {
		if err := f.commit(ctx, flushOptions{wait: fs.Committed}); err != nil && first == nil {
			first = err
		}
		c.put(f)
	}
	if first != nil {
		return first
	}
	return c.meta.Sync(ctx)
}

func (c *Client) remote() bool { return c.o.Distant != nil && c.o.Distant() }
