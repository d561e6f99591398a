package raftlog

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// EraseLog removes all present entries and raft snapshots from the disk, after a new raft snapshot.
// A member that still needs the entries gets that instead. advance must commit an entry.
func (l *Log) EraseLog(ctx context.Context, advance func() error) error {
	last, err := l.wal.Retire()
	if err != nil {
		return err
	}
	if err := advance(); err != nil {
		return err
	}
	for l.host.Applied() <= last {
		if err := fs.Sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
	// Raft takes the snapshot between two batches of entries, so it covers all that were applied.
	if err := l.snapshotAndPrune(); err != nil {
		return err
	}
	return l.wal.DeleteRange(0, last)
}
