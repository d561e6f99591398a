package backup

import (
	"errors"
	"fmt"
	"io"

	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// lockDisks keeps nodes from the disks of a restore until unlock is called. The newest copy on the
// disks of a running node is older than its metadata.
func lockDisks(slots []datadir.Slot) (unlock func(), err error) {
	var held []io.Closer
	unlock = func() {
		for _, c := range held {
			_ = c.Close() // nothing was written through it
		}
	}

	for _, s := range slots {
		if s.Err != nil || s.ID.Blank() {
			continue
		}
		lock, err := lockDisk(s.Path)
		if fs.KindOf(err) == fs.KindWouldBlock {
			err = fmt.Errorf("a node is using the disk %s; nothing was restored: stop that node, and repeat the command", s.Path)
		}
		if err != nil {
			unlock()
			return nil, err
		}
		held = append(held, lock)
	}
	return unlock, nil
}

func lockDisk(path string) (io.Closer, error) {
	d, err := disk.OpenDir(path)
	if err != nil {
		return nil, err
	}
	defer d.Close() // the lock has its own descriptor
	return segment.Lock(d)
}

// openLocked opens the store of a disk that lockDisks has locked. closeStore also closes its
// folder.
func openLocked(path string) (store *segment.Store, closeStore func() error, err error) {
	d, err := disk.OpenDir(path)
	if err != nil {
		return nil, nil, err
	}
	store, err = segment.Open(lockedDisk{d}, segment.Options{})
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("disk %s: %w", path, err), d.Close())
	}
	return store, func() error { return errors.Join(store.Close(), d.Close()) }, nil
}

// A lockedDisk is a disk whose lock this process has already.
type lockedDisk struct{ disk.FS }

// Lock implements disk.FS.
func (lockedDisk) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }
