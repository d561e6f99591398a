package stripe

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Store places, writes, reads and repairs stripes. It is safe for concurrent use, and one instance
// serves all clients of a process.
type Store struct {
	maintenance fs.Maintenance
	servers     fs.Servers

	// Degraded, if set, is called for each stripe in which a read or write finds missing or corrupt
	// shards. It must not block. Set it before use.
	Degraded func(fs.StripeID)

	// Patient is set while the cluster has disks on other machines. Reads and writes then wait out
	// an outage instead of failing.
	Patient atomic.Bool

	budget      Budget // for all write buffers
	functions   Budget // the share of all functions together
	perFunction int64  // the share of one function run, in bytes

	mu struct {
		sync.Mutex
		m    fs.ClusterMap
		byID map[fs.PGID]fs.PG
		load map[fs.PGID]int64 // bytes in flight
		// failed writes (with Index 0) whose shards are being deleted
		abandoned    map[fs.ShardAddr]chan struct{}
		writeBackoff map[fs.ServerID]*backoff // servers that failed their last write
		loaded       bool
		fetched      time.Time // when m was adopted
		rng          *rand.Rand
	}
}

// New returns a Store for the cluster whose map m provides. The seed determines the random choice
// of placement groups.
func New(m fs.Maintenance, servers fs.Servers, seed uint64) *Store {
	s := &Store{maintenance: m, servers: servers}
	s.LimitBuffers(DefaultBuffers)
	s.mu.load = make(map[fs.PGID]int64)
	s.mu.writeBackoff = make(map[fs.ServerID]*backoff)
	s.mu.abandoned = make(map[fs.ShardAddr]chan struct{})
	s.mu.rng = rand.New(rand.NewPCG(seed, 0))
	return s
}
