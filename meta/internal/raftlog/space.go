package raftlog

import (
	"context"
	"errors"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// When the disk is nearly full, Txs that need space are refused before anything is written. Reads
// and Txs that free space continue. The reserve is for those Txs, and for the store's compactions.
const (
	spaceInterval = time.Second
	spaceStep     = 4 << 20 // bytes of log between two checks
)

// checkSpace updates lowSpace and full. The disk is full if less than the reserve is free, or if
// the ballast was released and does not fit again.
func (l *Log) checkSpace() {
	s, err := l.walDir.Space()
	if err != nil {
		l.cfg.Logger.Warn("cannot determine the free space of the metadata disk", "err", err)
		return
	}
	keep := reserve(l.cfg.Reserve, s)
	l.lowSpace.Store(s.Free < 4*keep)
	full := s.Free < keep
	if !l.ballast.Allocated() {
		full = s.Free < 2*keep || l.ballast.Allocate(int64(keep)) != nil
	}
	if full != l.full.Swap(full) {
		what := "the metadata disk has free space again"
		if full {
			what = "the metadata disk is full: new files are refused until space is freed"
		}
		l.cfg.Logger.Warn(what, "full", full, "free", s.Free)
	}
}

// reserve returns the space to keep free, which is less on a small disk.
func reserve(want int64, s disk.Space) uint64 { return min(uint64(want), s.Total/16) }

// Low reports whether a disk is full, or soon will be, for a node with the given Config.Reserve.
func Low(want int64, s disk.Space) bool { return s.Free < 2*reserve(want, s) }

// DiskFull reports whether the host should refuse Txs that make the state grow.
func (l *Log) DiskFull() bool { return l.full.Load() }

// The intervals between two attempts to reclaim space, on a full disk and on a nearly full one.
const (
	reclaimWhenFull = 5 * time.Second
	reclaimWhenLow  = time.Minute
)

// reclaimSpace frees what a nearly full disk can do without: log that a snapshot covers, older
// snapshots, and deleted records that are still in the store's tables.
func (l *Log) reclaimSpace(ctx context.Context) {
	applied := l.host.Applied()
	if !l.lowSpace.Load() || applied == l.reclaimedIndex || !l.full.Load() && time.Since(l.reclaimedAt) < reclaimWhenLow {
		return
	}
	l.reclaimedIndex, l.reclaimedAt = applied, time.Now()
	steps := []func() error{
		l.snapshotAndPrune, l.wal.DropSpares, func() error { return l.host.Compact(ctx) }, l.snapshotAndPrune,
	}
	for _, step := range steps {
		err := step()
		if errors.Is(err, fs.KindNoSpace) && l.ballast.Release() {
			err = step()
		}
		if err != nil && ctx.Err() == nil {
			l.cfg.Logger.Warn("reclaiming space on the metadata disk failed", "err", err)
		}
	}
	l.checkSpace()
}

// snapshotAndPrune takes a snapshot and removes the others, whose hard links pin old tables.
func (l *Log) snapshotAndPrune() error {
	if err := l.snapshot(); err != nil {
		return err
	}
	return l.snaps.Prune(1)
}
