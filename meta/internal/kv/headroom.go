package kv

import (
	"errors"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A compaction frees nothing while a checkpoint has links to its input. To replace that checkpoint
// takes a flush, so a compaction that took the last free space would stop the database for good.
// headroomFS therefore makes compactions leave room for the memtables.
type headroomFS struct {
	vfs.FS
	log      *logger
	dir      string // of the database
	headroom uint64 // bytes
}

const (
	// compactionCategory is Pebble's name for the tables that a compaction writes.
	compactionCategory vfs.DiskWriteCategory = "pebble-compaction"
	// roomStep is how many bytes a compaction writes between two checks of the free space.
	roomStep = 64 << 10
	// roomChecks is how often a compaction looks for room before it fails. Options.OnError is
	// called in between, to free some space or to pause.
	roomChecks = 3
)

// errNoRoom ends a compaction, whose output Pebble then deletes. OnError has been called already.
var errNoRoom = errors.Join(errors.New("no room for a compaction"), syscall.ENOSPC)

// Create implements vfs.FS.
func (h headroomFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := h.FS.Create(name, category)
	if err != nil || category != compactionCategory {
		return f, err
	}
	return &compactionFile{File: f, fs: h}, nil
}

// awaitRoom returns when size bytes can be written without touching the headroom.
func (h headroomFS) awaitRoom(size int) error {
	for range roomChecks {
		usage, err := h.GetDiskUsage(h.dir)
		if err != nil || usage.AvailBytes >= h.headroom+uint64(size) {
			return err
		}
		h.log.Errorf("compact: %v", syscall.ENOSPC)
	}
	return errNoRoom
}

type compactionFile struct {
	vfs.File
	fs      headroomFS
	granted int // bytes that may be written before the next check
}

func (f *compactionFile) Write(p []byte) (int, error) {
	if f.granted < len(p) {
		size := max(len(p), roomStep)
		if err := f.fs.awaitRoom(size); err != nil {
			return 0, err
		}
		f.granted = size
	}
	f.granted -= len(p)
	return f.File.Write(p)
}
