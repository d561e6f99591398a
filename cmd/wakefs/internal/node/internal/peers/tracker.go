package peers

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// A Tracker follows which nodes may be in the raft configuration and whether they are alive.
// Update must be called from one goroutine at a time; the other methods are safe for concurrent
// use.
type Tracker struct {
	set *Set
	log *slog.Logger

	alive map[string]bool // by node ID, as of the last heartbeat; owned by Update

	mu         sync.Mutex
	updated    time.Time         // when Update was last called
	candidates []meta.Candidate  // as of then, with their listed addresses
	missed     []string          // the addresses of the nodes that were not alive then
	met        map[string]string // by node ID: where a search has met it
	hints      []string          // addresses to try; see moved.go
}

// NewTracker returns a Tracker that knows no candidates yet.
func NewTracker(set *Set, log *slog.Logger) *Tracker {
	return &Tracker{set: set, log: log, met: map[string]string{}}
}

// Candidates returns the nodes that may be in the raft configuration, with their current addresses.
// Before the first Update it returns only those that a search has met. That list lacks this node,
// and so changes no membership.
func (t *Tracker) Candidates() []meta.Candidate {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := slices.Clone(t.candidates)
	if t.updated.IsZero() {
		for _, o := range t.set.Nodes() {
			if t.met[o.ID] != "" && o.Meta != "" {
				list = append(list, meta.Candidate{Name: o.Meta, Host: o.ID})
			}
		}
	}
	for i, c := range list {
		list[i].Addr = cmp.Or(t.met[c.Host], c.Addr)
	}
	return list
}

// heartbeatGrace is how long a new leader waits for heartbeats before it considers a node down.
const heartbeatGrace = 5 * time.Second

// Update derives the candidates from the nodes and the status of their disks. leaderSince is when
// this node became the leader, or zero if it is not; the leader logs nodes that go down or return.
func (t *Tracker) Update(nodes []fs.Member, m *fs.ClusterMap, leaderSince time.Time) {
	leading := !leaderSince.IsZero()
	alive, heard := map[string]bool{}, true // heard: every disk has reported to this leader
	zones := map[string]string{}            // by node ID; empty unless zones are what may fail
	for i := range m.Servers {
		if s := &m.Servers[i]; !s.Lost && m.Protection.Against == fs.ZoneDomain {
			zones[s.Node()] = s.Zone()
		}
		if i < len(m.Status) && !m.Servers[i].Lost {
			alive[m.Servers[i].Node()] = alive[m.Servers[i].Node()] || m.Status[i].Failed == ""
			heard = heard && m.Status[i].Failed != meta.Unheard
		}
	}
	if leading && time.Since(leaderSince) > heartbeatGrace {
		heard = true // a node that has not reported by now is down
	}
	list := make([]meta.Candidate, 0, len(nodes))
	for _, o := range nodes {
		if was, known := t.alive[o.ID]; leading && heard && known && was != alive[o.ID] {
			if was {
				t.log.Warn("a node is unreachable; the cluster continues without it", "node", o.Name, "id", o.ID,
					"addr", o.Addr)
			} else {
				t.log.Warn("a node is reachable again", "node", o.Name, "id", o.ID, "addr", o.Addr)
			}
		}
		if o.Meta != "" {
			list = append(list, meta.Candidate{
				Name: o.Meta, Addr: o.Addr, Host: o.ID, Zone: zones[o.ID],
				Alive: alive[o.ID] || o.ID == t.set.self, Leaving: o.Leaving || o.Far,
			})
		}
	}
	if heard {
		t.alive = alive
	}
	t.publish(list)
}

// publish replaces the candidates, and forgets what a search has found once they are up to date.
func (t *Tracker) publish(list []meta.Candidate) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.updated = time.Now()
	t.candidates = list
	t.missed = nil
	for _, c := range list {
		if c.Alive || c.Addr == t.met[c.Host] { // a node enrolls before its first heartbeat
			delete(t.met, c.Host)
		}
		if !c.Alive && c.Addr != "" {
			t.missed = append(t.missed, c.Addr)
		}
	}
}
