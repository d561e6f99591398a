package stripe

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/stall"
)

// Config holds a Store's dependencies. All fields but Fetch are required.
type Config struct {
	Maintenance fs.Maintenance // provides the cluster map and receives failure reports
	Servers     fs.Servers
	Seed        uint64 // for the random choice of placement groups

	// Degraded is called for each stripe in which a read or write finds missing or corrupt shards.
	// It must not block.
	Degraded func(fs.StripeID)
	// Remote reports whether the cluster has disks on other machines. Reads and writes then wait
	// out an outage instead of failing. It must not block.
	Remote func() bool
	// Fetch fills dst from the off-site copy of a stripe, starting at off. It returns KindNotFound
	// if there is no such copy, or if the stripe is dead.
	Fetch func(ctx context.Context, id fs.StripeID, off int, dst []byte) error
}

// Store places, writes, reads and repairs stripes. It is safe for concurrent use, and one instance
// serves all clients of a process.
type Store struct {
	// Waits observes the writes of the process's clients.
	Waits stall.Watch

	cfg Config

	budget      Budget // for all write buffers
	functions   Budget // the share of all functions together
	uploads     Budget // the share of data that arrives from the network; see Sender
	perFunction int64  // the share of one function run, in bytes

	senders senders
	pacer   pacer

	capacity atomic.Uint64 // of all disks in the cluster map, in bytes

	stragglers sync.Map // has a chan struct{} for each busy put, closed when its last shard ends

	newID   func(context.Context) (fs.StripeID, error) // nil unless relays are used
	relays  sync.Map                                   // machine → *relayState
	uplink  uplink
	proxied bool          // see UseProxies
	relayed chan struct{} // a semaphore for the stripes of other writers

	mu struct {
		sync.Mutex
		m       fs.ClusterMap
		byID    map[fs.PGID]fs.PG // the groups of m
		loaded  bool              // m has been set
		fetched time.Time         // when that last happened
		absent  bool              // some group of m has absent members
		// diskless holds the groups of m whose members are all lost.
		diskless map[fs.PGID]bool

		rng          *rand.Rand
		load         map[fs.PGID]int64         // bytes in flight
		writeBackoff map[fs.ServerID]*backoff  // servers that failed their last write
		full         map[fs.ServerID]time.Time // when a server last had no room for a shard
		gaveUp       time.Time                 // when a write last stopped waiting for space
		tookSpare    time.Time                 // when a write last settled for a spare group's room
		// abandoned holds the failed writes (with Index 0) whose shards are being deleted.
		abandoned map[fs.ShardAddr]chan struct{}
	}
}

// New returns a Store. It fetches the cluster map on first use.
func New(cfg Config) *Store {
	s := &Store{cfg: cfg, relayed: make(chan struct{}, maxRelayed)}
	s.LimitBuffers(DefaultBuffers)
	s.mu.rng = rand.New(rand.NewPCG(cfg.Seed, 0))
	s.mu.load = make(map[fs.PGID]int64)
	s.mu.writeBackoff = make(map[fs.ServerID]*backoff)
	s.mu.full = make(map[fs.ServerID]time.Time)
	s.mu.abandoned = make(map[fs.ShardAddr]chan struct{})
	return s
}
