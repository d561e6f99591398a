package kv

import (
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/wakefs/wakefs/fs/disk"
)

// Pebble retries a flush that finds the disk full, but a failed write of its manifest is fatal.
// manifestFS therefore retries that write, after Options.OnError has had the chance to free some
// space. It does not retry the manifest of a checkpoint: that may fail, and Pebble deletes no
// obsolete table until it has ended.
type manifestFS struct {
	vfs.FS
	log *logger
	dir string // of the database
}

// Create implements vfs.FS.
func (m manifestFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := m.FS.Create(name, category)
	if err != nil || !strings.HasPrefix(name, m.PathJoin(m.dir, "MANIFEST-")) {
		return f, err
	}
	return manifestFile{f, m}, nil
}

type manifestFile struct {
	vfs.File
	fs manifestFS
}

func (f manifestFile) Write(p []byte) (written int, err error) {
	for {
		n, err := f.File.Write(p[written:])
		written += n
		if !disk.IsFull(err) {
			return written, err
		}
		f.fs.log.Errorf("write the manifest: %v", err)
	}
}
