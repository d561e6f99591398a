// Package datadir manages the directory of a metadata node: its lock, its format version, its
// marker files, and the crash-safe replacement of a subdirectory.
//
//	FORMAT         the version of this layout, in decimal
//	LOCK           locked while a process uses the directory; holds its pid
//	NAME           the node's name among the members; DefaultName if it is missing
//	shared         see SharedMarker
//	had-members    see HadMembers
//	diverged       see DivergedMarker
//	state.damaged  see DamagedMarker
//	ballast        see Ballast
//	raft.db        raft's term and vote
//	wal/           the raft log
//	state/         the state store
//	snapshots/     raft snapshots; see package raftsnap
//
// A Dir is either a real directory or, in tests that simulate crashes, any disk.FS.
package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/disk/pebblefs"
)

// Versions of the directory's format, as stored in FORMAT. They differ in what the log and the
// store may hold, and not in the layout.
const (
	// NewestFormat is that of every directory in which this release has started a log.
	NewestFormat = 5
	// OldFormat is the last of the formats whose store must be raised.
	OldFormat = 4
	// membersFormat stands for membersMarker. Releases 0.2.0 to 0.10.0 wrote it without history.
	membersFormat = 3
)

// Names of the marker files. Only their presence matters.
const (
	// SharedMarker exists if other members vote, or did when the node was last opened. Without it
	// the node may repair its log by itself, because no other member relies on the lost entries.
	SharedMarker = "shared"
	// DivergedMarker exists until a raft snapshot from the leader has replaced the store.
	DivergedMarker = "diverged"
	// DamagedMarker exists if the store has corruption that could not be repaired in place.
	DamagedMarker = "state.damaged"
	// membersMarker exists if the node has ever had other members.
	membersMarker = "had-members"
)

// DefaultName is the name of every node that founded a cluster under release 0.1.0.
const DefaultName = "meta"

// Dir is an open and locked data directory.
type Dir struct {
	FS   disk.FS
	path string // for libraries that open files themselves; empty on a simulated disk
	lock io.Closer

	membersMu sync.Mutex // serializes the writes of membersMarker
}

// Exists reports whether a directory holds metadata, in whatever condition.
func Exists(path string) bool {
	root, err := disk.OpenDir(path)
	if err != nil {
		return false
	}
	defer root.Close() // nothing was written
	_, err = root.Stat("FORMAT")
	return err == nil
}

// Open creates or opens a directory and locks it. If other is not nil, its root is used instead of
// path. Errors: KindInvalid (written by a newer release), KindUnavailable (in use; the error names
// the process).
func Open(path string, other disk.FS) (*Dir, error) {
	d := &Dir{FS: other}
	if other == nil {
		root, err := disk.MakeDir(path)
		if err != nil {
			return nil, fs.E("open metadata", fs.KindOf(err), path, err)
		}
		d.FS = root
		if real, ok := root.(*disk.Real); ok {
			d.path = real.Dir()
		}
	}
	var err error
	if d.lock, err = d.FS.Lock("LOCK"); err != nil {
		kind := fs.KindOf(err)
		if kind == fs.KindWouldBlock {
			kind = fs.KindUnavailable
		}
		return nil, errors.Join(fs.E("open metadata", kind, path, err), CloseSub(d.FS))
	}
	if err := d.checkFormat(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *Dir) checkFormat() error {
	b, err := disk.ReadFile(d.FS, "FORMAT", 100)
	if fs.KindOf(err) == fs.KindNotFound {
		if err := writeFormat(d.FS, NewestFormat); err != nil {
			return fs.E("format metadata", fs.KindOf(err), d.path, err)
		}
		return nil
	}
	if err != nil {
		return fs.E("open metadata", fs.KindOf(err), d.path, err)
	}
	v, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil { // the file is corrupt; this is the most cautious guess
		return writeFormat(d.FS, membersFormat)
	}
	if v > NewestFormat {
		return fs.Errorf("open metadata", fs.KindInvalid, d.path,
			"has format %d, this version reads %d; use the version of wakefs that wrote it", v, NewestFormat)
	}
	return nil
}

// readFormat returns a directory's format, or 0 if it has none or that is corrupt.
func readFormat(d disk.FS) (int, error) {
	b, err := disk.ReadFile(d, "FORMAT", 100)
	if fs.KindOf(err) == fs.KindNotFound {
		return 0, nil
	}
	v, _ := strconv.Atoi(strings.TrimSpace(string(b)))
	return v, err
}

func writeFormat(d disk.FS, v int) error { return disk.WriteFile(d, "FORMAT", fmt.Appendln(nil, v)) }

// IsOld reports whether the directory's format is below NewestFormat.
func (d *Dir) IsOld() (bool, error) {
	v, err := readFormat(d.FS)
	return v < NewestFormat, err
}

// Raise gives the directory NewestFormat.
func (d *Dir) Raise() error {
	v, err := readFormat(d.FS)
	if err == nil && v == membersFormat {
		err = d.NoteMembers()
	}
	if err != nil {
		return err
	}
	return writeFormat(d.FS, NewestFormat)
}

// HadMembers reports whether the node has ever had other members. The directory must not be old.
func (d *Dir) HadMembers() (bool, error) {
	_, err := d.FS.Stat(membersMarker)
	if fs.KindOf(err) == fs.KindNotFound {
		return false, nil
	}
	return err == nil, err
}

// NoteMembers records that the node has other members.
func (d *Dir) NoteMembers() error {
	d.membersMu.Lock()
	defer d.membersMu.Unlock()
	if had, err := d.HadMembers(); had || err != nil {
		return err
	}
	return disk.WriteFile(d.FS, membersMarker, nil)
}

// NodeName returns the node's name. A new directory is given the name wanted.
func (d *Dir) NodeName(wanted string) (string, error) {
	b, err := disk.ReadFile(d.FS, "NAME", 300)
	if err == nil && len(b) > 0 {
		return strings.TrimSpace(string(b)), nil
	}
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return "", err
	}
	// Written by release 0.1.0, or restored.
	for _, old := range []string{"raft.db", "snapshots"} {
		if _, err := d.FS.Stat(old); err == nil {
			return DefaultName, nil
		}
	}
	return wanted, disk.WriteFile(d.FS, "NAME", []byte(wanted+"\n"))
}

// Deleted reports whether the directory, or a part that the next start needs, is no longer at its
// path. Files that are open go on working, so no call need fail before then. A log without
// entries has no files, as on a node that has just joined.
func (d *Dir) Deleted(logIsEmpty func() bool) bool {
	if !d.IsReal() {
		return false
	}
	for _, name := range []string{"FORMAT", "raft.db", "wal", "state"} {
		// During a Replace the part is NAME.new, and may become NAME between two looks.
		if !d.lacks(name) || !d.lacks(name+".new") || !d.lacks(name) {
			continue
		}
		if _, err := os.Stat(d.Path(name)); err != nil || name != "wal" || !logIsEmpty() {
			return true
		}
	}
	return false
}

// lacks reports whether a name is missing, or is an empty directory.
func (d *Dir) lacks(name string) bool {
	entries, err := os.ReadDir(d.Path(name))
	return len(entries) == 0 && (err == nil || errors.Is(err, os.ErrNotExist))
}

// IsReal reports whether the directory is on a real file system.
func (d *Dir) IsReal() bool { return d.path != "" }

// Path returns the path of a file in the directory, for libraries that open files themselves.
func (d *Dir) Path(name string) string { return filepath.Join(d.path, name) }

// OpenSub opens a subdirectory, and creates it if it is missing. Close it with CloseSub.
func (d *Dir) OpenSub(name string) (disk.FS, error) {
	if !d.IsReal() {
		return disk.Sub(d.FS, name), errors.Join(d.FS.MkdirAll(name), d.FS.SyncDir("."))
	}
	f, err := disk.MakeDir(d.Path(name))
	if err != nil {
		return nil, err
	}
	return f, nil
}

// CloseSub closes a subdirectory that OpenSub has returned.
func CloseSub(f disk.FS) error {
	if c, ok := f.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// VFS returns the file system for Pebble.
func (d *Dir) VFS() vfs.FS {
	if d.IsReal() {
		return realVFS{vfs.Default, d.FS}
	}
	return pebblefs.New(d.FS)
}

// realVFS is the operating system's file system, with the space that a quota leaves.
type realVFS struct {
	vfs.FS
	dir disk.FS
}

// GetDiskUsage implements vfs.FS.
func (r realVFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	s, err := r.dir.Space()
	return vfs.DiskUsage{AvailBytes: s.Free, TotalBytes: s.Total, UsedBytes: s.Total - s.Free}, err
}

// Close unlocks the directory.
func (d *Dir) Close() error { return errors.Join(d.lock.Close(), CloseSub(d.FS)) }
