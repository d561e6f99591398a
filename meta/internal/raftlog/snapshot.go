package raftlog

import (
	"errors"

	"github.com/hashicorp/raft"
)

// snapshot takes a raft snapshot of all that is applied.
func (l *Log) snapshot() error {
	if err := l.raft.Snapshot().Error(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}

// takeSnapshots takes one whenever enough log has been written. (Raft takes them by the
// number of entries.)
func (l *Log) takeSnapshots() {
	for {
		select {
		case <-l.snapshotCh:
			if err := l.snapshot(); err != nil && !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
				l.cfg.Logger.Warn("metadata snapshot", "err", err)
			}
		case <-l.ctx.Done():
			return
		}
	}
}

// countApplied counts log that a restart would have to read.
func (l *Log) countApplied(bytes int) {
	if before := l.appliedBytes; before/spaceStep != (before+int64(bytes))/spaceStep {
		l.checkSpace()
	}
	l.appliedBytes += int64(bytes)
	if l.sinceSnap.Add(int64(bytes)) < l.cfg.SnapshotBytes {
		return
	}
	l.sinceSnap.Store(0)
	select {
	case l.snapshotCh <- struct{}{}:
	default:
	}
}

// CatchUp restores the newest snapshot if the store is older than what is in it: a crash came between
// receiving a snapshot and restoring it. It sets Node.applied.
//
// A snapshot of our own never needs that: it is a checkpoint of the store, flushed before. Its index may
// be greater than the index in it, by entries that do not reach the store, as configurations do.
func (l *Log) CatchUp() error {
	index := l.host.Applied()
	records, err := l.snaps.Records()
	if err != nil || len(records) == 0 || records[0].Applied <= index {
		return err
	}
	_, r, err := l.snaps.Open(records[0].ID)
	if err != nil {
		return err
	}
	return errors.Join(l.host.Restore(r), r.Close())
}
