// Package scrub looks for damage that no read has hit yet.
//
// Chunk servers verify the checksums of the shards they hold. This package adds the two checks that
// need the metadata. Every node looks for shards that its disks should hold but lack (shards.go).
// The leader checks the invariants of the metadata and compares the digests of all replicas at one
// raft index (verify.go). Both run daily; fsck also runs the second on demand.
// A disk that has been opened counts for no protection until the first has ended (unchecked.go).
//
// Scrubber.verifying serializes verifications and is held during calls to other nodes, whose
// handlers do not take it.
package scrub

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

const (
	interval = 24 * time.Hour
	// shardPoll is how often a node checks whether a shard scrub is due, or retries one.
	shardPoll = 5 * time.Second
	// metadataPoll is the same for the metadata, and so also the delay of its first scrub.
	metadataPoll = time.Hour
)

// A Scrubber runs the periodic checks of one node.
type Scrubber struct {
	meta    *meta.Node
	session fs.Meta
	peers   *peers.Set
	disks   func() map[fs.ServerID]disks.Opening
	clock   func() int64
	log     *slog.Logger

	wake    chan struct{}         // makes RunShards look for unchecked disks now; capacity 1
	checked sync.Map              // fs.ServerID → the disks.Opening that was last checked
	marked  map[fs.ShardAddr]bool // corrupt shards that are marked as missing; owned by RunShards

	verifying   sync.Mutex                // held during a verification of the metadata
	at          atomic.Pointer[time.Time] // end of the last one; nil if there was none
	violations  atomic.Uint64             // left unrepaired by the last one
	differences atomic.Uint64             // diverged replicas, summed over all of them
}

// New returns a Scrubber for the replica m and the node's own disks, which openings returns.
func New(m *meta.Node, session fs.Meta, set *peers.Set, openings func() map[fs.ServerID]disks.Opening,
	clock func() int64, log *slog.Logger,
) *Scrubber {
	return &Scrubber{
		meta: m, session: session, peers: set, disks: openings, clock: clock, log: log, wake: make(chan struct{}, 1),
	}
}

// Findings returns how many violations the last verification left unrepaired (0 unless this node
// leads), and how many diverged replicas this node has found since it started.
func (sc *Scrubber) Findings() (violations, differences uint64) {
	if sc.meta.Leads() {
		violations = sc.violations.Load()
	}
	return violations, sc.differences.Load()
}

func (sc *Scrubber) record(violations uint64, differences int) {
	now := time.Now()
	sc.at.Store(&now)
	sc.violations.Store(violations)
	sc.differences.Add(uint64(differences))
}

// RunMetadata verifies the metadata once a day while this node leads, until ctx is canceled.
func (sc *Scrubber) RunMetadata(ctx context.Context) {
	for fs.Sleep(ctx, metadataPoll) == nil {
		if at := sc.at.Load(); !sc.meta.Leads() || at != nil && time.Since(*at) < interval {
			continue
		}
		if _, err := sc.VerifyAsLeader(ctx, admin.CheckRequest{}); err != nil && ctx.Err() == nil {
			sc.log.Warn("cannot verify the metadata; retrying in an hour", "err", err)
		}
	}
}
