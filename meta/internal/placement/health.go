package placement

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// report is the latest status of a server.
type report struct {
	fs.ServerStatus
	at          time.Time
	paused      time.Duration // pauses.total at that time
	healthyAt   time.Time     // when it last reported no failure
	unreachable bool          // the status is that of a probe without a response
	// These outlast a failure: see fitnessLocked, and whether it was full when it last worked.
	fitness float64
	wasFull bool
}

// fresh reports whether a report is recent enough to be believed.
func (p *Placer) fresh(r *report, now time.Time) bool {
	return now.Sub(r.at)-p.pauses.since(r.paused, now) < p.cfg.ReportTTL
}

// snapshotReports returns a copy of the latest reports.
func (p *Placer) snapshotReports() map[fs.ServerID]report {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.reports)
}

// awaitsFirstReports reports whether planning must wait, because a new leader must not mistake
// silence for failure. The caller takes heard before it reads m, so that m has every server that
// reported together with those in heard.
func (p *Placer) awaitsFirstReports(m *fs.ClusterMap, heard map[fs.ServerID]report) bool {
	if !p.IsNew() {
		return false
	}
	for _, s := range m.Servers {
		if _, ok := heard[s.ID]; !ok && !s.Lost {
			return true
		}
	}
	return false
}

// IsNew reports whether this leader may still lack the first report of a working server.
func (p *Placer) IsNew() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.since) < p.cfg.ReportTTL
}

// Report records status reports. One without a capacity is a client's complaint about a server. The
// fault may be in the client's own link, so the server is probed instead.
func (p *Placer) Report(status []fs.ServerStatus) {
	own := make([]fs.ServerStatus, 0, len(status))
	for _, s := range status {
		if s.Capacity == 0 && p.cfg.Servers != nil {
			p.probe(s.ID)
		} else {
			own = append(own, s)
		}
	}
	p.observe(own, false)
}

// probeTimeout is how long a server may take to respond to a probe.
const probeTimeout = time.Second

// probe asks a server for its status in the background, and records the response or the failure.
func (p *Placer) probe(id fs.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.probing[id] {
		return
	}
	p.probing[id] = true
	go func() {
		ctx, cancel := context.WithTimeout(p.ctx, probeTimeout)
		defer cancel()
		var st fs.ServerStatus
		store, err := p.cfg.Servers.Server(id)
		if err == nil {
			st, err = store.Status(ctx)
		}
		p.mu.Lock()
		delete(p.probing, id)
		p.mu.Unlock()
		if p.ctx.Err() != nil {
			return
		}
		if err != nil {
			st = fs.ServerStatus{Failed: err.Error()}
		}
		st.ID = id
		p.observe([]fs.ServerStatus{st}, err != nil)
	}()
}

// observe records trusted reports, or the failures of probes if unreachable is set. If a server's
// health has changed, it wakes Run.
func (p *Placer) observe(status []fs.ServerStatus, unreachable bool) {
	now := time.Now()
	changed := false
	p.mu.Lock()
	stalled := p.stalledLocked(now)
	for _, s := range status {
		was := p.healthyLocked(s.ID, now)
		old, known := p.reports[s.ID]
		if s.Failed == "" {
			changed = p.judgeLocked(now, &s) || changed
		}
		s.Slow = p.slowLocked(s.ID)
		r := report{s, now, p.pauses.since(0, now), old.healthyAt, unreachable, old.fitness, old.wasFull}
		if s.Failed == "" {
			r.healthyAt = now
			r.fitness = p.fitnessLocked(s, now)
			r.wasFull = protection.IsFull(s.Free)
		}
		p.reports[s.ID] = r
		p.tracker.Observe(now, s)
		changed = changed || !known || old.unreachable != unreachable || was != p.healthyLocked(s.ID, now)
		// Whether it has room for a shard may have changed.
		changed = changed || old.Free != s.Free && protection.IsFull(min(old.Free, s.Free))
	}
	changed = changed || !maps.Equal(stalled, p.stalledLocked(now))
	p.mu.Unlock()
	if changed {
		p.Kick()
	}
}

// judgeLocked passes a working server's report to the judges, and reports whether the verdict has
// changed. A report does not say why the server was found slow, so both judges adopt that verdict.
// The judge of reads waits for a pace, since it could never acquit a server that measures none.
func (p *Placer) judgeLocked(now time.Time, s *fs.ServerStatus) (changed bool) {
	was := p.slowLocked(s.ID)
	judge := func(j *conscience.Judge[fs.ServerID], pace float64) {
		if s.Slow {
			j.Adopt(s.ID)
		}
		j.Observe(now, s.ID, time.Duration(pace*float64(time.Second)))
	}

	judge(&p.writeJudge, s.Pace)
	if s.ReadPace > 0 {
		judge(&p.readJudge, s.ReadPace)
	}
	return was != p.slowLocked(s.ID)
}

// alikeLocked reports whether two servers are compared with each other.
func (p *Placer) alikeLocked(a, b fs.ServerID) bool { return p.classes[a] == p.classes[b] }

func (p *Placer) slowLocked(id fs.ServerID) bool {
	return p.writeJudge.Verdict(id).Slow || p.readJudge.Verdict(id).Slow
}

// Verdicts returns whether a server is slow at writing and at reading, and why.
func (p *Placer) Verdicts(id fs.ServerID) (write, read conscience.Verdict) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.writeJudge.Verdict(id), p.readJudge.Verdict(id)
}

// healthyLocked reports whether a server can take new data.
func (p *Placer) healthyLocked(id fs.ServerID, now time.Time) bool {
	r, ok := p.reports[id]
	return ok && r.Failed == "" && r.Free > 0 && p.fresh(&r, now)
}

// A server has stalled if its write latency exceeds both stallLatency seconds and stallFactor times
// the median. Unlike the verdict that it is slow, that applies at once, also to a write that hangs,
// and ends within seconds.
const (
	stallLatency = 0.25
	stallFactor  = 8
)

// stalledLocked returns the servers that are healthy but have stalled. Every stripe would wait for
// such a straggler, so it gets no new data as long as two others remain, and protect it as well.
//
// A bulk disk is compared only with its own class. A fast disk is also compared with all, because
// two disks have no median, and the bulk disks can stand in.
func (p *Placer) stalledLocked(now time.Time) map[fs.ServerID]bool {
	stalled := p.stalledAmongLocked(now, "")
	if p.classes == nil {
		return stalled
	}
	maps.DeleteFunc(stalled, func(id fs.ServerID, _ bool) bool { return p.classes[id] == fs.BulkDisk })
	maps.Copy(stalled, p.stalledAmongLocked(now, fs.FastDisk))
	maps.Copy(stalled, p.stalledAmongLocked(now, fs.BulkDisk))
	return stalled
}

// stalledAmongLocked is stalledLocked for the servers of one class, or for all if that is empty.
func (p *Placer) stalledAmongLocked(now time.Time, class fs.DiskClass) map[fs.ServerID]bool {
	counts := func(id fs.ServerID) bool { return (class == "" || p.classes[id] == class) && p.healthyLocked(id, now) }
	stalled := map[fs.ServerID]bool{}
	var all []float64
	for id, r := range p.reports {
		if counts(id) {
			all = append(all, r.Latency)
		}
	}
	if len(all) < 3 {
		return stalled
	}
	slices.Sort(all)
	bound := max(stallLatency, stallFactor*all[(len(all)-1)/2])
	for id, r := range p.reports {
		if r.Latency > bound && counts(id) && len(all)-len(stalled) > 2 {
			stalled[id] = true
		}
	}
	return stalled
}

// Unheard is the failure reason of a server that has not reported to this leader yet.
const Unheard = "nothing was heard of it"

// Status returns a server's latest report, marked as failed if it is missing or stale.
func (p *Placer) Status(id fs.ServerID) fs.ServerStatus {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	r, ok := p.reports[id]
	switch {
	case !ok:
		return fs.ServerStatus{ID: id, Failed: Unheard}
	case !p.fresh(&r, now) && r.Failed == "":
		r.Failed = fmt.Sprintf("silent for %v", now.Sub(r.at).Round(time.Second))
	}
	return r.ServerStatus
}

// Score returns a server's health score, from 0 to 100.
func (p *Placer) Score(id fs.ServerID) float64 {
	return p.tracker.Score(time.Now(), id)
}

// Space returns the total and the free capacity of the working servers, in bytes of user data. Each
// report passes through adjust before its free space is counted.
func (p *Placer) Space(m *fs.ClusterMap, adjust func(fs.ServerStatus) fs.ServerStatus) (capacity, free uint64) {
	current := p.withStatus(*m, adjust)
	space := protection.Measure(&current)
	return space.Capacity, space.Free
}

// withStatus returns m with the adjusted status of each server.
func (p *Placer) withStatus(m fs.ClusterMap, adjust func(fs.ServerStatus) fs.ServerStatus) fs.ClusterMap {
	m.Status = make([]fs.ServerStatus, len(m.Servers))
	for i := range m.Servers {
		m.Status[i] = adjust(p.Status(m.Servers[i].ID))
	}
	return m
}

// Explain returns the reason for a server's score, and whether it is slow or has stalled.
// known is false if the server has never reported.
func (p *Placer) Explain(id fs.ServerID) (r conscience.Reason, slow, known bool) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	r, known = p.tracker.Explain(now, id)
	return r, p.slowLocked(id) || p.stalledLocked(now)[id], known
}
