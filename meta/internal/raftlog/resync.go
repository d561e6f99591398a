package raftlog

import (
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// A member whose store differs from the others' has diverged. Its log is sound, so it keeps its
// vote. But it does not lead, and it rejects entries until the leader has sent it a raft snapshot
// that covers its whole log (see admission).

var errDiverged = errors.New("this node's metadata differs from the other members'")

// Resync marks this member as diverged, and transfers the leadership if it has it. It returns
// before the store is replaced. Another member must vote.
func (l *Log) Resync() error {
	if err := disk.WriteFile(l.dir.FS, datadir.DivergedMarker, nil); err != nil {
		return err
	}
	l.diverged.Store(true)
	l.cfg.Logger.Error(errDiverged.Error() + "; a raft snapshot from the leader will replace it")
	l.HandOver()
	return nil
}

func (l *Log) loadDiverged() error {
	_, err := l.dir.FS.Stat(datadir.DivergedMarker)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	l.diverged.Store(err == nil)
	return err
}

// resynced records that a snapshot has replaced the store.
func (l *Log) resynced() error {
	l.stalled.Store(nil) // the entry that this release could not apply may be in the snapshot
	if !l.diverged.Load() {
		return nil
	}
	if err := disk.RemoveAll(l.dir.FS, datadir.DivergedMarker); err != nil {
		return err
	}
	l.diverged.Store(false)
	l.cfg.Logger.Warn("a raft snapshot from the leader has replaced this node's metadata")
	return l.dir.FS.SyncDir(".")
}
