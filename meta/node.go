package meta

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/feed"
	"github.com/wakefs/wakefs/meta/internal/gc"
	"github.com/wakefs/wakefs/meta/internal/leases"
	"github.com/wakefs/wakefs/meta/internal/locks"
	"github.com/wakefs/wakefs/meta/internal/pending"
	"github.com/wakefs/wakefs/meta/internal/placement"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/statestore"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
)

// Node is a member of a partition's metadata service: raft around the state machine. It implements
// fs.MetaService; while it leads, it serves. All methods may be called concurrently.
type Node struct {
	opts        Options
	log         entryLog
	raft        *raftlog.Log // the same as log; nil for Memory
	dir         *datadir.Dir // nil for Memory
	locks       *locks.Table
	feed        *feed.Feed
	leases      *leases.Table // who may have kept what it read
	invocations *waitQueue    // who waits for invocations
	stats       counters
	// machine executes entries of other leaders, for the applying goroutine.
	machine *state.Machine

	// store is the applied state. It is exchanged, by a restore, while base and mu are held for writing.
	store       statestore.Store
	storeConfig statestore.Config
	// storeMu is held for writing while the store is written, for reading by those who read the
	// applied state alone. It comes before mu.
	storeMu sync.RWMutex
	// mu is held for writing while what is pending over the store changes, for reading while one
	// read or one validation runs: what they see is of one moment.
	mu struct {
		sync.RWMutex
		pending *pending.Writes
		serving bool // this node is the leader, and the store with pending is the whole state
	}

	// restoring is held while the store is exchanged or copied. It comes before mu.
	restoring sync.Mutex
	// exporting is held while a checkpoint is copied out. It comes before restoring.
	exporting sync.Mutex

	proposer    proposer
	sessions    sessionTable
	leaderCheck leaderCheck
	reaper      *gc.Reaper
	collector   *gc.Collector
	placer      *placement.Placer
	scans       statestore.Scans
	digests     digests

	repairing sync.Mutex // held by Check; it comes before all other locks

	// losses counts the ends of leading at which something was lost that had been accepted.
	losses atomic.Uint64
	// applied is the raft index of the last entry in the store. It is written by the applying goroutine.
	applied atomic.Uint64
	// lastEntry is the last entry that was applied; for the applying goroutine.
	lastEntry entryID
	// firstStripe is the stripe number that was next before this node's term.
	firstStripe atomic.Uint64
	failure     atomic.Pointer[error] // what stopped the node for good

	background sync.WaitGroup
	stop       context.CancelFunc // ends background
	ctx        context.Context    // of background work
	closeOnce  sync.Once
	closeErr   error
}

// counters are what tests and an operator want to know about a node's life.
type counters struct {
	applied      atomic.Uint64 // entries executed or taken over from the leader's validation
	reused       atomic.Uint64 // of these, taken over
	skipped      atomic.Uint64 // entries that were in the store already
	stale        atomic.Uint64 // entries of another term than their position's, or behind a missing one
	entries      atomic.Uint64 // proposed
	txs          atomic.Uint64 // accepted
	snapshots    atomic.Uint64 // taken
	restored     atomic.Uint64 // snapshots received and restored
	leaderChecks atomic.Uint64 // rounds of asking the others
	foreignReads atomic.Uint64 // reads that waited for another session's Tx
}

// Memory returns a node that keeps everything in memory, without raft: what is applied is
// committed. For the tests of other packages.
func Memory(o Options) (*Node, error) {
	if o.SessionTTL == 0 {
		o.SessionTTL = 24 * time.Hour // who uses it is in this process: his silence says nothing
	}
	n := newNode(o.withDefaults(), statestore.NewMem())
	if err := n.format(); err != nil {
		return nil, err
	}
	n.log = newMemLog(n)
	if err := n.lead(1); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	n.startBackground()
	return n, nil
}

func newNode(o Options, s statestore.Store) *Node {
	n := &Node{
		opts: o, locks: locks.New(),
		// A feed's positions begin at the clock: greater than those of the feed before it.
		feed:        feed.New(64<<10, uint64(max(o.Clock(), 1))),
		invocations: newWaitQueue(), machine: state.NewMachine(),
	}
	n.store, n.mu.pending = s, pending.New()
	n.ctx, n.stop = context.WithCancel(context.Background())
	n.proposer.init(n)
	n.sessions.init()
	n.leases = leases.New()
	n.leaderCheck.n = n
	n.placer = placement.New(n.ctx, backgroundHost{n}, placement.Config{
		Servers: o.Servers, ReportTTL: o.ServerTTL, DrainAfter: o.ServerAway, Clock: o.Clock, Logger: o.Logger,
	})
	garbage := gc.Config{
		Servers: o.Servers, ServerStatus: n.placer.Status, KeepDead: o.KeepDead, Clock: o.Clock, Logger: o.Logger,
	}
	n.reaper = gc.NewReaper(backgroundHost{n}, garbage)
	n.collector = gc.NewCollector(backgroundHost{n}, garbage)
	return n
}

// format makes the state of a new partition, the same on every replica.
func (n *Node) format() error {
	b := n.store.Begin()
	err := state.Format(b, 0)
	if errors.Is(err, fs.KindExists) {
		return nil
	}
	if err != nil {
		return err
	}
	return n.store.Commit()
}

// fatal stops the node for good: its store can't be trusted any more.
func (n *Node) fatal(err error) {
	err = fs.E("metadata node", fs.KindUnavailable, n.opts.Name, fmt.Errorf("stopped: %w", err))
	if n.dir != nil && kv.Damaged(err) {
		if e := disk.WriteFile(n.dir.FS, datadir.DamagedMarker, nil); e == nil {
			err = fmt.Errorf("%w; start the node again: the metadata is then made anew from its last snapshot and the log, and if that has the damage too, `wakefs restore` brings back a copy", err)
		}
	}
	if n.failure.CompareAndSwap(nil, &err) {
		n.opts.Logger.Error("metadata node stopped; restart it when the cause is removed", "err", err)
	}
	n.resign(err)
	n.log.Halt()
}

// Close stops the node. What was committed is in the store or the log; what was only accepted and
// is not committed yet is committed first.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		drained := n.proposer.drain(ctx) // no more than what a crash may lose is lost without
		cancel()
		if drained != nil {
			n.opts.Logger.Warn("closing with accepted changes not committed", "err", drained)
		}
		n.stop()
		n.background.Wait()
		n.resign(fs.E("metadata", fs.KindUnavailable, n.opts.Name, errors.New("the node is closing")))
		err := n.log.Close()
		closed := fs.Errorf("metadata", fs.KindUnavailable, n.opts.Name, "the node is closed")
		n.failure.CompareAndSwap(nil, &closed)
		n.storeMu.Lock()
		n.mu.Lock()
		n.scans.Abort()
		err = errors.Join(err, n.store.Close())
		n.mu.Unlock()
		n.storeMu.Unlock()
		if n.dir != nil {
			err = errors.Join(err, n.dir.Close())
		}
		n.closeErr = err
	})
	return n.closeErr
}
