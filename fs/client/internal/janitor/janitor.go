package janitor

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// Janitor repairs, compacts, packs and rebalances stripes, and deletes unreferenced shards.
type Janitor struct {
	meta    Meta
	stripes *stripe.Store
	clock   func() int64
	log     *slog.Logger
	servers func() map[fs.ServerID]fs.ShardStore // this node's chunk servers

	busy          func() bool
	metadataShort func() bool
	maySweep      func() bool
	victims       func() fs.VictimSource
	inline        func() fs.InlineSource
	stranded      func(context.Context) ([]fs.PGID, error)

	degraded chan fs.StripeID

	mu         sync.Mutex
	recent     map[fs.StripeID]bool // stripes checked since the last tick
	fragmented map[fs.Ino]time.Time // candidates for compaction → last commit
	inlined    map[fs.Ino]time.Time // candidates for packing → last commit
	counts     Counts
	failing    map[string]time.Time // failing tasks → time of the last warning

	// Owned by runRebalance.
	passed      map[slot]bool                 // slots that the previous pass covered
	copies      map[destination][]fs.StripeID // see copies.go
	wasStranded bool                          // the previous check found stranded groups

	retryLost bool      // whether this repair pass includes lost stripes; owned by Run
	lostTried time.Time // when a pass last did; owned by Run
}

// Counts holds a Janitor's totals since it started.
type Counts struct {
	Repaired  uint64 // stripes fully repaired
	Compacted uint64 // stripes written to replace fragments
	Packed    uint64 // small files moved into shared stripes
	Swept     uint64 // unreferenced shards deleted
	Moved     uint64 // shards copied to this node's disks by rebalancing
	Demoted   uint64 // bytes of data moved to the bulk disks
}

// Intervals and limits of the background tasks.
const (
	janitorEvery = 5 * time.Second
	reclaimFirst = time.Minute
	// The dates of shards from before the start may come from a wrong clock. By the first sweep
	// their writers are late by their own clocks, and so notice a loss.
	sweepFirst     = 2 * fs.LateCommit
	sweepEvery     = 24 * time.Hour
	sweepAge       = 24 * time.Hour // a long-running function may still commit younger shards
	repairBatch    = 256
	retryLostEvery = time.Minute // a disk may have reported a shard as lost by mistake
	maxFragmented  = 1 << 16
	compactAfter   = 10 * time.Second // idle time before a file is compacted
)

// Meta is the part of fs.Meta that a Janitor uses.
type Meta interface {
	Alloc(ctx context.Context) (fs.Ino, fs.StripeID, error)
	Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error)
	GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error)
	Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error)
	Stripe(ctx context.Context, id fs.StripeID) (fs.Stripe, error)
	Stripes(ctx context.Context, want fs.StripeFilter, after fs.StripeID, limit int) ([]fs.Stripe, error)
	Misplaced(ctx context.Context, what fs.Misplacement, from fs.Spot) (fs.Misplaced, error)
}

// Config holds a Janitor's dependencies. All fields are required.
type Config struct {
	Meta    Meta // a session that only the janitor uses
	Stripes *stripe.Store
	Servers func() map[fs.ServerID]fs.ShardStore // returns this node's chunk servers
	Clock   func() int64                         // ns since the Unix epoch
	Log     *slog.Logger

	// Busy reports whether this node serves foreground I/O that the janitor should yield to.
	Busy func() bool
	// MetadataShort reports whether the disk of this node's metadata is short of space.
	MetadataShort func() bool
	// MaySweep reports whether shards that the metadata does not know may be deleted.
	MaySweep func() bool
	// Victims returns the source of the stripes to empty, or nil.
	Victims func() fs.VictimSource
	// Inline returns the source of the inline data to move, or nil.
	Inline func() fs.InlineSource
	// Stranded returns the groups whose data should be rewritten into other groups now.
	Stranded func(context.Context) ([]fs.PGID, error)
}

// New returns a Janitor. It does no background work until Run is called.
func New(cfg Config) *Janitor {
	return &Janitor{
		meta: cfg.Meta, stripes: cfg.Stripes, servers: cfg.Servers, clock: cfg.Clock, log: cfg.Log,
		degraded:      make(chan fs.StripeID, 1024),
		busy:          cfg.Busy,
		metadataShort: cfg.MetadataShort,
		maySweep:      cfg.MaySweep,
		victims:       cfg.Victims,
		inline:        cfg.Inline,
		stranded:      cfg.Stranded,
		recent:        make(map[fs.StripeID]bool),
		fragmented:    make(map[fs.Ino]time.Time),
		inlined:       make(map[fs.Ino]time.Time),
		passed:        make(map[slot]bool),
		copies:        make(map[destination][]fs.StripeID),
		failing:       make(map[string]time.Time),
	}
}

// commit proposes ops as one Tx and waits until it is committed.
func (j *Janitor) commit(ctx context.Context, ops ...fs.Op) error {
	_, err := j.propose(ctx, ops)
	return err
}

// propose is commit with a result. Unlike fs.Meta, it begins nothing once ctx has ended.
func (j *Janitor) propose(ctx context.Context, ops []fs.Op) (fs.Result, error) {
	if err := ctx.Err(); err != nil {
		return fs.Result{}, err
	}
	return j.meta.Propose(ctx, &fs.Tx{Time: j.clock(), Ops: ops}, fs.Committed)
}

// Counts returns the totals so far.
func (j *Janitor) Counts() Counts {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.counts
}

func (j *Janitor) count(add func(*Counts)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	add(&j.counts)
}

// Run performs all background tasks until ctx ends.
func (j *Janitor) Run(ctx context.Context) {
	tick := time.NewTicker(janitorEvery)
	defer tick.Stop()
	sweep := time.NewTimer(sweepFirst)
	defer sweep.Stop()
	reclaim := time.NewTimer(reclaimFirst)
	defer reclaim.Stop()
	watch := newClockWatch(j.clock)
	var moves sync.WaitGroup
	moves.Go(func() { j.runRebalance(ctx) })
	if source := j.victims(); source != nil {
		moves.Go(func() { j.runCleaner(ctx, source) })
		moves.Go(func() { j.runDemotion(ctx, source) })
	}
	if source := j.inline(); source != nil {
		moves.Go(func() { j.runInline(ctx, source) })
	}
	defer moves.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case id := <-j.degraded:
			if !j.seen(id) {
				j.warn("repair", j.repairID(ctx, id))
			}
		case <-tick.C:
			j.mu.Lock()
			clear(j.recent)
			j.mu.Unlock()
			j.warn("repair", j.repairMissing(ctx))
			j.warn("compaction", j.compactIdle(ctx))
			j.warn("packing small files", j.packIdle(ctx))
		case <-sweep.C:
			j.warn("sweep", j.Sweep(ctx, sweepAge+watch.advanced()))
			sweep.Reset(sweepEvery)
		case <-reclaim.C:
			j.warn("reclaiming space", j.Reclaim(ctx))
			reclaim.Reset(sweepEvery)
		}
	}
}

// warnEvery limits warnings about a task that keeps failing, for example while a node is down.
const warnEvery = 10 * time.Minute

func (j *Janitor) warn(what string, err error) {
	if fs.KindOf(err) == fs.KindCanceled {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if err == nil {
		delete(j.failing, what)
		return
	}
	level := slog.LevelDebug
	if last, ok := j.failing[what]; !ok || time.Since(last) > warnEvery {
		j.failing[what] = time.Now()
		level = slog.LevelWarn
	}
	j.log.Log(context.Background(), level, what+" failed; will retry", "err", err)
}
