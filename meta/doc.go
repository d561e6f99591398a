// Package meta is a node of a partition's metadata service: raft around the state machine of meta/state, on
// the store of meta/kv and the log of meta/wal. It implements fs.MetaService.
//
// Open makes a node with a directory, Memory one without raft for the tests of others. Start reading here:
//
//   - node.go: Node and what it is made of; options.go, dir.go: what it is opened with
//   - propose.go, entry.go: the way in. The leader validates each Tx on everything accepted before it and packs
//     Txs into entries of the log; a caller waits for acceptance or for the commit
//   - raftlog.go, apply.go: the way of an entry through raft into the store; snapshot.go, stream.go: snapshots
//   - leadership.go: when a node serves; admission.go: what it checks of a leader's requests
//   - check.go, digest.go, resync.go, rollback.go: finding and repairing damaged or diverged members
//   - choose.go, voters.go: who is a member, and who votes. links.go: how members reach each other; company.go: whether
//     there are others; retain.go: the log that they need
//   - pending.go, read.go, verify.go: what a read sees
//   - session.go, bound.go, alloc.go: the service as one session sees it; speculate.go: as a function does
//   - locks.go, changes.go, orphans.go: what the leader keeps in memory for sessions
//   - reaper.go, collector.go: deletion; placer.go, plan.go: placement groups
//
// A node is alone or one of several, and becomes the other while it runs: nothing is opened again, for sessions and what was accepted
// would end with it. So whoever may ever get company is opened with Options.Streams, and what a lone voter does better is decided anew for each
// entry, by what company knows. A node that joins (Options.Join) never founds anything: it waits until a leader finds it in Options.Peers.
//
// Invariants. The store is the state after some prefix of the log, whose last index is in it, written in
// the same batch; what is in it is skipped when it comes again. Every snapshot of raft's is flushed: its
// state has at least the entries that its index says. An entry is applied only if the term in it is that of its
// place in the log, so on the leader everything accepted is validated on exactly what will precede it, and what
// validation computed is what applying would: the leader takes it over, and tests compare it with replicas that
// execute. A read sees every Tx that was accepted before it began; those that were only promised
// to other sessions it waits for.
//
// Lock order: Node.restoring; the proposer or Node.base; Node.mu; then sessionTable.mu. The lock table, the change feed,
// the orphanage, the placer, company, links and logTail have locks of their own under which nothing else is locked. Callers are
// never woken, and the log is never waited for, with a lock held.
package meta
