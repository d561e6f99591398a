package datadir

import (
	"errors"
	"sync"

	"github.com/wakefs/wakefs/fs/disk"
)

// ballast is a file that only takes up space. When the disk is full, by whomever, it is given up: then deleting
// goes on, and the store can tidy up.
type Ballast struct {
	disk disk.FS

	mu        sync.Mutex
	allocated bool
}

const ballastFile = "ballast"

// newBallast takes over what an earlier life has left.
func OpenBallast(d disk.FS) *Ballast {
	_, err := d.Stat(ballastFile)
	return &Ballast{disk: d, allocated: err == nil}
}

// Allocate takes the space, unless it has it.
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

func (b *Ballast) Allocated() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.allocated
}

// Release gives the space up and tells whether there was any.
func (b *Ballast) Release() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.allocated {
		return false
	}
	b.allocated = false
	return b.disk.Remove(ballastFile) == nil
}
