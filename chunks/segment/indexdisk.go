package segment

import (
	"errors"
	"path"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// indexDisk is the disk as the index sees it. It keeps the index working when other programs have
// filled the disk.
type indexDisk struct {
	disk.FS
	s *Store
}

// SyncDir implements disk.FS. Pebble may panic at an error of this call, so the error fails the
// store instead, which then takes no flush for durable.
func (d indexDisk) SyncDir(name string) error {
	if err := d.FS.SyncDir(name); err != nil {
		d.s.Fail(err)
	}
	return nil
}

// OpenFile implements disk.FS.
func (d indexDisk) OpenFile(name string, flag disk.Flag) (disk.File, error) {
	for {
		f, err := d.FS.OpenFile(name, flag)
		if err == nil {
			return indexFile{f, d.s, name}, nil
		}
		if !d.s.retryIndexWrite(name, err) {
			return nil, err
		}
	}
}

type indexFile struct {
	disk.File
	s    *Store
	name string
}

// WriteAt implements disk.File.
func (f indexFile) WriteAt(p []byte, off int64) (int, error) {
	for {
		n, err := f.File.WriteAt(p, off)
		if !f.s.retryIndexWrite(f.name, err) {
			return n, err
		}
	}
}

// retryIndexWrite reports whether to repeat a write to a file of the index. Pebble repeats a failed
// flush by itself, but a failure of its manifest is fatal, so that write waits for space.
func (s *Store) retryIndexWrite(name string, err error) bool {
	if !errors.Is(err, fs.KindNoSpace) {
		return false
	}
	if s.dropBallast() {
		return true
	}
	s.noteIndexFull(err)
	if !s.serving.Load() {
		return false
	}
	time.Sleep(indexRetry)
	if strings.Contains(strings.ToUpper(path.Base(name)), "MANIFEST") {
		return !s.stopped()
	}
	s.paused.Store(true)
	return false
}

// ballastFile holds space for the index. Without it, a disk that other programs have filled could
// not be opened, and deleting shards would free nothing.
const ballastFile = indexDir + "/ballast"

// dropBallast reports whether it has freed the ballast's space.
func (s *Store) dropBallast() bool {
	s.ballastMu.Lock()
	defer s.ballastMu.Unlock()
	s.hasBallast = false
	return s.fsys.Remove(ballastFile) == nil
}

// restoreBallast creates the ballast if it is missing and there is room.
func (s *Store) restoreBallast() {
	defer s.noteSpace()
	s.ballastMu.Lock()
	defer s.ballastMu.Unlock()
	b := s.space.Load()
	if s.hasBallast || b.ballast == 0 || b.room(maintenance) < b.ballast {
		return
	}
	f, err := s.fsys.OpenFile(ballastFile, disk.ReadWrite|disk.Create)
	if err == nil {
		err = errors.Join(f.Preallocate(0, b.ballast), f.Close())
	}
	s.hasBallast = err == nil // if not, the next flush tries again
}
