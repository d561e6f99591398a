package raftlog

import (
	"errors"

	"github.com/hashicorp/raft"
)

// snapshot takes a raft snapshot of everything that is applied.
func (l *Log) snapshot() error {
	if err := l.raft.Snapshot().Error(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}

// takeSnapshots takes a raft snapshot after every Config.SnapshotBytes of log. Raft's own threshold
// counts only entries.
func (l *Log) takeSnapshots() {
	for {
		select {
		case <-l.snapshotCh:
			take := l.snapshot
			if l.lowSpace.Load() {
				take = l.snapshotAndPrune
			}
			if err := take(); err != nil && !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
				l.cfg.Logger.Warn("taking a raft snapshot failed", "err", err)
			}
		case <-l.ctx.Done():
			return
		}
	}
}

// countApplied counts the bytes that a restart would have to replay, and triggers raft snapshots
// and checks of the free space.
func (l *Log) countApplied(bytes int) {
	if before := l.appliedBytes; before/l.spaceStep != (before+int64(bytes))/l.spaceStep {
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

// CatchUp restores the newest raft snapshot if the store is older than it. That happens after a
// crash between receiving a snapshot and restoring it, and when the store was discarded or is new.
//
// It compares applied indexes. A snapshot's raft index may be greater than its applied index,
// because entries such as configurations never reach the store.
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
