package peers

import (
	"log/slog"
	"sync/atomic"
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

	alive      map[string]bool // by node ID, as of the last heartbeat; owned by Update
	candidates atomic.Pointer[[]meta.Candidate]
	moved      atomic.Pointer[movedNode]
}

// NewTracker returns a Tracker that knows no candidates yet.
func NewTracker(set *Set, log *slog.Logger) *Tracker { return &Tracker{set: set, log: log} }

// peers tells who may take part in the metadata service.
func (t *Tracker) Candidates() []meta.Candidate {
	known := t.candidates.Load()
	if known == nil {
		return nil
	}
	return *known
}

// hearAll is how long a node leads before it can tell who does not answer.
const hearAll = 5 * time.Second

// learnPeers takes over which nodes there are, and whose disks answer.
func (t *Tracker) Update(nodes []fs.Member, m *fs.ClusterMap, leaderSince time.Time) {
	leading := !leaderSince.IsZero()
	alive, heard := map[string]bool{}, true // of those that have disks; all have come to the node that leads
	for i := range m.Servers {
		if i < len(m.Status) && !m.Servers[i].Lost {
			alive[m.Servers[i].Node()] = alive[m.Servers[i].Node()] || m.Status[i].Failed == ""
			heard = heard && m.Status[i].Failed != meta.Unheard
		}
	}
	if leading && time.Since(leaderSince) > hearAll {
		heard = true // who has not come until now does not answer
	}
	list := make([]meta.Candidate, 0, len(nodes))
	for _, o := range nodes {
		if was, known := t.alive[o.ID]; leading && heard && known && was != alive[o.ID] {
			if was {
				t.log.Warn("a node does not answer; the others go on without it", "node", o.Name, "id", o.ID, "addr", o.Addr)
			} else {
				t.log.Warn("a node is back", "node", o.Name, "id", o.ID, "addr", o.Addr)
			}
		}
		if o.Meta != "" {
			list = append(list, meta.Candidate{Name: o.Meta, Addr: t.addressOf(&o), Host: o.ID, Alive: alive[o.ID] || o.ID == t.set.self, Leaving: o.Leaving || o.Far})
		}
	}
	if heard {
		t.alive = alive
	}
	t.candidates.Store(&list)
}
