// Package disk abstracts the local file system. All storage components do their I/O through FS, so
// that a test can crash the disk at any write, fail exactly one call, fill the disk or flip a bit.
//
//   - Real is a directory of the local file system.
//   - Mem is in memory, and loses unsynced data at Crash.
//   - Faulty wraps either one and injects faults.
//
// Names are slash-separated paths relative to the root, such as "index/000012.sst"; "." is the root
// itself.
//
// Durability follows POSIX: written data is durable after File.Sync, and a create, rename or remove
// is durable after SyncDir of its directory. After a failed Sync, the state of everything written
// since the last successful one is unknown, and a later successful Sync proves nothing. The caller
// must stop writing to that file.
package disk

import (
	"errors"
	"io"
	iofs "io/fs"
	"path"
	"strings"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Flag is the mode in which OpenFile opens a file.
type Flag uint8

// Flags can be combined. ReadOnly is the absence of all others.
const (
	ReadOnly  Flag = 0
	ReadWrite Flag = 1 << iota
	Create         // create the file if it does not exist
	Exclusive      // with Create: fail with KindExists if it exists
	Truncate       // truncate the file to zero length
	Direct         // bypass the page cache, as O_DIRECT does, which needs aligned calls and buffers
)

// FS is a directory tree. All methods may be called concurrently. Errors are
// *fs.Error: KindNotFound, KindExists, KindNotDir, KindIsDir, KindNotEmpty,
// KindAccess, KindReadOnly, KindNoSpace, and KindOther for an I/O error.
type FS interface {
	// OpenFile opens a file. The directory must exist.
	OpenFile(name string, flag Flag) (File, error)

	// Rename moves a file or directory. It atomically replaces an existing file at newname.
	Rename(oldname, newname string) error

	// Link creates a hard link. It returns KindExists if newname exists.
	Link(oldname, newname string) error

	// Remove removes a file or an empty directory.
	Remove(name string) error

	// MkdirAll creates a directory and any missing parents.
	MkdirAll(name string) error

	// ReadDir lists a directory, ordered by name.
	ReadDir(name string) ([]Info, error)

	// Stat describes a file or directory.
	Stat(name string) (Info, error)

	// SyncDir makes a directory's entries durable.
	SyncDir(name string) error

	// Lock takes an exclusive lock on the named file, until the Closer is closed or the process
	// exits. If the lock is held, even by this process, it returns KindWouldBlock with the holder's
	// process ID in the message.
	Lock(name string) (io.Closer, error)

	// Space returns the disk's capacity and free space.
	Space() (Space, error)

	// Check verifies that the root is still the directory that was opened. It returns
	// KindUnavailable if the directory was removed, renamed or replaced.
	Check() error
}

// File is an open file. Its methods may be called concurrently, but Close only after all other
// calls have returned. No method retains a buffer.
type File interface {
	// ReadAt returns io.EOF, unwrapped, at the end of the file.
	io.ReaderAt
	io.WriterAt
	io.Closer

	// ReadV fills the buffers in order, starting at off. It returns io.ErrUnexpectedEOF, unwrapped,
	// if the file ends first.
	ReadV(bufs [][]byte, off int64) error

	// WriteV writes the buffers in order, starting at off. After an error, any part of them may
	// have been written.
	WriteV(bufs [][]byte, off int64) error

	// Sync makes the written data and the size durable, as fdatasync does.
	Sync() error

	// Truncate sets the file's size.
	Truncate(size int64) error

	// Preallocate reserves space, so that writes to [off, off+n) cannot fail for lack of it, and
	// extends a shorter file to off+n with zeros. On a file system without fallocate it only
	// extends the file.
	Preallocate(off, n int64) error

	// PunchHole frees the space of [off, off+n), which then reads as zeros. The file's size does
	// not change. It returns KindUnsupported if the file system cannot punch holes.
	PunchHole(off, n int64) error

	// Stat describes the open file. Links is 0 once its last name is removed.
	Stat() (Info, error)
}

// Info describes a file or directory.
type Info struct {
	Name     string // the last element of its path
	Size     int64  // bytes
	Dir      bool
	Links    uint64 // number of hard links
	Modified time.Time
	// Allocated is the space that a file takes, in bytes. Holes take none.
	Allocated int64
	// Special is set for a device, a pipe and the like, and by ReadDir for a symbolic link.
	Special bool
}

// Space is a disk's capacity and free space.
type Space struct {
	Total uint64 // bytes, without those that the file system reserves for root
	Free  uint64 // bytes that this process may still write
}

// Open opens a file for reading.
func Open(fsys FS, name string) (File, error) { return fsys.OpenFile(name, ReadOnly) }

// NewFile creates or truncates a file and opens it for writing.
func NewFile(fsys FS, name string) (File, error) {
	return fsys.OpenFile(name, ReadWrite|Create|Truncate)
}

// ReadFile reads a whole file. It returns KindTooBig if the file is longer than limit bytes.
func ReadFile(fsys FS, name string, limit int64) ([]byte, error) {
	f, err := Open(fsys, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size > limit {
		return nil, fs.Errorf("read", fs.KindTooBig, name, "the file has %d bytes, expected at most %d", info.Size, limit)
	}
	b := make([]byte, info.Size)
	n, err := f.ReadAt(b, 0)
	if err != nil && err != io.EOF {
		return nil, err
	}
	return b[:n], nil
}

// WriteFile replaces a file's content atomically and durably: after a crash it has
// the old content or the new.
func WriteFile(fsys FS, name string, data []byte) error {
	tmp := name + ".tmp"
	f, err := NewFile(fsys, tmp)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return err
	}
	if err := fsys.Rename(tmp, name); err != nil {
		return err
	}
	return fsys.SyncDir(path.Dir(name))
}

// WriteZeros writes zeros to [from, to) of a file.
func WriteZeros(f io.WriterAt, from, to int64) error {
	for from < to {
		n, err := f.WriteAt(zeros[:min(to-from, int64(len(zeros)))], from)
		if err != nil {
			return err
		}
		from += int64(n)
	}
	return nil
}

// zeros is deliberately small. The kernel caches a file in folios as large as the writes that
// filled them, and every later write and sync walks a whole folio.
var zeros [32 << 10]byte

// RemoveAll removes a file, or a directory and its contents. It succeeds if name does not exist.
func RemoveAll(fsys FS, name string) error {
	info, err := fsys.Stat(name)
	if err != nil {
		return ignoreMissing(err)
	}
	if info.Dir {
		list, err := fsys.ReadDir(name)
		if err != nil {
			return ignoreMissing(err)
		}
		for _, e := range list {
			if err := RemoveAll(fsys, path.Join(name, e.Name)); err != nil {
				return err
			}
		}
	}
	return ignoreMissing(fsys.Remove(name))
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.KindNotFound) {
		return nil
	}
	return err
}

// IsFull reports whether an error of an FS or of the operating system is a lack of space: a full
// file system, one without free inodes, or an exceeded quota.
func IsFull(err error) bool { return errors.Is(err, fs.KindNoSpace) || kindOf(err) == fs.KindNoSpace }

// clean returns the canonical form of name, or an error if it escapes the root.
func clean(op, name string) (string, error) {
	c := path.Clean(name)
	if c == ".." || strings.HasPrefix(c, "../") || strings.HasPrefix(c, "/") {
		return "", fs.Errorf(op, fs.KindInvalid, name, "the path escapes the root directory")
	}
	return c, nil
}

// wrap converts an operating system error to an *fs.Error. It returns nil for nil.
func wrap(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return fs.E(op, kindOf(err), name, err)
}

func kindOf(err error) fs.Kind {
	switch {
	case errors.Is(err, syscall.ENOTDIR):
		return fs.KindNotDir
	case errors.Is(err, syscall.EISDIR):
		return fs.KindIsDir
	case errors.Is(err, syscall.ENOTEMPTY):
		return fs.KindNotEmpty
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fs.KindNoSpace
	case errors.Is(err, syscall.EROFS):
		return fs.KindReadOnly
	case errors.Is(err, syscall.EOPNOTSUPP):
		return fs.KindUnsupported
	case errors.Is(err, syscall.EINVAL):
		return fs.KindInvalid
	case errors.Is(err, iofs.ErrNotExist):
		return fs.KindNotFound
	case errors.Is(err, iofs.ErrExist):
		return fs.KindExists
	case errors.Is(err, iofs.ErrPermission):
		return fs.KindAccess
	}
	return fs.KindOther
}
