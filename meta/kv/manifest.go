package kv

import (
	"errors"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble retries a flush that finds the disk full, but a failed write of its manifest is fatal.
// manifestFS therefore retries that write, after Options.OnError has had the chance to free some
// space.
type manifestFS struct {
	vfs.FS
	log *logger
}

// Create implements vfs.FS.
func (m manifestFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := m.FS.Create(name, category)
	if err != nil || !strings.HasPrefix(m.PathBase(name), "MANIFEST-") {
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
		if written += n; !errors.Is(err, syscall.ENOSPC) {
			return written, err
		}
		f.fs.log.Errorf("write the manifest: %v", err)
	}
}
