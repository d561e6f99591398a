package meta

import (
	"context"
	"errors"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// reclaimWhenFull is the pause between two attempts to make room on a full disk; on one that is nearly full it is reclaimWhenLow.
const (
	reclaimWhenFull = 5 * time.Second
	reclaimWhenLow  = time.Minute
)

// reclaimSpace makes room on a full disk by all that can be done without: log that a snapshot covers, older snapshots, and what was deleted and is
// still in the store's tables.
func (l *raftLog) reclaimSpace(ctx context.Context) {
	applied := l.n.applied.Load()
	if !l.lowSpace.Load() || applied == l.reclaimedIndex || !l.n.full.Load() && time.Since(l.reclaimedAt) < reclaimWhenLow {
		return
	}
	l.reclaimedIndex, l.reclaimedAt = applied, time.Now()
	steps := []func() error{l.snapshotAndPrune, l.wal.DropSpares, func() error { return l.compactStore(ctx) }, l.snapshotAndPrune}
	for _, step := range steps {
		err := step()
		if errors.Is(err, fs.KindNoSpace) && l.ballast.Release() {
			err = step()
		}
		if err != nil && ctx.Err() == nil {
			l.n.opts.Logger.Warn("making room on the metadata disk", "err", err)
		}
	}
	l.checkSpace()
}

// snapshotAndPrune takes a snapshot and removes the others, which hold on to old tables.
func (l *raftLog) snapshotAndPrune() error {
	if err := l.snapshot(); err != nil {
		return err
	}
	return l.snaps.Prune(1)
}

func (l *raftLog) compactStore(ctx context.Context) error {
	l.n.restoring.Lock()
	defer l.n.restoring.Unlock()
	if s, ok := l.n.store.(*statestore.Pebble); ok {
		return s.Compact(ctx)
	}
	return nil
}
