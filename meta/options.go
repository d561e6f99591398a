package meta

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
)

// Options configure a Node. Zero fields get the defaults that the comments name.
type Options struct {
	// Dir is the node's data directory; it is made if it does not exist. Not used by Memory.
	Dir string
	// Disk has the data in Dir's place, for tests that crash it.
	Disk disk.FS
	// Name is the node's name among the members; "meta". A node that joins needs one that nobody ever had. It is given once:
	// a directory that has a name keeps it, and one of the first release has "meta". See Node.Name.
	Name string
	// Streams are the connections between the members, with which a node can become one of several. Nil: Transport.
	Streams Streams
	// Transport carries raft between nodes in tests; nil: nothing does, and the node stays alone.
	Transport Transport
	// Addr is the node's address for the other members; that of Streams, or Name.
	Addr string
	// Peers tells of all nodes that may be members, this one included. The leader chooses among them, see choose.go, and every node learns
	// from it by which address to reach the others. It is asked about once a second, on every node, and must answer at once, without asking this
	// node. As long as this node is not in the list, nothing changes. Nil: members change by AddVoter only.
	Peers func() []Candidate
	// Bootstrap are the voters of a new cluster. They are used once, when Dir is empty. Nil: this
	// node alone. A node that shall join an existing cluster sets Join instead.
	Bootstrap []Peer
	// Join starts without a configuration and waits to be added by a leader.
	Join bool

	// Furthest returns the highest Position among the other nodes that answer, and the address of
	// that node. A sole voter asks once, when it is opened. Nil: it does not check.
	Furthest func() (index uint64, addr string)

	// Clock tells the time, ns since the epoch; time.Now.
	Clock func() int64
	// Random is where random numbers come from; crypto/rand.
	Random io.Reader
	// Logger is for an operator; none.
	Logger *slog.Logger
	// Copies are disks that may have copies of the metadata, see SaveCopies: what is damaged here is mended from there.
	Copies []disk.FS
	// Servers finds chunk servers to delete dead shards; nil: dead stripes stay.
	Servers fs.Servers
	// KeepDead is how long the shards of a dead stripe stay, space permitting, so that older copies
	// of the metadata remain usable; 0: they are deleted at once.
	KeepDead time.Duration
	// FixedPlacement leaves the placement groups alone: somebody else proposes them.
	FixedPlacement bool

	// Cache is the memory for hot records, bytes; 24 MiB.
	Cache int64
	// BlockCache is the memory for blocks of the state store, bytes; 32 MiB.
	BlockCache int64
	// Queue bounds the Txs that are accepted and not applied, in bytes of their encoding; 16 MiB.
	Queue int
	// Retention is how many log entries stay behind a snapshot at least; 64.
	Retention uint64
	// RetainBytes is how much log stays for members that are away for a while, bytes; 64 MiB. Who answers, or is being sent a snapshot, gets the
	// log that he needs in any case, up to sixteen times as much.
	RetainBytes int64
	// SnapshotBytes is how much log is written between two snapshots, bytes; 64 MiB. It bounds what is
	// replayed after a crash.
	SnapshotBytes int64
	// Reserve is the free space on Dir's disk below which nothing is added, bytes; 64 MiB, or a 16th of the disk.
	Reserve int64
	// SessionTTL is how long a silent session lives; 30 s.
	SessionTTL time.Duration
	// ServerTTL is how long a chunk server that reports nothing counts as well; 10 s.
	ServerTTL time.Duration
	// ServerAway is how long a chunk server may be away or fail before others take its places, where there are any; 10 min. A machine that is started anew is
	// back by then, and nothing was copied for it.
	ServerAway time.Duration
	// Election is how long a leader may be silent before the others elect another; 500 ms. It takes up to twice as long.
	Election time.Duration
	// Stable is how long a node must have been a member without a break before it may vote; 10 s.
	Stable time.Duration
	// Away is how long a voter must have been away before another takes its place; 1 min.
	Away time.Duration

	sendTxs bool // the others execute Txs, for tests that compare what that comes to

	diskTimeout time.Duration // see stall.go
	beforeSync  func()        // called before the log is synced; nil: nothing is
}

// defaultOption values are explained at the fields.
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
	def(&o.Cache, 24<<20)
	def(&o.BlockCache, 32<<20)
	def(&o.Queue, 16<<20)
	def(&o.Retention, 64)
	def(&o.SnapshotBytes, 64<<20)
	def(&o.RetainBytes, 64<<20)
	def(&o.Reserve, defaultReserve)
	def(&o.SessionTTL, 30*time.Second)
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
		return fmt.Errorf("meta: the name %q is too long or has a bar", o.Name)
	}
	return nil
}

// raftConfig returns the options that concern the raft log.
func (o *Options) raftConfig() raftlog.Config {
	return raftlog.Config{
		Name: o.Name, Addr: o.Addr, Streams: o.Streams, Transport: o.Transport,
		Peers: o.Peers, Bootstrap: o.Bootstrap, Join: o.Join, Furthest: o.Furthest,
		Election: o.Election, Stable: o.Stable, Away: o.Away, DiskTimeout: o.diskTimeout,
		Retention: o.Retention, RetainBytes: o.RetainBytes, SnapshotBytes: o.SnapshotBytes, Reserve: o.Reserve,
		LocalOnly: holdsTxs, BeforeSync: o.beforeSync, Random: o.Random, Logger: o.Logger,
	}
}

// defaultDiskTimeout is how long a leader waits for its disk: longer than the pauses that cheap memory cards make.
const defaultDiskTimeout = 5 * time.Second

const defaultReserve = 64 << 20
