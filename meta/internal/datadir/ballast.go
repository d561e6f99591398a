package datadir

import (
	"errors"
	"sync"

	"github.com/wakefs/wakefs/fs/disk"
)

// Ballast is a file that only reserves disk space. It is released when the disk is full, whatever
// filled it, so that deletions still commit and the store can compact.
type Ballast struct {
	disk disk.FS

	mu        sync.Mutex
	allocated bool
}

const ballastFile = "ballast"

// OpenBallast returns the ballast of a directory. An earlier process may have allocated it.
func OpenBallast(d disk.FS) *Ballast {
	_, err := d.Stat(ballastFile)
	return &Ballast{disk: d, allocated: err == nil}
}

// Allocate reserves size bytes, unless the ballast is already allocated.
func (b *Ballast) Allocate(size int64) error {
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

// Allocated reports whether the space is reserved.
func (b *Ballast) Allocated() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.allocated
}

// Release frees the reserved space, and reports whether there was any.
func (b *Ballast) Release() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.allocated {
		return false
	}
	b.allocated = false
	return b.disk.Remove(ballastFile) == nil
}
