package client

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/janitor"
)

// Janitor maintains stored data in the background: it repairs, compacts, packs and rebalances
// stripes, and deletes unreferenced shards.
type Janitor struct {
	// SweepAfter is the earliest time at which Sweep deletes anything. After a restore from an
	// older backup, shards that the metadata does not know are not yet garbage. Set it before use.
	SweepAfter time.Time
	// KeepsUnknown, if set, reports whether such shards must stay whatever the time. Set it before
	// use.
	KeepsUnknown func() bool
	// Busy reports whether this node serves foreground I/O that the janitor should yield to. Set it
	// before use.
	Busy func() bool
	// MetadataShort reports whether the disk of this node's metadata is short of space, so that
	// small files should leave it soon. Set it before use.
	MetadataShort func() bool
	// Victims chooses the stripes to empty when disks fill up. If it is nil, none are. Set it
	// before use.
	Victims fs.VictimSource
	// Inline chooses the inline data to move to the disks. If it is nil, only that of queued files
	// is. Set it before use.
	Inline fs.InlineSource
	// Stranded returns the groups whose data should be rewritten into other groups now. Set it
	// before use, together with Victims.
	Stranded func(context.Context) ([]fs.PGID, error)

	tasks *janitor.Janitor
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

// NewJanitor returns a Janitor that uses the session and the stripes of c, which should serve
// nothing else. servers returns this node's chunk servers.
func NewJanitor(c *Client, servers func() map[fs.ServerID]fs.ShardStore) *Janitor {
	j := &Janitor{Busy: func() bool { return false }, MetadataShort: func() bool { return false }}
	j.Stranded = func(context.Context) ([]fs.PGID, error) { return nil, nil }
	j.tasks = janitor.New(janitor.Config{
		Meta: stripeAllocator{c.meta, c.o.Storing}, Stripes: c.stripes, Servers: servers,
		Clock: c.o.Clock, Log: c.o.Log,
		Busy:          func() bool { return j.Busy() },
		MetadataShort: func() bool { return j.MetadataShort() },
		MaySweep: func() bool {
			keeps := j.KeepsUnknown != nil && j.KeepsUnknown()
			return !keeps && !time.Unix(0, c.o.Clock()).Before(j.SweepAfter)
		},
		Victims:  func() fs.VictimSource { return j.Victims },
		Inline:   func() fs.InlineSource { return j.Inline },
		Stranded: func(ctx context.Context) ([]fs.PGID, error) { return j.Stranded(ctx) },
	})
	return j
}

// Run performs all background tasks until ctx ends.
func (j *Janitor) Run(ctx context.Context) { j.tasks.Run(ctx) }

// Counts returns the totals so far.
func (j *Janitor) Counts() Counts { return Counts(j.tasks.Counts()) }

// QueueRepair queues a stripe with missing or corrupt shards for repair. It never blocks.
func (j *Janitor) QueueRepair(id fs.StripeID) { j.tasks.QueueRepair(id) }

// QueueCompaction queues a fragmented file for compaction. It never blocks.
func (j *Janitor) QueueCompaction(ino fs.Ino) { j.tasks.QueueCompaction(ino) }

// QueuePacking queues a file with inline data for packing. It never blocks.
func (j *Janitor) QueuePacking(ino fs.Ino) { j.tasks.QueuePacking(ino) }

// Repair rebuilds a stripe's shards where it can, and records which are still missing.
func (j *Janitor) Repair(ctx context.Context, st fs.Stripe) error { return j.tasks.Repair(ctx, st) }

// Refill replaces a stripe whose shards are lost by a new one with the data of its off-site copy.
func (j *Janitor) Refill(ctx context.Context, lost fs.Stripe, data []byte) error {
	return j.tasks.Refill(ctx, lost, data)
}

// Compact rewrites a file's fragments. It skips a file that changes in the meantime.
func (j *Janitor) Compact(ctx context.Context, ino fs.Ino) error { return j.tasks.Compact(ctx, ino) }

// Pack packs the small files among inos into shared stripes. If the last stripe would hold fewer
// than least bytes, Pack does not write it and returns its files.
func (j *Janitor) Pack(ctx context.Context, inos []fs.Ino, least int) (left []fs.Ino, err error) {
	return j.tasks.Pack(ctx, inos, least)
}

// Reclaim scans all files, packs inline data, and rewrites the live data of mostly dead stripes.
func (j *Janitor) Reclaim(ctx context.Context) error { return j.tasks.Reclaim(ctx) }

// Sweep deletes this node's unreferenced shards that are older than age.
func (j *Janitor) Sweep(ctx context.Context, age time.Duration) error { return j.tasks.Sweep(ctx, age) }

// DeleteUncommitted closes the sessions of a process that has died, and deletes those of its
// stripes that it has not committed. Sweep would wait a day, in case the process is still running.
func (j *Janitor) DeleteUncommitted(ctx context.Context, sessions []fs.SessionID, stripes []fs.StripeID) error {
	return j.tasks.DeleteUncommitted(ctx, sessions, stripes)
}
