package meta

import (
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// A member whose store differs from the others' has diverged. Its log is sound, so it keeps its
// vote, but it does not lead, and it refuses entries until the leader has sent it a raft snapshot
// that covers all of its log (see admission).

var errDiverged = errors.New("this node's metadata differs from the other members'")

// Resync has this member's store replaced by a raft snapshot from the leader, and returns before
// that is done. If the member leads, it transfers the leadership first. Errors: KindUnsupported (no
// other member votes), those of the disk.
func (n *Node) Resync() error {
	l, ok := n.log.(*raftLog)
	if !ok || l.SoleVoter() {
		return fs.Errorf("resync", fs.KindUnsupported, n.opts.Name, "no other voter can send a snapshot")
	}
	if err := disk.WriteFile(n.dir.FS, datadir.DivergedMarker, nil); err != nil {
		return err
	}
	l.diverged.Store(true)
	n.opts.Logger.Error(errDiverged.Error() + "; a raft snapshot from the leader will replace it")
	n.HandOver()
	return nil
}

func (l *raftLog) loadDiverged() error {
	_, err := l.n.dir.FS.Stat(datadir.DivergedMarker)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	l.diverged.Store(err == nil)
	return err
}

// resynced records that a snapshot has replaced the store.
func (l *raftLog) resynced() error {
	l.n.stalled.Store(nil) // the entry that this release could not apply may be in the snapshot
	if !l.diverged.Load() {
		return nil
	}
	if err := disk.RemoveAll(l.n.dir.FS, datadir.DivergedMarker); err != nil {
		return err
	}
	l.diverged.Store(false)
	l.n.opts.Logger.Warn("a raft snapshot from the leader has replaced this node's metadata")
	return l.n.dir.FS.SyncDir(".")
}
