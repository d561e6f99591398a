package raftlog

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/raftgate"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
	"github.com/wakefs/wakefs/meta/internal/wal"
)

// Entry is a committed entry and its position in the log.
type Entry struct {
	Index, Term uint64
	Data        []byte
}

// Host is the metadata node that a Log serves. The Log holds none of its locks when it calls the
// Host, except the one that serializes configuration changes.
type Host interface {
	StateMachine
	Proposer
	// Fail stops the host for good. It is expected to call Log.Halt.
	Fail(err error)
	// Stopped returns the error that has stopped the host, or nil.
	Stopped() error
}

// StateMachine is the part of a Host that consumes committed entries.
type StateMachine interface {
	// Apply applies entries that are committed and durable here, in order. It may be given entries
	// that it has already applied, even without their data. It returns an error if it cannot make
	// sense of one.
	Apply(batch []Entry) error
	// Applied returns the index of the last entry in the store.
	Applied() uint64
	// Checkpoint writes the store to dir, a path in the data directory. The checkpoint has at least
	// the entries up to the returned index.
	Checkpoint(dir string) (applied uint64, err error)
	// Restore replaces the store with the contents of a raftsnap stream.
	Restore(r io.Reader) error
	// CompactStep reclaims the disk space of some deleted records, as kv.Pebble.CompactStep does.
	CompactStep(ctx context.Context, from []byte, limit uint64) (next []byte, err error)
}

// Proposer is the part of a Host that produces entries while this node is the leader.
type Proposer interface {
	// Prepare returns the next entry that must be applied before the host can serve a term, or nil.
	// All earlier entries have been applied. KindUnavailable and KindCanceled end the term, and any
	// other error stops the host.
	Prepare(term uint64) ([]byte, error)
	// Lead starts serving a term. All entries of earlier terms have been applied.
	Lead(term uint64) error
	// Resign stops serving, and fails what is not applied yet with cause.
	Resign(cause error)
	// Leads reports whether the host is between Lead and Resign.
	Leads() bool
	// Drain waits until everything that the host has accepted is applied.
	Drain(ctx context.Context) error
	// AwaitDirectWrites waits until no call of Log.WriteDirect is in progress or about to begin.
	AwaitDirectWrites()
	// Resume is called when Log.DirectWritesPaused has become false.
	Resume()
}

// Config configures a Log. It has no defaults. The fields without a comment are those of
// meta.Options, and are documented there.
type Config struct {
	Name, Addr string
	Streams    Streams
	Transport  Transport
	Peers      func() []Candidate
	Bootstrap  []Peer
	Join       bool
	Furthest   func() (index uint64, addr string)

	Election, Stable, Away time.Duration
	// DiskTimeout is how long a leader waits for its disk before it lets another voter take over.
	DiskTimeout time.Duration

	Retention                           uint64
	RetainBytes, SnapshotBytes, Reserve int64
	// TxMemory is the memory that this member has for an entry, in bytes, or 0 for any amount.
	TxMemory int64

	// LocalOnly reports whether an entry is unfit for other members. Once a raft snapshot covers
	// such an entry, they are sent the snapshot instead. It may be given only the start of the data.
	LocalOnly func(data []byte) bool
	// BeforeSync is called before each fsync of the log, so that tests can hold it up.
	BeforeSync func()
	Random     io.Reader
	Logger     *slog.Logger
}

var (
	// ErrNotLeader is returned by methods that only the leader can carry out.
	ErrNotLeader = errors.New("this node is not the leader")
	// ErrLeaderChanged is the cause with which the host resigns when its term ends.
	ErrLeaderChanged = fs.E("metadata", fs.KindUnavailable, "", errors.New("the leader has changed"))
)

// Log is one member's replicated log. After Start, its methods may be called concurrently.
type Log struct {
	// Immutable after Start.
	cfg        Config
	host       Host
	dir        *datadir.Dir
	raft       *raft.Raft
	stable     stableStore // term and vote
	walDir     disk.FS
	wal        *wal.Log
	walOptions wal.Options
	snaps      *raftsnap.Store
	transport  *transport
	gate       *raftgate.Gate
	members    *configTracker
	opened     time.Time // no earlier process on this directory has served since then

	direct        directWrites
	reconfiguring sync.Mutex // held by reconfigure
	tail          logTail
	watchdog      diskWatchdog

	term       atomic.Uint64     // the latest term that raft has adopted in this process
	servedTerm atomic.Uint64     // the latest term in which the host has served
	notify     chan bool         // raft's leadership notifications
	transfers  chan chan<- error // from requestTransfer to followLeadership

	diverged atomic.Bool           // the store differs from the leader's; see resync.go
	stalled  atomic.Pointer[error] // why nothing is applied any more; see applyFailed

	// Disk space; see space.go.
	ballast   *datadir.Ballast
	reclaimer reclaimer
	spaceStep int64 // bytes of log between two checks

	lowSpace, nearlyFull, full atomic.Bool // the levels of shortage, from the mildest

	refusedAt  atomic.Pointer[time.Time] // when the log last found no space; nil if it has some
	relievedAt atomic.Pointer[time.Time] // when relieve last ended a term; nil if never
	replacing  atomic.Bool               // the next entries replace deleted ones; see writeForRaft

	paces paces // see slow.go

	// Raft snapshots; see snapshot.go.
	appliedBytes int64        // owned by the applying goroutine
	sinceSnap    atomic.Int64 // bytes applied since a snapshot was last requested
	snapshotCh   chan struct{}

	haltOnce sync.Once
	halted   chan struct{} // closed when raft is shut down
	stopped  raft.Future   // of that shutdown
	ctx      context.Context
	stop     context.CancelFunc
	done     sync.WaitGroup // the goroutines that end with ctx
}

// New returns the log of a data directory. It opens nothing yet: call CatchUp, and then Start.
func New(cfg Config, host Host, dir *datadir.Dir, snaps *raftsnap.Store, ballast *datadir.Ballast) *Log {
	l := &Log{
		cfg: cfg, host: host, dir: dir, snaps: snaps, ballast: ballast, opened: time.Now(),
		members:    openConfigTracker(dir, cfg.Name),
		notify:     make(chan bool, 64),
		transfers:  make(chan chan<- error),
		snapshotCh: make(chan struct{}, 1),
		halted:     make(chan struct{}),
	}
	l.spaceStep, l.reclaimer.wanted = maxSpaceStep, make(chan struct{}, 1)
	l.reclaimer.turns = make(chan chan struct{})
	if space, err := dir.FS.Space(); err == nil { // otherwise checkSpace reports it
		l.scaleTo(space)
	}
	l.walOptions.Progress = &l.watchdog
	l.tail.grain = max(l.cfg.RetainBytes/tailMarks, 1)
	l.ctx, l.stop = context.WithCancel(context.Background())
	return l
}

// Run does the periodic work until ctx ends: it watches the disk and reconciles the membership. It
// must have returned before Close is called.
func (l *Log) Run(ctx context.Context) {
	var running sync.WaitGroup
	every := func(interval time.Duration, f func()) {
		running.Go(func() {
			for fs.Sleep(ctx, fs.UntilTick(interval)) == nil {
				f()
			}
		})
	}
	every(spaceInterval, l.watchSpace)
	every(time.Second, l.watchPace)
	running.Go(func() { l.keepReclaiming(ctx) })
	every(l.cfg.DiskTimeout/5, l.watchDisk)
	if l.cfg.Peers != nil {
		every(l.cfg.reconfigureInterval(), (&reconfigurer{l: l}).reconcile)
	}
	running.Wait()
}

// shutdown stops raft and unblocks await. Raft has ended when the returned future resolves.
func (l *Log) shutdown() raft.Future {
	l.haltOnce.Do(func() {
		l.stopped = l.raft.Shutdown()
		close(l.halted)
		l.gate.Close()
	})
	return l.stopped
}

// Halt stops raft without waiting, so that it does not keep electing a node that cannot serve.
func (l *Log) Halt() {
	if l.transport.raft.Load() == nil {
		return // raft was never started
	}
	l.shutdown()
	go l.transport.Close() // others notice at once
}

// Close transfers the leadership if it can, and stops the log. The Host is not called afterwards.
func (l *Log) Close() error {
	l.HandOver()
	err := l.shutdown().Error()
	l.stop()
	l.done.Wait()
	l.gate.Wait()
	return errors.Join(err, l.transport.Close(), l.closeStores())
}
