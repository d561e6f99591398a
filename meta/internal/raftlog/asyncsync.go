package raftlog

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// With several voters, the leader's fsync runs in parallel with replication, so a commit waits for
// the slower of the two instead of for their sum. On disks that sync in 10 ms, a commit takes 17 ms
// instead of 24 ms.
//
// Raft does not know this, and counts the leader's copy as soon as it is written. So neither a
// client nor a follower may learn that an entry is committed before the leader's fsync has covered
// it:
//
//   - The leader neither applies nor acknowledges the entry (fsm.ApplyBatch).
//   - The commit index that it sends is capped at its durable index (transport.AppendEntries,
//     pipeline.AppendEntries).
//   - It syncs its whole log before it votes, follows another leader or is elected again, because
//     raft stores the new term first (termStore).
//
// Configuration changes and the first entry of a term are synced inline, as raft expects.

// canSyncAsync reports whether the entries that raft is storing are this leader's own commands,
// which it is about to replicate.
func (l *Log) canSyncAsync(logs []*raft.Log) bool {
	term := l.term.Load()
	if l.SoleVoter() || l.servedTerm.Load() != term {
		return false
	}
	for _, e := range logs {
		if e.Type != raft.LogCommand || e.Term != term {
			return false
		}
	}
	return true
}

// sync makes the log durable up to an index. A failure stops the node.
func (l *Log) sync(index uint64) error {
	if l.wal.Durable() >= index {
		return nil
	}
	l.watchdog.begin()
	defer l.watchdog.end()
	l.cfg.BeforeSync()
	err := l.watchdog.timeSync(l.wal.Sync)
	if err != nil {
		go l.host.Fail(fmt.Errorf("cannot write the raft log: %w", err))
	}
	return err
}
