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

	mu   sync.Mutex
	held bool
}

const ballastFile = "ballast"

// newBallast takes over what an earlier life has left.
func newBallast(d disk.FS) *ballast {
	_, err := d.Stat(ballastFile)
	return &ballast{disk: d, held: err == nil}
}

// hold takes the space, unless it has it.
func (b *ballast) hold(size int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.held {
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
	b.held = true
	return nil
}

func (b *ballast) holds() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held
}

// release gives the space up and tells whether there was any.
func (b *ballast) release() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.held {
		return false
	}
	b.held = false
	return b.disk.Remove(ballastFile) == nil
}

// tidyEvery is the pause between two attempts to make room on a full disk; on one that is nearly full it is tidyCalmly.
const (
	tidyEvery  = 5 * time.Second
	tidyCalmly = time.Minute
)

// tidy makes room on a full disk by all that can be done without: log that a snapshot covers, older snapshots, and what was deleted and is
// still in the store's tables.
func (l *raftLog) tidy(ctx context.Context) {
	applied := l.n.applied.Load()
	if !l.low.Load() || applied == l.tidied || !l.n.full.Load() && time.Since(l.tidiedAt) < tidyCalmly {
		return
	}
	l.tidied, l.tidiedAt = applied, time.Now()
	steps := []func() error{l.snapshotAlone, l.wal.DropSpares, func() error { return l.compactStore(ctx) }, l.snapshotAlone}
	for _, step := range steps {
		err := step()
		if errors.Is(err, fs.KindNoSpace) && l.ballast.release() {
			err = step()
		}
		if err != nil && ctx.Err() == nil {
			l.n.o.Logger.Warn("making room on the metadata disk", "err", err)
		}
	}
	l.checkSpace()
}

// snapshotAlone takes a snapshot and removes the others, which hold on to old tables.
func (l *raftLog) snapshotAlone() error {
	if err := l.snapshot(); err != nil {
		return err
	}
	records, err := l.snaps.records()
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
