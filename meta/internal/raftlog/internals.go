package raftlog

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/meta/internal/wal"
)

// Internals exposes parts of a Log to the cluster tests of package meta, which need a real Host and
// inject faults beneath it. The product does not use it.
type Internals struct {
	Raft          *raft.Raft
	WAL           *wal.Log
	Transport     raft.Transport
	SnapshotIndex uint64
	BytesWritten  int64
	LeaseLength   time.Duration
	Diverged      bool
	Reconfigure   func(change func() raft.IndexFuture) error
	FailApply     func(error)
}

// Internals returns the parts of a started Log, and their current values.
func (l *Log) Internals() Internals {
	l.tail.mu.Lock()
	defer l.tail.mu.Unlock()
	return Internals{
		Raft: l.raft, WAL: l.wal, Transport: l.transport,
		SnapshotIndex: l.snaps.LastIndex(), BytesWritten: l.tail.total,
		LeaseLength: l.members.lease.length, Diverged: l.diverged.Load(),
		Reconfigure: l.reconfigure, FailApply: l.applyFailed,
	}
}
