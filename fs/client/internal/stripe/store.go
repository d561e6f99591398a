package stripe

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Stripes places, stores, reads and rebuilds stripes. It is safe for concurrent use;
// one serves all Clients of a process.
type Store struct {
	maintenance fs.Maintenance
	servers     fs.Servers

	// Degraded is called with each stripe that a read or a write found to have shards that are
	// missing or rotten. It must not block. Set before use; may be nil.
	Degraded func(fs.StripeID)

	// Patient is set while disks of other machines are needed: who reads or writes waits while they are away.
	Patient atomic.Bool

	budget      Budget // of all that is written and not stored
	functions   Budget // the part of memory that all functions together may take
	perFunction int64  // and one run of a function, bytes

	mu struct {
		sync.Mutex
		m            fs.ClusterMap
		byID         map[fs.PGID]fs.PG
		load         map[fs.PGID]int64              // bytes in flight
		abandoned    map[fs.ShardAddr]chan struct{} // stripes (Index 0) that were given up on a group, until their shards are deleted there
		writeBackoff map[fs.ServerID]*backoff       // servers that failed their last write
		loaded       bool
		fetched      time.Time // when m was learnt
		rng          *rand.Rand
	}
}

// NewStripes returns Stripes over the cluster that m tells of.
func New(m fs.Maintenance, servers fs.Servers, seed uint64) *Store {
	s := &Store{maintenance: m, servers: servers}
	s.LimitBuffers(DefaultBuffers)
	s.mu.load = make(map[fs.PGID]int64)
	s.mu.writeBackoff = make(map[fs.ServerID]*backoff)
	s.mu.abandoned = make(map[fs.ShardAddr]chan struct{})
	s.mu.rng = rand.New(rand.NewPCG(seed, 0))
	return s
}
