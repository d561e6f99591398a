package client

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/fs"
)

// Stripes places, stores, reads and rebuilds stripes. It is safe for concurrent use;
// one serves all Clients of a process.
type Stripes struct {
	maintenance fs.Maintenance
	servers     fs.Servers

	// Degraded is called with each stripe that a read or a write found to have shards that are
	// missing or rotten. It must not block. Set before use; may be nil.
	Degraded func(fs.StripeID)

	// Patient is set while disks of other machines are needed: who reads or writes waits while they are away.
	Patient atomic.Bool

	memory      memory // of all that is written and not stored
	functions   memory // the part of memory that all functions together may take
	perFunction int64  // and one run of a function, bytes

	mu struct {
		sync.Mutex
		m       fs.ClusterMap
		byID    map[fs.PGID]fs.PG
		load    map[fs.PGID]int64              // bytes in flight
		undone  map[fs.ShardAddr]chan struct{} // stripes (Index 0) that were given up on a group, until their shards are deleted there
		shunned shunned
		loaded  bool
		at      time.Time // when m was learnt
		rng     *rand.Rand
	}
}

// NewStripes returns Stripes over the cluster that m tells of.
func NewStripes(m fs.Maintenance, servers fs.Servers, seed uint64) *Stripes {
	s := &Stripes{maintenance: m, servers: servers}
	s.LimitBuffers(DefaultBuffers)
	s.mu.load = make(map[fs.PGID]int64)
	s.mu.shunned = make(shunned)
	s.mu.undone = make(map[fs.ShardAddr]chan struct{})
	s.mu.rng = rand.New(rand.NewPCG(seed, 0))
	return s
}

// LimitBuffers bounds what written data takes in memory before it is on disks, in bytes from MinBuffers on. It is called before use.
func (s *Stripes) LimitBuffers(bytes int64) {
	s.memory.free = bytes
	s.functions.free, s.functions.parent = min(bytes*3/4, bytes-maxWriteMemory), &s.memory
	s.perFunction = max(bytes/4, maxWriteMemory)
}

// Refresh fetches the cluster map.
func (s *Stripes) Refresh(ctx context.Context) error {
	m, err := s.maintenance.ClusterMap(ctx)
	if err != nil {
		return err
	}
	s.Learn(m)
	return nil
}

// Learn takes over a cluster map, if it is not older than the one known.
func (s *Stripes) Learn(m fs.ClusterMap) {
	byID := make(map[fs.PGID]fs.PG, len(m.PGs))
	for _, pg := range m.PGs {
		byID[pg.ID] = pg
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.loaded && m.Index < s.mu.m.Index {
		return
	}
	s.mu.m, s.mu.byID, s.mu.loaded, s.mu.at = m, byID, true, time.Now()
}

// mapLasts is how old the map may be when a shard is not where it says.
const mapLasts = time.Second

// newer returns a placement group as it is now, if its members have changed since.
func (s *Stripes) newer(ctx context.Context, pg fs.PG) (fs.PG, bool) {
	s.mu.Lock()
	old := time.Since(s.mu.at) > mapLasts
	s.mu.Unlock()
	if old {
		if err := s.Refresh(ctx); err != nil {
			return pg, false
		}
	}
	now, err := s.group(ctx, pg.ID)
	return now, err == nil && now.Epoch != pg.Epoch
}

// clusterMap returns the map as it is known.
func (s *Stripes) clusterMap() fs.ClusterMap {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.m
}

// group returns a placement group, fetching the map if it is not known.
func (s *Stripes) group(ctx context.Context, id fs.PGID) (fs.PG, error) {
	for range 2 {
		s.mu.Lock()
		pg, ok := s.mu.byID[id]
		s.mu.Unlock()
		if ok {
			return pg, nil
		}
		if err := s.Refresh(ctx); err != nil {
			return fs.PG{}, err
		}
	}
	return fs.PG{}, fs.Errorf("placement group", fs.KindUnavailable, "", "placement group %d is unknown", id)
}

// pick chooses a writable group for n bytes and counts them as in flight until done is called. It has no server that is shunned, unless all are trusted.
func (s *Stripes) pick(n int, trusted bool) (pg fs.PG, done func(), ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pgs := s.mu.m.PGs
	if !trusted && len(s.mu.shunned) > 0 {
		pgs = s.mu.shunned.without(pgs, time.Now())
	}
	i := conscience.PickPG(pgs, func(id fs.PGID) int64 { return s.mu.load[id] }, s.mu.rng)
	if i < 0 {
		return fs.PG{}, nil, false
	}
	pg = pgs[i]
	s.mu.load[pg.ID] += int64(n)
	return pg, func() {
		s.mu.Lock()
		s.mu.load[pg.ID] -= int64(n)
		s.mu.Unlock()
	}, true
}

func (s *Stripes) known() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.loaded
}
