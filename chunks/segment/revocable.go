package segment

import (
	"errors"
	"io"
	"sync"

	"github.com/wakefs/wakefs/fs/disk"
)

// revocableDisk is a disk that can be taken away from Pebble, which cannot be closed after some
// errors. Its open files would keep the disk from being unmounted, and its remaining goroutines
// could harm the next database in the directory. It guards the calls with which Pebble uses a file
// or changes a directory.
type revocableDisk struct {
	disk.FS
	open sync.Map // the files and locks that are not closed yet, as io.Closer

	mu      sync.RWMutex // held for reading during each call
	revoked bool
}

// revoke waits for the calls in flight, closes all files and locks, and makes later calls fail.
func (d *revocableDisk) revoke() (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.revoked = true
	for c := range d.open.Range {
		err = errors.Join(err, c.(io.Closer).Close())
	}
	return err
}

// track returns a function that closes a file or a lock once, and that revoke calls too.
func (d *revocableDisk) track(c io.Closer) closerFunc {
	var once closerFunc
	once = sync.OnceValue(func() error {
		defer d.open.Delete(&once)
		return c.Close()
	})
	d.open.Store(&once, nil)
	return once
}

// use makes a call, unless the disk is revoked.
func (d *revocableDisk) use(call func() error) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if d.revoked {
		return errClosed
	}
	return call()
}

// useFor is use for a call with a result.
func useFor[T any](d *revocableDisk, call func() (T, error)) (result T, err error) {
	err = d.use(func() error {
		result, err = call()
		return err
	})
	return result, err
}

// OpenFile implements disk.FS.
func (d *revocableDisk) OpenFile(name string, flag disk.Flag) (disk.File, error) {
	return useFor(d, func() (disk.File, error) {
		f, err := d.FS.OpenFile(name, flag)
		if err != nil {
			return nil, err
		}
		return revocableFile{f, d, d.track(f)}, nil
	})
}

// Lock implements disk.FS.
func (d *revocableDisk) Lock(name string) (io.Closer, error) {
	return useFor(d, func() (io.Closer, error) {
		lock, err := d.FS.Lock(name)
		if err != nil {
			return nil, err
		}
		return d.track(lock), nil
	})
}

type closerFunc func() error

func (f closerFunc) Close() error { return f() }

// Rename implements disk.FS.
func (d *revocableDisk) Rename(oldname, newname string) error {
	return d.use(func() error { return d.FS.Rename(oldname, newname) })
}

// Remove implements disk.FS.
func (d *revocableDisk) Remove(name string) error {
	return d.use(func() error { return d.FS.Remove(name) })
}

type revocableFile struct {
	disk.File
	d     *revocableDisk
	close closerFunc
}

// ReadAt implements disk.File.
func (f revocableFile) ReadAt(p []byte, off int64) (int, error) {
	return useFor(f.d, func() (int, error) { return f.File.ReadAt(p, off) })
}

// WriteAt implements disk.File.
func (f revocableFile) WriteAt(p []byte, off int64) (int, error) {
	return useFor(f.d, func() (int, error) { return f.File.WriteAt(p, off) })
}

// Stat implements disk.File.
func (f revocableFile) Stat() (disk.Info, error) { return useFor(f.d, f.File.Stat) }

// Sync implements disk.File.
func (f revocableFile) Sync() error { return f.d.use(f.File.Sync) }

// Close implements disk.File.
func (f revocableFile) Close() error { return f.close() }
