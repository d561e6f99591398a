package placement

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// cluster is the state that a plan is made for.
type cluster struct {
	// servers have the score 0 if they cannot take new data. One that has been unhealthy for
	// Config.DrainAfter counts as draining. Their free space includes what deleted data takes up.
	servers []conscience.Candidate
	// free holds the bytes that can be written now, for the servers that work, even if they are
	// full.
	free map[fs.ServerID]uint64
	// away holds the servers of unreachable hosts, unless an operator has drained or removed them.
	away map[fs.ServerID]bool
	// slow holds the servers that the judge has found slow, and stalled those of stalledLocked.
	slow, stalled map[fs.ServerID]bool
	// overdue holds the servers that count as draining although no operator has said so.
	overdue map[fs.ServerID]bool
	// wasFull holds the servers that were full when they last worked.
	wasFull map[fs.ServerID]bool
	// standings holds scores that rarely change; see standing.go.
	standings map[fs.ServerID]float64

	// tiers is nil unless tiers are in use.
	tiers *tiers

	protection   fs.Protection
	waitForHosts bool // see Config.WaitForHosts

	// stored and kept return the bytes of data in each group, as a lazyCensus does. headroom is
	// protection.Headroom. budget always returns the same Budget, from which a plan takes what it
	// needs. All may be slow, and are called only if a group must change.
	stored, kept func() map[fs.PGID]uint64
	headroom     func() uint64
	budget       func() *protection.Budget
	// census is called only if a disk is full.
	census func() []fs.CensusRow
}

// survey returns the present state of all servers in the map, which has their status.
func (p *Placer) survey(m *fs.ClusterMap, census *lazyCensus) cluster {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	tiers := tiersOf(m)
	p.classes = nil
	if tiers != nil {
		p.classes = tiers.classes
	}
	out := cluster{
		free: map[fs.ServerID]uint64{}, away: map[fs.ServerID]bool{}, overdue: map[fs.ServerID]bool{},
		wasFull: map[fs.ServerID]bool{}, slow: map[fs.ServerID]bool{}, stalled: p.stalledLocked(now),
		protection: m.Protection, waitForHosts: p.cfg.WaitForHosts, tiers: tiers,
		stored: census.stored, kept: census.keptBytes, census: census.rows,
		headroom: func() uint64 { return protection.Headroom(protection.Reclaimed(m, census.rows())) },
		budget:   sync.OnceValue(func() *protection.Budget { return protection.NewBudget(m, census.rows()) }),
	}
	reachable := map[string]bool{}
	for _, s := range m.Servers {
		r, ok := p.reports[s.ID]
		if !ok || r.unreachable || !p.fresh(&r, now) {
			continue
		}
		reachable[s.Node()] = true
		if r.Failed == "" {
			out.free[s.ID] = r.Free
		}
	}
	for i, s := range m.Servers {
		r := p.reports[s.ID]
		c := conscience.Candidate{Info: s, Size: r.Capacity, Free: m.Status[i].Free}
		staying := !s.Lost && !s.Draining
		if staying && p.healthyLocked(s.ID, now) {
			// A server that has just recovered has a low score for a while, but is writable.
			c.Score = max(p.tracker.Score(now, s.ID), 1)
		}
		if c.Score > 0 && r.Slow {
			out.slow[s.ID] = true
		}
		if staying && !reachable[s.Node()] {
			out.away[s.ID] = true
		}
		unhealthyFor := min(now.Sub(r.healthyAt), now.Sub(p.since))
		if staying && p.cfg.DrainAfter > 0 && unhealthyFor >= p.cfg.DrainAfter {
			// Its shards are rebuilt elsewhere, from the other members.
			c.Info.Draining, out.overdue[s.ID] = true, true
		}
		out.wasFull[s.ID] = r.wasFull
		out.servers = append(out.servers, c)
	}
	out.standings = p.standingsLocked(out.servers)
	return out
}

// countAsFree adds space that is about to be freed to the servers that work. Writers wait for it.
// Taking such a server for full would send new data to a narrower scheme, which needs more space
// than df has promised.
func (c *cluster) countAsFree(bytes map[fs.ServerID]uint64) {
	for i := range c.servers {
		s := &c.servers[i]
		gain := bytes[s.Info.ID]
		_, works := c.free[s.Info.ID]
		if !works || gain == 0 || s.Info.Lost || s.Info.Draining {
			continue
		}
		c.free[s.Info.ID] += gain
		s.Free += gain
		s.Score = max(s.Score, 1)
	}
}
