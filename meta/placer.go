package meta

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

const (
	placeInterval = time.Second
	missingBatch  = 256 // stripes of a lost server that one Tx marks
)

// placer keeps enough writable placement groups, on the leader: it listens to the chunk servers' reports,
// closes the groups of sick ones, opens others over those that are well, and replaces lost members.
// What it decides is plan.go's; this is the loop around it.
type placer struct {
	n       *Node
	tracker *conscience.Tracker
	work    chan struct{}

	mu      sync.Mutex
	reports map[fs.ServerID]report
	probing map[fs.ServerID]bool // by ask, which has no answer yet
	since   int64                // ns, when this node began to lead
}

// report is the last word of a server.
type report struct {
	fs.ServerStatus
	at        int64 // ns
	healthyAt int64 // ns, when it last was
}

func (p *placer) init(n *Node) {
	p.n = n
	p.tracker = conscience.NewTracker(conscience.Options{})
	p.work = make(chan struct{}, 1)
	p.reports = map[fs.ServerID]report{}
	p.probing = map[fs.ServerID]bool{}
}

// Lead begins anew: nothing is known yet.
func (p *placer) Lead() {
	p.mu.Lock()
	clear(p.reports)
	p.since = p.n.opts.Clock()
	p.mu.Unlock()
	p.Kick()
}

// snapshotReports returns the servers that have reported.
func (p *placer) snapshotReports() map[fs.ServerID]report {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.reports)
}

// awaitsFirstReports tells whether to wait for first reports: a leader that has just begun must not take silence
// for sickness. Heard was asked for before the map was read, so that the map has whoever reported together with those.
func (p *placer) awaitsFirstReports(m *fs.ClusterMap, heard map[fs.ServerID]report) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.n.opts.Clock()-p.since >= int64(p.n.opts.ServerTTL) {
		return false
	}
	for _, s := range m.Servers {
		if _, ok := heard[s.ID]; !ok && !s.Lost {
			return true
		}
	}
	return false
}

// Report takes in reports. That a server fails or is slow may be the word of a writer whose own connection is bad, so the server is asked.
func (p *placer) Report(status []fs.ServerStatus) {
	own := make([]fs.ServerStatus, 0, len(status))
	for _, s := range status {
		if s.Capacity == 0 && p.n.opts.Servers != nil {
			p.probe(s.ID)
		} else {
			own = append(own, s)
		}
	}
	p.observe(own)
}

// probeTimeout is how long a server may take to say how it is.
const probeTimeout = time.Second

// probe takes in what a server says of itself, or that it says nothing. It returns at once.
func (p *placer) probe(id fs.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.probing[id] {
		return
	}
	p.probing[id] = true
	go func() {
		ctx, cancel := context.WithTimeout(p.n.ctx, probeTimeout)
		defer cancel()
		var st fs.ServerStatus
		store, err := p.n.opts.Servers.Server(id)
		if err == nil {
			st, err = store.Status(ctx)
		}
		p.mu.Lock()
		delete(p.probing, id)
		p.mu.Unlock()
		if p.n.ctx.Err() != nil {
			return
		}
		if err != nil {
			st = fs.ServerStatus{Failed: err.Error()}
		}
		st.ID = id
		p.observe([]fs.ServerStatus{st})
	}()
}

// observe takes in what servers say, or what is known of them. One that fell sick or recovered is acted on at once.
func (p *placer) observe(status []fs.ServerStatus) {
	now := p.n.opts.Clock()
	turned := false
	p.mu.Lock()
	slow := p.slowLocked(now)
	for _, s := range status {
		was := p.healthyLocked(s.ID, now)
		old, known := p.reports[s.ID]
		r := report{s, now, old.healthyAt}
		if s.Failed == "" {
			r.healthyAt = now
		}
		p.reports[s.ID] = r
		p.tracker.Observe(time.Unix(0, now), s)
		turned = turned || !known || was != p.healthyLocked(s.ID, now)
	}
	turned = turned || !maps.Equal(slow, p.slowLocked(now))
	p.mu.Unlock()
	if turned {
		p.Kick()
	}
}

// healthyLocked tells whether new data may go to a server.
func (p *placer) healthyLocked(id fs.ServerID, now int64) bool {
	r, ok := p.reports[id]
	return ok && r.Failed == "" && r.Free > 0 && now-r.at < int64(p.n.opts.ServerTTL)
}

// A server is slow if a write takes it that many seconds, and that many times what it takes the median server.
const (
	slowLatency = 0.25
	slowFactor  = 8
)

// slowLocked returns the servers that are well but slow. Every stripe would wait for them, so they get nothing new, as long as there are two
// others.
func (p *placer) slowLocked(now int64) map[fs.ServerID]bool {
	var all []float64
	for id, r := range p.reports {
		if p.healthyLocked(id, now) {
			all = append(all, r.Latency)
		}
	}
	if len(all) < 3 {
		return nil
	}
	slices.Sort(all)
	bound := max(slowLatency, slowFactor*all[(len(all)-1)/2])
	slow := map[fs.ServerID]bool{}
	for id, r := range p.reports {
		if r.Latency > bound && p.healthyLocked(id, now) && len(all)-len(slow) > 2 {
			slow[id] = true
		}
	}
	return slow
}

// Unheard is why a server counts as failed that has not come to this leader yet.
const Unheard = "nothing was heard of it"

// Status is what a server said last.
func (p *placer) Status(id fs.ServerID) fs.ServerStatus {
	now := p.n.opts.Clock()
	p.mu.Lock()
	defer p.mu.Unlock()
	r, ok := p.reports[id]
	switch {
	case !ok:
		return fs.ServerStatus{ID: id, Failed: Unheard}
	case now-r.at >= int64(p.n.opts.ServerTTL) && r.Failed == "":
		r.Failed = fmt.Sprintf("silent for %v", time.Duration(now-r.at).Round(time.Second))
	}
	return r.ServerStatus
}

func (p *placer) Score(id fs.ServerID) float64 {
	return p.tracker.Score(time.Unix(0, p.n.opts.Clock()), id)
}

// Space is the user data that fits on the servers, and that still fits.
func (p *placer) Space(m *fs.ClusterMap) (capacity, free uint64) {
	now := p.n.opts.Clock()
	p.mu.Lock()
	defer p.mu.Unlock()
	hosts := map[string]bool{}
	var size, room []uint64
	for _, s := range m.Servers {
		r, ok := p.reports[s.ID]
		if !ok || s.Lost || r.Failed != "" || now-r.at >= int64(p.n.opts.ServerTTL) {
			continue
		}
		hosts[hostOf(s.Domain)] = true
		size, room = append(size, r.Capacity), append(room, p.n.collector.CountAsFree(r.ServerStatus).Free)
	}
	return conscience.Usable(size, len(hosts)), conscience.Usable(room, len(hosts))
}

func (p *placer) Kick() {
	select {
	case p.work <- struct{}{}:
	default:
	}
}

// Run looks at the map when something turned, and from time to time because silence makes no event.
func (p *placer) Run() {
	if p.n.opts.FixedPlacement {
		return
	}
	tick := time.NewTicker(placeInterval)
	defer tick.Stop()
	for {
		select {
		case <-p.work:
		case <-tick.C:
		case <-p.n.ctx.Done():
			return
		}
		if !p.n.leads() {
			continue
		}
		if err := p.place(p.n.ctx); err != nil && p.n.ctx.Err() == nil {
			p.n.opts.Logger.Warn("placement will retry", "err", err)
		}
	}
}

// place brings the groups to what the plan wants.
func (p *placer) place(ctx context.Context) error {
	heard := p.snapshotReports()
	m, err := readApplied(p.n, clusterMap)
	if err != nil {
		return checkStoreError(p.n, err)
	}
	if len(m.Servers) == 0 || p.awaitsFirstReports(&m, heard) {
		return nil
	}
	c := p.candidates(&m)
	changes := plan(c, m.PGs, rand.New(rand.NewPCG(m.Index, uint64(len(m.PGs)))))
	for _, pg := range changes {
		if err := p.put(ctx, pg, m.PGs); err != nil {
			return err
		}
	}
	return nil
}

// candidates are all servers of the map with how they feel; score 0 if nothing new may go there.
func (p *placer) candidates(m *fs.ClusterMap) []conscience.Candidate {
	now := p.n.opts.Clock()
	p.mu.Lock()
	defer p.mu.Unlock()
	var out []conscience.Candidate
	slow := p.slowLocked(now)
	for _, s := range m.Servers {
		c := conscience.Candidate{Info: s, Size: p.reports[s.ID].Capacity}
		if p.healthyLocked(s.ID, now) && !slow[s.ID] && !s.Lost && !s.Draining {
			// A server that just recovered has a low score for a while, but may be written.
			c.Score = max(p.tracker.Score(time.Unix(0, now), s.ID), 1)
		}
		if away := int64(p.n.opts.ServerAway); away > 0 && !s.Lost && now-max(p.reports[s.ID].healthyAt, p.since) >= away {
			c.Info.Draining = true // what it has is moved as from one that is drained; its shards are computed from the others
		}
		out = append(out, c)
	}
	return out
}

// put proposes a group. Before a new member takes a lost one's place, its shards are marked missing: if
// this is interrupted, it begins again with the group as it was.
func (p *placer) put(ctx context.Context, pg fs.PG, old []fs.PG) error {
	i := slices.IndexFunc(old, func(o fs.PG) bool { return o.ID == pg.ID })
	if pg.ID != 0 && i >= 0 {
		var bits uint32
		for m := range pg.Members {
			if pg.Members[m] != old[i].Members[m] {
				bits |= 1 << m
			}
		}
		if bits != 0 {
			p.n.opts.Logger.Info("placement group gets a new member", "pg", pg.ID, "members", pg.Members)
			if err := p.markMissing(ctx, pg.ID, bits); err != nil {
				return err
			}
		}
	}
	_, err := p.n.propose(ctx, nil, &fs.Tx{Ops: []fs.Op{&fs.PutPG{PG: pg}}}, fs.Committed)
	return err
}

// markMissing marks shards of all stripes of a group as missing.
func (p *placer) markMissing(ctx context.Context, pg fs.PGID, bits uint32) error {
	for after := fs.StripeID(0); ; {
		list, err := readApplied(p.n, func(r kv.Reader) ([]fs.Stripe, error) {
			return state.Stripes(r, fs.AllStripes, after, missingBatch)
		})
		if err != nil {
			return checkStoreError(p.n, err)
		}
		tx := &fs.Tx{}
		for _, s := range list {
			if s.PG == pg && s.Live > 0 && s.Missing&bits != bits {
				tx.Ops = append(tx.Ops, &fs.Missing{Stripe: s.ID, From: s.Missing, Set: s.Missing | bits})
			}
		}
		if len(tx.Ops) > 0 {
			_, err := p.n.propose(ctx, nil, tx, fs.Committed)
			if errors.Is(err, fs.KindConflict) {
				continue // something changed since they were read: read them again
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
