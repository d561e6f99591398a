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
	for rest := logs; len(rest) > 0; {
		batch := firstBatch(rest)
		f.apply(batch)
		rest = rest[len(batch):]
	}
	return make([]any, len(logs))
}

// apply passes the commands among some entries to the host, all at once.
func (f *fsm) apply(logs []*raft.Log) {
	l := f.l
	commands := make([]*raft.Log, 0, len(logs))
	for _, log := range logs {
		switch log.Type {
		case raft.LogCommand:
			commands = append(commands, log)
		case raft.LogConfiguration:
			l.members.committed(log.Index, raft.DecodeConfiguration(log.Data))
		}
	}
	if len(commands) == 0 || l.sync(commands[len(commands)-1].Index) != nil {
		return
	}

	if l.applyError() == nil {
		if batch, err := f.entries(commands); err != nil {
			l.host.Fail(fmt.Errorf("cannot read the raft log: %w", err))
		} else if err := l.host.Apply(batch); err != nil {
			l.applyFailed(err)
		}
	}
	l.countApplied(sizeOf(commands))
}

// entries returns some commands with the data of those that the host has not applied.
func (f *fsm) entries(commands []*raft.Log) (batch []Entry, err error) {
	batch = make([]Entry, len(commands))
	for i, e := range commands {
		if e.Index > f.l.host.Applied() {
			if e, err = load(f.l.wal, e); err != nil {
				return nil, err
			}
		}
		batch[i] = Entry{e.Index, e.Term, e.Data}
	}
	return batch, nil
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
