package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// The scrub looks for damage that no read has come upon. Chunk servers verify the shards that they
// have; this file adds what takes the metadata: shards that a disk should have and lacks, and the
// metadata itself.

const (
	scrubEvery = 24 * time.Hour
	// scrubLook is how often a node looks whether a scrub is due, or retries one.
	scrubLook = 5 * time.Second
	// verifyLook is that for the metadata, and so how long a node runs before its first.
	verifyLook = time.Hour
)

// scrubResults is what this node's verifications of the metadata have found.
type scrubResults struct {
	verifying   sync.Mutex // held during one
	at          atomic.Pointer[time.Time]
	violations  atomic.Uint64 // that the last one left
	differences atomic.Uint64 // members that differed, in all of them
}

func (s *scrubResults) record(violations uint64, differences int) {
	now := time.Now()
	s.at.Store(&now)
	s.violations.Store(violations)
	s.differences.Add(uint64(differences))
}

// scrubMetrics returns the metrics of the results.
func (n *Node) scrubMetrics() []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "wakefs_metadata_violations",
			Help: "Faults in the metadata that the last scrub or fsck left. On the node that leads.",
		}, func() float64 {
			if !n.ready.Load() || !n.meta.Leads() {
				return 0
			}
			return float64(n.scrub.violations.Load())
		}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "wakefs_metadata_differences_total",
			Help: "Times that this node, as the leader, found a node whose metadata differed from the others'.",
		}, func() float64 { return float64(n.scrub.differences.Load()) }),
	}
}

func (n *Node) openScrub(_, background context.Context) error {
	n.run(func() { n.scrubShards(background) })
	n.run(func() { n.scrubMetadata(background) })
	return nil
}

// scrubMetadata verifies the metadata once a day while this node leads.
func (n *Node) scrubMetadata(ctx context.Context) {
	for fs.Sleep(ctx, verifyLook) == nil {
		if at := n.scrub.at.Load(); !n.meta.Leads() || at != nil && time.Since(*at) < scrubEvery {
			continue
		}
		if _, err := n.verifyAsLeader(ctx, admin.CheckRequest{}); err != nil && ctx.Err() == nil {
			n.log.Warn("the metadata was not verified; the next try is in an hour", "err", err)
		}
	}
}

// scrubShards looks for absent shards once a day, and whenever the node has a new session: it has
// started, or it was away for long, as a machine is that resumes from an older image.
func (n *Node) scrubShards(ctx context.Context) {
	var session fs.SessionID
	var at time.Time
	for {
		if now := n.session.Session(); now != session || time.Since(at) >= scrubEvery {
			absent, err := n.markAbsentShards(ctx)
			if absent > 0 {
				n.log.Warn("this node's disks lack shards that were stored on them, and these are being rebuilt; "+
					"was the machine or a disk restored from an older image?", "stripes", absent)
			}
			if err == nil {
				session, at = now, time.Now()
			} else if ctx.Err() == nil {
				n.log.Info("the search for absent shards failed, and is retried", "err", err)
			}
		}
		if fs.Sleep(ctx, scrubLook) != nil {
			return
		}
	}
}

// markAbsentShards records as missing the shards that belong on this node's disks and are not
// there, which has the janitor rebuild them. It returns for how many stripes, and reads no shard.
func (n *Node) markAbsentShards(ctx context.Context) (marked int, err error) {
	disks := n.disks.all()
	for after := fs.StripeID(0); ; {
		began := time.Now()
		stripes, err := n.session.Stripes(ctx, fs.AllStripes, after, 1024)
		if err != nil || len(stripes) == 0 {
			return marked, err
		}
		cluster, err := n.session.ClusterMap(ctx)
		if err != nil {
			return marked, err
		}
		members := make(map[fs.PGID][]fs.ServerID, len(cluster.PGs))
		for _, pg := range cluster.PGs {
			members[pg.ID] = pg.Members
		}
		var marks []fs.Op
		for _, s := range stripes {
			after = s.ID
			if absent := absentShards(ctx, s, members[s.PG], disks); s.Live > 0 && absent&^s.Missing != 0 {
				marks = append(marks, &fs.Missing{Stripe: s.ID, From: s.Missing, Set: s.Missing | absent})
			}
		}
		if len(marks) > 0 {
			if _, err := n.session.Propose(ctx, &fs.Tx{Time: n.clock(), Ops: marks}, fs.Committed); err != nil {
				return marked, err
			}
			marked += len(marks)
		}
		if err := fs.Sleep(ctx, min(time.Since(began), time.Second)); err != nil { // leave room for users
			return marked, err
		}
	}
}

// absentShards returns the shards of a stripe that some disks should have and do not know, as a bit
// for each. A disk that does not respond lacks none.
func absentShards(ctx context.Context, s fs.Stripe, members []fs.ServerID, disks map[fs.ServerID]fs.ShardStore) (absent uint32) {
	for i, id := range members {
		addr := fs.ShardAddr{PG: s.PG, Stripe: s.ID, Index: uint8(i)}
		if d := disks[id]; d != nil && fs.KindOf(d.Get(ctx, addr, 0, nil)) == fs.KindNotFound {
			absent |= 1 << i
		}
	}
	return absent
}
