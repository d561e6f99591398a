package meta

import (
	"context"
	"errors"
	"path"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// ballast is a file that only takes up space. When the disk is full, by whomever, it is given up: then deleting
// goes on, and the store can tidy up.
type ballast struct {
	disk disk.FS

	mu        sync.Mutex
	allocated bool
}

const ballastFile = "ballast"

// newBallast takes over what an earlier life has left.
func newBallast(d disk.FS) *ballast {
	_, err := d.Stat(ballastFile)
	return &ballast{disk: d, allocated: err == nil}
}

// Allocate takes the space, unless it has it.
func (b *ballast) Allocate(size int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.allocated {
		return nil
	}
	f, err := b.disk.OpenFile(ballastFile, disk.ReadWrite|disk.Create)
	if err != nil {
		return err
	}
	err = errors.Join(f.Preallocate(0, size), f.Close())
	if err != nil {
		return errors.Join(err, b.disk.Remove(ballastFile))
	}
	b.allocated = true
	return nil
}

func (b *ballast) Allocated() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.allocated
}

// Release gives the space up and tells whether there was any.
func (b *ballast) Release() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.allocated {
		return false
	}
	b.allocated = false
	return b.disk.Remove(ballastFile) == nil
}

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
	records, err := l.snaps.Records()
	for i := 1; i < len(records) && err == nil; i++ {
		err = disk.RemoveAll(l.snaps.disk, path.Join(l.snaps.dir, records[i].ID))
	}
	return err
}

func (l *raftLog) compactStore(ctx context.Context) error {
	l.n.restoring.Lock()
	defer l.n.restoring.Unlock()
	if s, ok := l.n.store.(*pebbleStore); ok {
		return s.Compact(ctx)
	}
	return nil
}
