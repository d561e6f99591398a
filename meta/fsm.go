package meta

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// fsm implements raft.BatchingFSM for a Node.
type fsm struct{ l *raftLog }

// Apply implements raft.FSM.
func (f *fsm) Apply(log *raft.Log) any { return f.ApplyBatch([]*raft.Log{log})[0] }

// ApplyBatch implements raft.BatchingFSM.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	batch := make([]logged, 0, len(logs))
	bytes := 0
	for _, log := range logs {
		switch log.Type {
		case raft.LogCommand:
			batch = append(batch, logged{log.Index, log.Term, log.Data})
			bytes += len(log.Data)
		case raft.LogConfiguration:
			f.l.members.committed(log.Index, raft.DecodeConfiguration(log.Data))
		}
	}
	if len(batch) > 0 && f.l.sync(batch[len(batch)-1].Index) == nil {
		f.l.n.apply(batch)
		f.l.countApplied(bytes)
	}
	return make([]any, len(logs))
}

// Snapshot implements raft.FSM. The work is done in Persist, while entries go on being applied.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if failed := cmp.Or(f.l.n.failure.Load(), f.l.n.stalled.Load()); failed != nil {
		return nil, *failed
	}
	if f.l.diverged.Load() && !f.l.SoleVoter() {
		return nil, errDiverged
	}
	return &checkpoint{f.l.n}, nil
}

// Restore implements raft.FSM.
func (f *fsm) Restore(r io.ReadCloser) error {
	err := errors.Join(f.l.n.restore(r), r.Close())
	if err == nil {
		err = f.l.resynced()
	}
	if err != nil {
		f.l.n.fatal(fmt.Errorf("restoring a snapshot: %w", err)) // the store may be closed
	}
	return err
}

// checkpoint implements raft.FSMSnapshot: the store as it is when it is persisted, which may have
// entries after the snapshot's index. They are committed, and skipped when they come again.
type checkpoint struct{ n *Node }

// Persist implements raft.FSMSnapshot.
func (c *checkpoint) Persist(sink raft.SnapshotSink) error {
	k, ok := sink.(*raftsnap.Sink)
	if !ok {
		return fmt.Errorf("snapshot sink is a %T", sink)
	}
	c.n.stats.snapshots.Add(1)
	return k.Checkpoint(func(dir string) (uint64, error) {
		index, err := c.n.checkpoint(dir)
		if err != nil {
			return 0, err
		}
		return index, c.n.dir.FS.SyncDir(path.Dir(dir))
	})
}

// Release implements raft.FSMSnapshot.
func (c *checkpoint) Release() {}

// checkpoint links the store's files into a directory. They have at least what was applied up to
// the index that it returns.
func (n *Node) checkpoint(dir string) (index uint64, err error) {
	n.restoring.Lock() // a restore exchanges the store at any time
	defer n.restoring.Unlock()
	p, ok := n.store.(*statestore.Pebble)
	if !ok {
		return 0, errors.New("the store has no checkpoints")
	}
	index = n.applied.Load()
	return index, p.Checkpoint(n.dir.Path(dir))
}

// restore replaces the store by what a snapshot's stream holds.
func (n *Node) restore(r io.Reader) error {
	n.restoring.Lock()
	defer n.restoring.Unlock()
	if _, err := raftsnap.ReadStream(r, n.dir.FS, "state.new"); err != nil {
		return errors.Join(err, disk.RemoveAll(n.dir.FS, "state.new"))
	}
	n.storeMu.Lock()
	defer n.storeMu.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.scans.Abort()
	if err := n.store.Close(); err != nil {
		return err
	}
	if err := datadir.Replace(n.dir.FS, "state"); err != nil {
		return err
	}
	s, err := statestore.OpenPebble(n.dir, n.storeConfig)
	if err != nil {
		return err
	}
	n.store = s
	n.stats.restored.Add(1)
	return n.loadPosition() // at least what the stream promised
}
