package raftlog

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// A leader's disk takes an entry while the others get it: a commit waits for the slower of the two, and not for both. Raft does not know of that, and counts the entry
// as this node's as soon as it is written. So nobody may learn that it is committed before a sync has covered it here:
//   - this node does not apply it, and answers nobody who waits for it (fsm.ApplyBatch);
//   - the others are not told (links.AppendEntries, pipeline.AppendEntries);
//   - before this node votes for another one, follows it, or is elected anew, it has everything on its disk: raft saves the term first (termStore).
//
// Changes of the members and the first entry of a term are stored as raft expects it.

// canSyncAsync tells whether entries that raft is about to store are this leader's own, and the others get them next.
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

// sync makes the log durable up to an entry.
func (l *Log) sync(index uint64) error {
	if l.wal.Durable() >= index {
		return nil
	}
	l.watchdog.begin()
	defer l.watchdog.end()
	l.cfg.BeforeSync()
	err := l.watchdog.timeSync(l.wal.Sync)
	if err != nil {
		go l.host.Fail(fmt.Errorf("the log can't be written: %w", err))
	}
	return err
}
