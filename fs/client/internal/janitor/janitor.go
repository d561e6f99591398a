package janitor

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// Janitor keeps stored data healthy: it rebuilds shards that are missing or rotten, rewrites fragmented files, moves
// small ones from the metadata into shared stripes, and deletes shards that no Tx ever referred to.
type Janitor struct {
	meta    Meta
	stripes *stripe.Store
	clock   func() int64
	log     *slog.Logger
	servers func() map[fs.ServerID]fs.ShardStore // those of this node

	degraded chan fs.StripeID

	// SweepAfter is when Sweep may begin to delete: after older metadata was put back, what it does not know is not garbage. Set before use.
	SweepAfter time.Time

	// Busy tells whether who uses this node notices what the janitor does. Set before use.
	Busy func() bool

	mu         sync.Mutex
	recent     map[fs.StripeID]bool // looked at since the last tick
	fragmented map[fs.Ino]int64     // files that may be worth compacting → ns of their last commit
	inlined    map[fs.Ino]int64     // files that may be worth destaging → ns of their last commit
	counts     Counts
	failing    map[string]time.Time // what has failed last, and when the log heard of it

	passed map[slot]bool // see rebalance; for its goroutine

	retryLost bool      // this time lost stripes are tried too; for the goroutine of Run, as is tried
	lostTried time.Time // when they last were
}

// Counts is what a janitor has done since it began.
type Counts struct {
	Repaired  uint64 // stripes made whole
	Compacted uint64 // stripes written in the place of fragments
	Packed    uint64 // small files moved into shared stripes
	Swept     uint64 // shards deleted that belonged to nothing
	Moved     uint64 // shards brought to this node's disks because their places moved
}

// The janitor's rhythm and bounds.
const (
	janitorEvery   = 5 * time.Second
	sweepFirst     = time.Minute
	sweepEvery     = 24 * time.Hour
	sweepAge       = 24 * time.Hour // younger shards may yet be committed, by a function that runs for long
	repairBatch    = 256
	retryLostEvery = time.Minute // lost stripes are tried again: a disk may have been wrong about them
	maxFragmented  = 1 << 16
	compactAfter   = 10 * time.Second // a file is compacted when nobody has written to it for that long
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
}

// New returns a Janitor. It does no background work until Run is called.
func New(cfg Config) *Janitor {
	return &Janitor{
		meta: cfg.Meta, stripes: cfg.Stripes, servers: cfg.Servers, clock: cfg.Clock, log: cfg.Log,
		degraded:   make(chan fs.StripeID, 1024),
		Busy:       func() bool { return false },
		recent:     make(map[fs.StripeID]bool),
		fragmented: make(map[fs.Ino]int64),
		inlined:    make(map[fs.Ino]int64),
		passed:     make(map[slot]bool),
		failing:    make(map[string]time.Time),
	}
}

// commit proposes ops as one Tx and waits until it is committed.
func (j *Janitor) commit(ctx context.Context, ops ...fs.Op) error {
	_, err := j.meta.Propose(ctx, &fs.Tx{Time: j.clock(), Ops: ops}, fs.Committed)
	return err
}

// Counts returns what was done so far.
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

// Run works until ctx ends.
func (j *Janitor) Run(ctx context.Context) {
	tick := time.NewTicker(janitorEvery)
	defer tick.Stop()
	sweep := time.NewTimer(sweepFirst)
	defer sweep.Stop()
	var moves sync.WaitGroup
	moves.Go(func() { j.runRebalance(ctx) })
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
			j.warn("destaging", j.packIdle(ctx))
		case <-sweep.C:
			j.warn("sweep", j.Sweep(ctx, sweepAge))
			j.warn("reclaiming space", j.Reclaim(ctx))
			sweep.Reset(sweepEvery)
		}
	}
}

// warnEvery is how often a log hears of what goes on failing, as while a node is away.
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
	j.log.Log(context.Background(), level, what+" has failed; it is tried again", "err", err)
}
