package meta

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
)

// Options configures a Node. Zero fields get the defaults that their comments state.
type Options struct {
	// Dir is the node's data directory. It is created if it does not exist. Memory does not use it.
	Dir string
	// Disk replaces Dir, for tests that simulate crashes.
	Disk disk.FS
	// Name is the node's name among the members. The default is "meta". A node that joins needs a
	// name that no member has ever had. An existing directory keeps its name, which is "meta" for
	// one from release 0.1.0; see Node.Name.
	Name string
	// Streams connects the members, and lets a single node grow into a cluster. If it is nil,
	// Transport is used.
	Streams Streams
	// Transport connects the members in tests. If it is nil too, the node stays alone.
	Transport Transport
	// Addr is the node's address for the other members. The default is that of Streams, or else
	// Name.
	Addr string
	// Peers lists all nodes that may be members, including this one. The leader chooses the members
	// among them, and every node takes the others' current addresses from it. It is called about
	// once a second on every node, and must return at once, without calling this node. A list
	// without this node changes no membership. If Peers is nil, only AddVoter does.
	Peers func() []Candidate
	// Bootstrap lists the voters of a new cluster. It is used only when Dir is empty. The default
	// is this node alone. A node that joins an existing cluster sets Join instead.
	Bootstrap []Peer
	// Join makes a new node start without a configuration, and wait for a leader to add it.
	Join bool

	// Furthest returns the highest Position among the other reachable nodes, and that node's
	// address. A single voter calls it once, when it is opened, to detect that it was rolled back.
	// If it is nil, the check is skipped.
	Furthest func() (index uint64, addr string)

	// Accepted, if set, is called on the leader for each Tx of a session that has succeeded, but
	// not for its repetitions. It must be fast, and retain nothing.
	Accepted func(*fs.Tx, *fs.Result)
	// Acked, if set, is called on the leader for each Tx that ends with an fs.Ack, as the leader
	// accepts that Tx. No read has seen the Tx yet. Acked must not block, and must retain nothing.
	Acked func(*fs.Tx)

	// Clock returns the time in ns since the Unix epoch. The default is time.Now.
	Clock func() int64
	// Random is the source of random numbers. The default is crypto/rand.
	Random io.Reader
	// Logger receives messages for an operator. By default they are discarded.
	Logger *slog.Logger
	// Copies lists the data disks that may have copies of the metadata (see SaveCopies). Corruption
	// in the store is repaired from them.
	Copies []disk.FS
	// Servers is used to probe chunk servers and to delete dead shards. If it is nil, dead stripes
	// are never deleted.
	Servers fs.Servers
	// KeepDead is how long the shards of a dead stripe are retained, space permitting, so that
	// older copies of the metadata remain usable. By default they are deleted at once.
	KeepDead time.Duration
	// CopyMetadata, if set, returns when it has tried to copy the metadata to the data disks, or ctx
	// has ended. The leader calls it before it evicts the former stripes of data that has changed its
	// tier.
	CopyMetadata func(ctx context.Context)
	// History starts history in a new file system.
	History bool
	// SnapshotEvery is the interval between automatic snapshots. The default is 15 min.
	SnapshotEvery time.Duration
	// FixedPlacement turns off the management of placement groups, so that the caller can propose
	// them.
	FixedPlacement bool

	// Cache is the memory for hot records, in bytes. The default is 24 MiB.
	Cache int64
	// BlockCache is the memory for blocks of the store, in bytes. The default is 32 MiB.
	BlockCache int64
	// TxMemory is the memory for transactions, in bytes. The leader refuses one that needs more
	// than any member has. By default there is no limit.
	TxMemory int64
	// Queue limits the size of the changes that are accepted but not applied, in bytes. The default
	// is 16 MiB.
	Queue int
	// Retention is the minimum number of log entries kept behind a raft snapshot, unless the disk
	// is short of space. The default is 64.
	Retention uint64
	// RetainBytes is how much log is kept for unreachable members, in bytes. The default is 64 MiB.
	// For a member that is reachable or is receiving a raft snapshot, up to 16 times as much is
	// kept. It is capped at 1/16 of the disk.
	RetainBytes int64
	// SnapshotBytes is how much log is written between two raft snapshots, in bytes, and so limits
	// what is replayed after a crash. The default is 64 MiB. It is capped at 1/16 of the disk.
	SnapshotBytes int64
	// Reserve is the free space on Dir's disk below which the state may not grow, in bytes. The
	// default is 64 MiB. At most 1/16 of the disk is reserved.
	Reserve int64
	// SessionTTL is how long a session lives without a keep-alive or a Tx. The default is 30 s.
	SessionTTL time.Duration
	// ServerTTL is how long a chunk server counts as healthy after its last report. The default is
	// 10 s.
	ServerTTL time.Duration
	// ServerAway is how long a chunk server may be unreachable or unhealthy before its shards move
	// to other servers, if there are any. The default is 10 min, so that a reboot moves nothing.
	ServerAway time.Duration
	// WaitForNodes makes no placement group writable while only one of several nodes is reachable.
	// By default, new data is then stored on that node alone.
	WaitForNodes bool
	// Generation is reported as fs.MetaStatus.Generation.
	Generation string
	// Election is the election timeout. After a leader falls silent, an election starts within one
	// to two times this. The default is 500 ms.
	Election time.Duration
	// Stable is how long a member must have been reachable without a break before it may vote. The
	// default is 10 s.
	Stable time.Duration
	// Away is how long a voter must have been unreachable before it is replaced. The default is 1
	// min.
	Away time.Duration
	// Reads, if set, counts the records that are read from the store, for tests that judge costs.
	// Memory does not use it.
	Reads *atomic.Uint64

	maxTxBytes  int  // for tests: it replaces the constant
	holdFolders bool // for tests: they take the steps of expansions

	diskTimeout time.Duration // see raftlog.Config.DiskTimeout
	beforeSync  func()        // see raftlog.Config.BeforeSync
}

// withDefaults fills in the zero fields.
func (o Options) withDefaults() Options {
	def(&o.Name, datadir.DefaultName)
	if o.Streams != nil {
		def(&o.Addr, o.Streams.Addr().String())
	}
	def(&o.Addr, o.Name)
	if o.Clock == nil {
		o.Clock = func() int64 { return time.Now().UnixNano() }
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.NewTextHandler(io.Discard, nil))
	}
	def(&o.SnapshotEvery, DefaultSnapshotEvery)
	def(&o.Cache, 24<<20)
	def(&o.BlockCache, 32<<20)
	def(&o.Queue, 16<<20)
	def(&o.Retention, 64)
	def(&o.SnapshotBytes, 64<<20)
	def(&o.RetainBytes, 64<<20)
	def(&o.Reserve, defaultReserve)
	def(&o.SessionTTL, 30*time.Second)
	def(&o.maxTxBytes, maxTxBytes)
	def(&o.ServerTTL, 10*time.Second)
	def(&o.ServerAway, 10*time.Minute)
	def(&o.Election, 500*time.Millisecond)
	def(&o.Stable, 10*time.Second)
	def(&o.Away, time.Minute)
	def(&o.diskTimeout, defaultDiskTimeout)
	if o.beforeSync == nil {
		o.beforeSync = func() {}
	}
	return o
}

func def[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

func (o *Options) validate() error {
	switch {
	case o.Dir == "" && o.Disk == nil:
		return errors.New("meta: Options.Dir is empty")
	case o.Transport == nil && o.Streams == nil && (o.Join || len(o.Bootstrap) > 1):
		return errors.New("meta: several voters need Options.Streams")
	case o.Join && o.Name == datadir.DefaultName:
		return errors.New("meta: a node that joins needs a name of its own in Options.Name")
	case len(o.Name) > 255 || strings.Contains(o.Name, "|"):
		return fmt.Errorf("meta: the name %q is longer than 255 bytes or contains '|'", o.Name)
	}
	return nil
}

// raftConfig returns the options that concern the raft log.
func (o *Options) raftConfig() raftlog.Config {
	cfg := raftlog.Config{
		Name: o.Name, Addr: o.Addr, Streams: o.Streams, Transport: o.Transport,
		Join: o.Join, Furthest: o.Furthest,
		Election: o.Election, Stable: o.Stable, Away: o.Away, DiskTimeout: o.diskTimeout,
		Retention: o.Retention, RetainBytes: o.RetainBytes, SnapshotBytes: o.SnapshotBytes, Reserve: o.Reserve,
		TxMemory:  o.TxMemory,
		LocalOnly: holdsTxs, BeforeSync: o.beforeSync, Random: o.Random, Logger: o.Logger,
	}
	if o.Bootstrap != nil {
		cfg.Bootstrap = make([]raftlog.Peer, len(o.Bootstrap))
		for i, p := range o.Bootstrap {
			cfg.Bootstrap[i] = raftlog.Peer(p)
		}
	}
	if peers := o.Peers; peers != nil {
		cfg.Peers = func() (list []raftlog.Candidate) {
			for _, c := range peers() {
				list = append(list, raftlog.Candidate(c))
			}
			return list
		}
	}
	return cfg
}

// defaultDiskTimeout is how long a leader waits for its disk. It exceeds the pauses of cheap memory
// cards.
const defaultDiskTimeout = 5 * time.Second

const defaultReserve = 64 << 20
