// Package meta is a node of a partition's metadata service: raft around the state machine of
// meta/internal/state, on the store of meta/internal/kv and the log of meta/internal/wal. It
// implements fs.MetaService.
//
// Open returns a node with a data directory. Memory returns one without raft, for the tests of
// other packages. This package holds the sessions and the paths that their requests take:
//
//   - Writes: commit.go describes the commit path and its invariants; start there. It continues in
//     proposer.go, groupcommit.go, directwrite.go and apply.go. entry.go has the format of an
//     entry.
//   - The events of moved folders: unfold.go.
//   - Reads: read.go, leadercheck.go.
//   - Sessions: session.go, service.go (fs.Meta), suspend.go, locks.go.
//   - Optimistic transactions of functions: speculation.go, readview.go.
//   - Snapshots and the rest of history: history.go.
//   - Life cycle: open.go, node.go, leadership.go, members.go.
//   - Metadata of earlier releases: format.go.
//   - Verification: check.go (invariants), digest.go (comparison of members).
//
// Each other mechanism is a package below internal, which sees the node through an interface at
// most:
//
//	raftlog     replication, leadership, leader lease, fencing of members
//	raftgate    serializes the requests that reach raft
//	raftsnap    raft snapshots and their stream format
//	membership  decides which nodes vote
//	datadir     the data directory
//	statestore  the applied state
//	pending     the writes of accepted Txs that are not applied yet
//	leases      cache coherence for mounts
//	feed        the change feed
//	locks       flock and POSIX locks
//	idalloc     inode numbers and stripe IDs
//	gc          deletion of orphans and dead stripes
//	history     automatic snapshots, expiry, and giving way when space is short
//	inline      decides when inline data moves to the data disks
//	placement   placement groups
//	archive     copies and backups
//
// A single node grows into a cluster while it runs, because reopening it would end its sessions and
// lose accepted Txs. A node that may ever get other members is therefore opened with
// Options.Streams. A node that joins (Options.Join) never founds a cluster: it waits until a leader
// finds it in Options.Peers.
//
// Lock order: Node.repairing; Node.exporting; Node.restoring; the proposer or Node.storeMu;
// Node.mu; sessionTable.mu. The locks of the internal packages come after these, except the one
// that serializes raftlog's configuration changes, and the lock table's, which precedes
// sessionTable.mu. The proposer's lock and Node.mu are never held while waiting for the log.
//
// # Members
//
// Entries carry the changes that a Tx makes, and members store them without executing it, so two
// releases cannot diverge over a rule. An old log may hold Txs, so a new member starts from a raft
// snapshot.
//
// To compare members, the leader commits a marker, and each hashes its store as of that entry. A
// member that differs refuses entries until it gets a raft snapshot that covers its whole log, so
// it forgets nothing that it has acknowledged.
//
// # Small disks
//
// The log between two raft snapshots, and the log kept for other members, are each at most 1/16 of
// the disk. When space is low, the store is compacted in key ranges, with a raft snapshot after
// each, because a snapshot's hard links pin the old tables. A compaction leaves room for the
// memtables, because that snapshot needs a flush. Below 1 GiB the memtables are smaller, every
// flush is followed by a compaction, and commits wait for it.
package meta
