// Package raftlog is the replicated log of a metadata node, built on hashicorp/raft.
//
// A Log carries opaque entries from the leader's Host to the Host of every member, in one order. It
// also decides when the Host serves, who the members are, and when raft snapshots are taken. The
// commit path as a whole is described in commit.go of package meta.
//
//   - Life cycle: log.go, open.go; repair.go and recover.go for a damaged log or a lost quorum.
//   - Writing: logstore.go is the log as raft sees it. A single voter bypasses raft with a direct
//     log write (directwrite.go). With several voters, the leader's fsync runs in parallel with
//     replication (asyncsync.go).
//   - Applying: fsm.go, snapshot.go.
//   - Leadership: leadership.go; leaderlease.go for reads without a round trip; watchdog.go for a
//     leader whose disk hangs.
//   - Membership: config.go tracks the raft configuration, and reconfigure.go changes it.
//   - Network: transport.go, stream.go, pipeline.go.
//   - Large entries: stub.go limits how many are in memory, and piece.go sends them in pieces.
//   - Fencing of members that have forgotten or diverged: admission.go, rollback.go, resync.go.
//   - Disk space: space.go watches it, reclaim.go frees it, and pace.go slows the writes that
//     cannot be refused. condition.go tells the leader which members have room.
//
// A single voter becomes one of several, and back, while it runs, because reopening would end its
// sessions. Its shortcuts are therefore decided for each entry, by Log.SoleVoter.
//
// Invariants:
//
//  1. No member applies an entry before it is durable in its own log.
//  2. The Host serves a term at most once, and only after all earlier entries are applied.
//  3. A raft snapshot holds at least the entries up to its index, and is durable.
//  4. A member never drops an entry that it has acknowledged and that may be committed.
//
// Lock order: Log.reconfiguring; the Host's locks; configTracker.mu; leaderLease.mu. No lock is
// taken under any of the other mutexes.
package raftlog
