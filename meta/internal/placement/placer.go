package placement

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

const (
	placeInterval = time.Second
	missingBatch  = 256 // stripes per Tx in markMissing
)

// Host is what a Placer needs from the metadata node.
type Host interface {
	// Leads reports whether the node is the serving leader.
	Leads() bool
	// Read calls f with the applied state. It fails if the node does not lead.
	Read(f func(kv.Reader) error) error
	// Commit proposes a Tx and waits until it is applied.
	Commit(ctx context.Context, tx *fs.Tx) (fs.Result, error)
	// Census counts the live stripes.
	Census() ([]fs.CensusRow, error)
	// CountAsFree returns a status in which the space of deleted data is free.
	CountAsFree(fs.ServerStatus) fs.ServerStatus
	// Cleanable returns the bytes that the cleaner will free on each server that fills up.
	Cleanable(*fs.ClusterMap) (map[fs.ServerID]uint64, error)
}

// Config configures a Placer. Servers and WaitForHosts are optional.
type Config struct {
	// Servers is used to probe a server that a client reports as failed. If it is nil, such reports
	// are trusted.
	Servers fs.Servers
	// ReportTTL is how long a server counts as healthy after its last report.
	ReportTTL time.Duration
	// DrainAfter is how long a server may be unhealthy before its shards move to other servers.
	DrainAfter time.Duration
	// WaitForHosts closes all groups while only one of several hosts is reachable.
	WaitForHosts bool
	Logger       *slog.Logger
}

// Placer tracks the health of chunk servers and keeps the placement groups as plan wants them. Its
// methods may be called concurrently.
type Placer struct {
	ctx     context.Context
	host    Host
	cfg     Config
	tracker *conscience.Tracker
	work    chan struct{}
	pauses  pauses

	mu      sync.Mutex
	reports map[fs.ServerID]report
	probing map[fs.ServerID]bool // servers with a probe in flight
	since   time.Time            // when this node became the leader

	standings map[fs.ServerID]float64 // see standingsLocked
	// classes holds the class of each server as of the last survey, or is nil without tiers.
	classes map[fs.ServerID]fs.DiskClass

	writeJudge, readJudge conscience.Judge[fs.ServerID]
}

// New returns a Placer that works until ctx ends.
func New(ctx context.Context, host Host, cfg Config) *Placer {
	return &Placer{
		ctx: ctx, host: host, cfg: cfg,
		tracker: conscience.NewTracker(conscience.Options{}),
		work:    make(chan struct{}, 1),
		reports: map[fs.ServerID]report{},
		probing: map[fs.ServerID]bool{},
	}
}

// Lead discards all reports. It must be called in each term before Host.Leads is true.
func (p *Placer) Lead() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.reports)
	p.writeJudge = conscience.Judge[fs.ServerID]{Alike: p.alikeLocked}
	p.readJudge = conscience.Judge[fs.ServerID]{OfReads: true, Alike: p.alikeLocked}
	p.since = time.Now()
}

// Kick wakes Run.
func (p *Placer) Kick() {
	select {
	case p.work <- struct{}{}:
	default:
	}
}

// Run plans until the Placer's context ends: when it is kicked, and periodically, because a server
// that falls silent causes no event.
func (p *Placer) Run() {
	for {
		select {
		case <-p.work:
		case <-time.After(fs.UntilTick(placeInterval)):
		case <-p.ctx.Done():
			return
		}
		if !p.host.Leads() {
			continue
		}
		if err := p.place(p.ctx); err != nil && p.ctx.Err() == nil {
			p.cfg.Logger.Warn("updating placement groups failed, and will be retried", "err", err)
		}
	}
}

// place computes a plan and commits it.
func (p *Placer) place(ctx context.Context) error {
	m, ready, err := p.readMap()
	if err != nil || !ready {
		return err
	}
	census := lazyCensus{take: p.host.Census}
	cleanable, err := p.host.Cleanable(&m)
	if err != nil {
		return err
	}
	state := p.survey(&m, &census)
	state.countAsFree(cleanable)
	changes := plan(state, m.PGs, rand.New(rand.NewPCG(m.Index, uint64(len(m.PGs)))))
	if census.err != nil {
		return census.err
	}
	for _, pg := range changes {
		if err := p.put(ctx, pg, m.PGs); err != nil {
			return err
		}
	}
	return nil
}

// readMap is like Map, and also reports whether enough is known to plan.
func (p *Placer) readMap() (m fs.ClusterMap, ready bool, err error) {
	heard := p.snapshotReports()
	m, err = p.Map()
	return m, len(m.Servers) > 0 && !p.awaitsFirstReports(&m, heard), err
}

// Map returns the applied cluster map, with the status but not the scores of the servers. It fails
// unless the host leads.
func (p *Placer) Map() (m fs.ClusterMap, err error) {
	err = p.host.Read(func(r kv.Reader) (err error) {
		m, err = ReadMap(r)
		return err
	})
	return p.withStatus(m, p.host.CountAsFree), err
}

// put commits a group. If a member is replaced, its shards are marked missing first, so that an
// interruption leaves the old group and the next pass starts over.
func (p *Placer) put(ctx context.Context, pg fs.PG, old []fs.PG) error {
	i := slices.IndexFunc(old, func(o fs.PG) bool { return o.ID == pg.ID })
	if pg.ID != 0 && i >= 0 {
		var bits uint32
		for m := range pg.Members {
			if pg.Members[m] != old[i].Members[m] {
				bits |= 1 << m
			}
		}
		if bits != 0 {
			p.cfg.Logger.Info("replacing a member of a placement group", "pg", pg.ID, "members", pg.Members)
			if err := p.markMissing(ctx, pg.ID, bits); err != nil {
				return err
			}
		}
	}
	_, err := p.host.Commit(ctx, &fs.Tx{Ops: []fs.Op{&fs.PutPG{PG: pg}}})
	return err
}

// markMissing marks the shards in bits as missing, in all live stripes of a group.
func (p *Placer) markMissing(ctx context.Context, pg fs.PGID, bits uint32) error {
	for after := fs.StripeID(0); ; {
		var list []fs.Stripe
		err := p.host.Read(func(r kv.Reader) (err error) {
			list, err = state.Stripes(r, fs.AllStripes, after, missingBatch)
			return err
		})
		if err != nil {
			return err
		}
		tx := &fs.Tx{}
		for _, s := range list {
			if s.PG == pg && s.Live > 0 && s.Missing&bits != bits {
				tx.Ops = append(tx.Ops, &fs.Missing{Stripe: s.ID, From: s.Missing, Set: s.Missing | bits})
			}
		}
		if len(tx.Ops) > 0 {
			_, err := p.host.Commit(ctx, tx)
			if errors.Is(err, fs.KindConflict) {
				continue // a stripe has changed since it was read; read the batch again
			}
			if err != nil {
				return err
			}
		}
		if len(list) < missingBatch {
			return nil
		}
		after = list[len(list)-1].ID
	}
}

// ReadMap reads the cluster map, without scores and status.
func ReadMap(r kv.Reader) (m fs.ClusterMap, err error) {
	c, err := state.GetCounters(r)
	if err != nil {
		return m, err
	}
	m.Index = c.MapIndex
	if m.Servers, err = state.Servers(r); err != nil {
		return m, err
	}
	if m.PGs, err = state.PGs(r); err != nil {
		return m, err
	}
	note, err := state.Note(r, fs.ProtectionNote)
	if err != nil || len(note) == 0 {
		return m, err
	}
	d := fs.Decoder{B: note}
	m.Protection.Decode(&d)
	return m, d.Err
}
