package raftlog

import (
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
)

// fsm implements raft.BatchingFSM on top of the Host.
type fsm struct{ l *Log }

// Apply implements raft.FSM.
func (f *fsm) Apply(log *raft.Log) any { return f.ApplyBatch([]*raft.Log{log})[0] }

// ApplyBatch implements raft.BatchingFSM.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	batch := make([]Entry, 0, len(logs))
	bytes := 0
	for _, log := range logs {
		switch log.Type {
		case raft.LogCommand:
			batch = append(batch, Entry{log.Index, log.Term, log.Data})
			bytes += len(log.Data)
		case raft.LogConfiguration:
			f.l.members.committed(log.Index, raft.DecodeConfiguration(log.Data))
		}
	}
	if len(batch) > 0 && f.l.sync(batch[len(batch)-1].Index) == nil {
		if f.l.stalled.Load() == nil {
			if err := f.l.host.Apply(batch); err != nil {
				f.l.applyFailed(err)
			}
		}
		f.l.countApplied(bytes)
	}
	return make([]any, len(logs))
}

// applyFailed handles an entry that the host cannot make sense of, presumably because a newer
// release wrote it. A single voter stops. Any other member stalls: it applies nothing more and does
// not lead, but it keeps its log and its vote, so that the cluster still tolerates a failure. A
// newer release that opens the directory continues where this one stalled.
func (l *Log) applyFailed(err error) {
	if l.SoleVoter() {
		l.host.Fail(err)
		return
	}
	err = fs.E("metadata", fs.KindUnavailable, l.cfg.Name,
		fmt.Errorf("%w; upgrade this node to the release that the other members run", err))
	l.stalled.Store(&err)
	l.cfg.Logger.Error("cannot apply a log entry; this node still votes, but applies nothing more and will not lead",
		"err", err)
}

// applyError returns why committed entries no longer reach the store, or nil if they do.
func (l *Log) applyError() error {
	if err := l.host.Stopped(); err != nil {
		return err
	}
	if err := l.stalled.Load(); err != nil {
		return *err
	}
	return nil
}

// Snapshot implements raft.FSM. The work is done in Persist, while entries continue to be applied.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.l.applyError(); err != nil {
		return nil, err
	}
	if f.l.diverged.Load() && !f.l.SoleVoter() {
		return nil, errDiverged
	}
	return &checkpoint{f.l}, nil
}

// Restore implements raft.FSM.
func (f *fsm) Restore(r io.ReadCloser) error {
	err := errors.Join(f.l.host.Restore(r), r.Close())
	if err == nil {
		err = f.l.resynced()
	}
	if err != nil {
		f.l.host.Fail(fmt.Errorf("restoring a raft snapshot: %w", err)) // the store may be closed
	}
	return err
}

// checkpoint implements raft.FSMSnapshot. It captures the store when it is persisted, so it may
// include entries after the snapshot's index. Those are committed, and are skipped when raft
// replays them.
type checkpoint struct{ l *Log }

// Persist implements raft.FSMSnapshot.
func (c *checkpoint) Persist(sink raft.SnapshotSink) error {
	k, ok := sink.(*raftsnap.Sink)
	if !ok {
		return fmt.Errorf("snapshot sink is a %T", sink)
	}
	return k.Checkpoint(func(dir string) (uint64, error) {
		index, err := c.l.host.Checkpoint(dir)
		if err != nil {
			return 0, err
		}
		return index, c.l.dir.FS.SyncDir(path.Dir(dir))
	})
}

// Release implements raft.FSMSnapshot.
func (c *checkpoint) Release() {}
