package fs

import (
	"context"
	"path"
	"strings"
	"time"
)

// MaxStripe is the most data one stripe holds, in bytes.
const MaxStripe = 4 << 20

// SmallTransfer is the most bytes of a read or write that goes before bulk data.
const SmallTransfer = 256 << 10

// Scheme is an erasure code: K data shards and M parity shards (Reed–Solomon,
// systematic). M is the number of shards that may be lost.
type Scheme struct{ K, M uint8 }

// Shards is K + M.
func (s Scheme) Shards() int { return int(s.K) + int(s.M) }

// ShardLen is the length of each shard of a stripe of n bytes: ⌈n/K⌉. Shard i < K
// holds the stripe's bytes [i·ShardLen, (i+1)·ShardLen), zero-padded at the end.
func (s Scheme) ShardLen(n int) int { return (n + int(s.K) - 1) / int(s.K) }

// PG is a placement group: an ordered set of chunk servers. Member i stores shard i of each stripe
// of the group.
type PG struct {
	ID       PGID
	Epoch    Epoch
	Scheme   Scheme
	Members  []ServerID // Scheme.Shards() of them
	Writable bool       // new stripes may be placed here
	Weight   uint32     // share of new stripes, relative to the other writable groups
	// Next lists the members after a rebalance, or is empty if none is under way. Where it differs
	// from Members, the new server copies the old one's shards and then takes its place. It may
	// have one extra member, which adds a parity shard.
	Next []ServerID
	// Past lists the previous server at each position, or 0. A stripe that was committed late may
	// still have its shard there, and so may a lost disk that returns.
	Past []ServerID
	// Absent has bit i set if the group is writable although member i is unreachable. Writers skip
	// that shard and record it as missing, so it is rebuilt when the member returns.
	Absent uint32
	// TakesOld marks the groups of bulk disks that get old data while tiers are in use, by Weight.
	// They also get the new stripes that no writable group takes.
	TakesOld bool
}

// ServerInfo is the persistent record of a chunk server.
type ServerInfo struct {
	ID       ServerID
	UUID     string // made when the disk was formatted; never changes
	Addr     string // where the node listens: host:port or a socket's path
	Domain   string // failure domains from large to small: "zone/rack/host/disk"
	Lost     bool   // permanently lost: its shards must be rebuilt elsewhere
	Draining bool   // gets no new stripes
	// Class is empty until a release after 0.10.0 has opened the disk. A PutServer without a class
	// keeps the recorded one.
	Class DiskClass
}

// DiskClass says which data a disk gets in a cluster that has both classes.
type DiskClass string

// The classes of disks.
const (
	FastDisk DiskClass = "fast" // an SSD, for new data
	BulkDisk DiskClass = "bulk" // a hard disk, for old data
)

// Valid reports whether c is one of the classes.
func (c DiskClass) Valid() bool { return c == FastDisk || c == BulkDisk }

// Node returns the ID of the server's node: the failure domain just above the disk.
func (s *ServerInfo) Node() string {
	host, _ := path.Split(s.Domain)
	return path.Base(host)
}

// Zone returns the server's largest failure domain above its node, or "" if there is none. Nodes
// without a zone count as one zone.
func (s *ServerInfo) Zone() string {
	zone, rest, _ := strings.Cut(strings.Trim(s.Domain, "/"), "/")
	if !strings.Contains(rest, "/") {
		return ""
	}
	return zone
}

// ServerStatus is the current health of a chunk server, and the input of the conscience.
type ServerStatus struct {
	ID        ServerID
	Capacity  uint64  // bytes
	Free      uint64  // bytes that may still be written
	Shards    uint64  // live shards
	LiveBytes uint64  // bytes of live shards
	Latency   float64 // seconds, smoothed, of a durable write
	Queue     float64 // waiting requests, smoothed
	ErrorRate float64 // errors per request, smoothed, 0..1
	CPUIdle   float64 // 0..1
	Failed    string  // why the server takes no requests; empty if it does
	// Pace is the time of its fastest durable write in the last second or two, in seconds, or 0.
	Pace float64
	// Slow is the leader's verdict that it is much slower than its peers. A server repeats that in
	// its reports, so that the next leader knows it.
	Slow bool
	// ReadPace is like Pace, for reads that bypass the page cache.
	ReadPace float64
}

// Owner records which file a shard was written for, so that a shard without a stripe record can be
// traced.
type Owner struct {
	Ino Ino
	Off int64 // the stripe's offset in the file
}

// ShardInfo describes a stored shard.
type ShardInfo struct {
	Addr    ShardAddr
	Len     uint32 // bytes
	Owner   Owner
	Written int64 // ns
}

// ShardStore is one chunk server. All methods may be called concurrently.
//
// Errors by kind: KindUnavailable if the server or its disk cannot be used, in which case all of
// its shards count as missing for now; KindCorrupt for bytes that fail their checksum; KindNotFound
// for an unknown shard; KindNoSpace.
type ShardStore interface {
	// Put stores a shard and returns when it is durable. It does not retain data. Shards are
	// immutable, and a retry is safe: Put succeeds if the same bytes are already stored, and
	// replaces a corrupt copy. Different bytes give KindExists, which means that two stripes have
	// the same ID. KindNoSpace is returned before anything is written.
	Put(ctx context.Context, addr ShardAddr, owner Owner, data []byte) error

	// Get reads len(dst) bytes of the shard from off into dst. Every byte returned
	// passed its block's CRC32C. Reading past the shard's end is KindInvalid.
	Get(ctx context.Context, addr ShardAddr, off int, dst []byte) error

	// Delete removes shards. An unknown shard is not an error, so a retry is safe. Deletion becomes
	// durable later: a shard may reappear after a crash, and is then deleted again.
	Delete(ctx context.Context, addrs []ShardAddr) error

	// List returns up to limit shards with addresses greater than after, in order.
	List(ctx context.Context, after ShardAddr, limit int) ([]ShardInfo, error)

	// Verify reads a whole shard and checks it, without returning it.
	Verify(ctx context.Context, addr ShardAddr) (ShardInfo, error)

	// Status returns the server's health. It never blocks on the disk.
	Status(ctx context.Context) (ServerStatus, error)
}

// Servers finds a chunk server's store by its ID: in this process or over the wire.
// An unknown one is KindUnavailable. Safe for concurrent use.
type Servers interface {
	Server(id ServerID) (ShardStore, error)
}

// LateCommit is the time after which a writer checks that the shards it has stored still exist when
// it commits them. Whatever deletes uncommitted shards must wait clearly longer.
const LateCommit = 30 * time.Minute
