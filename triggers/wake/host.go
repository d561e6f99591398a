package wake

import (
	"context"
	"io"
	"io/fs"
	"time"
)

// An OpenFlag controls how Host.Open opens a file. At least one of OpenRead and OpenWrite is set.
type OpenFlag uint8

// The open flags. They mean the same as their counterparts in open(2).
const (
	OpenRead   OpenFlag = 1 << iota
	OpenWrite           // does not require OpenRead
	OpenCreate          // create a missing file, but not its parents
	OpenExcl            // with OpenCreate: fail with fs.ErrExist if the file exists
	OpenTrunc           // with OpenWrite: truncate the file, or replace it if it has other hard links
)

// Attr describes one inode, as a Host reports it.
type Attr struct {
	Name       string // the last element of the requested path, or the name of a ReadDir entry
	Mode       fs.FileMode
	Size       int64 // bytes
	UID, GID   uint32
	Nlink      uint32
	Ino        uint64
	Version    uint64 // increases with every change to the inode
	ModTime    time.Time
	AccessTime time.Time
	ChangeTime time.Time

	DataVersion    uint64 // the Version at the last change of the content
	OpenForWriting bool   // see FileInfo.OpenForWriting
}

// A Change lists the attributes for SetAttr to set. Nil fields are left unchanged.
type Change struct {
	Mode       *fs.FileMode // permission bits, ModeSetuid, ModeSetgid and ModeSticky
	UID, GID   *uint32
	Size       *int64 // bytes
	AccessTime *time.Time
	ModTime    *time.Time
}

// An XattrFlag makes SetXattr conditional on whether the attribute exists.
type XattrFlag uint8

// The values of XattrFlag.
const (
	XattrAny     XattrFlag = iota // create or replace
	XattrCreate                   // fail with fs.ErrExist if the attribute exists
	XattrReplace                  // fail with ErrNoXattr if it does not exist
)

// Host is the backend of a Context: the filesystem and the node as one invocation sees them.
// Scripts do not use it directly. The node implements it on a transaction, a worker process
// forwards its calls to the node, and package waketest implements it in memory.
//
// Paths are absolute and clean. Names and symlink targets are byte strings, not necessarily UTF-8.
// Symbolic links in the parent directories of a path are followed. A link in the last element is
// followed only by Open, and by Stat if follow is set. A link is followed only if it belongs to
// root, to the function's owner or to the owner of its target; otherwise the error is
// fs.ErrPermission.
//
// Errors match one of the errors of io/fs or of this package under errors.Is; any other error is
// treated as an I/O error. A Host does no accounting and knows nothing of budgets. Its methods are
// called by one goroutine at a time, and should return promptly once the invocation is canceled.
type Host interface {
	// Stat returns the attributes of path. If follow is set, it follows a symbolic link there.
	Stat(path string, follow bool) (Attr, error)
	// ReadDir returns up to limit entries of a directory whose names sort after the name after, in
	// byte order. Pass "" to start at the beginning. An empty result marks the end. Symbolic links
	// among the entries are not followed.
	ReadDir(path, after string, limit int) ([]Attr, error)
	// Open opens a regular file. It fails with ErrIsDir for a directory and with fs.ErrInvalid for
	// a special file. perm applies if the file is created. The Attr describes the file after it was
	// opened.
	Open(path string, flag OpenFlag, perm fs.FileMode) (HostFile, Attr, error)
	// Mkdir creates one directory.
	Mkdir(path string, perm fs.FileMode) error
	// Remove removes a file, a symbolic link or an empty directory.
	Remove(path string) error
	// Rename moves oldPath to newPath. Like rename(2), it replaces a file or an empty directory.
	Rename(oldPath, newPath string) error
	// Symlink creates a symbolic link at path. The target can be any non-empty string.
	Symlink(target, path string) error
	Readlink(path string) (string, error)
	// Link creates newPath as a hard link to the file at oldPath.
	Link(oldPath, newPath string) error
	// SetAttr changes the attributes of path, following a symbolic link there.
	SetAttr(path string, change Change) error
	// GetXattr returns an extended attribute, or ErrNoXattr if it is not set.
	GetXattr(path, name string) ([]byte, error)
	SetXattr(path, name string, value []byte, flag XattrFlag) error
	// ListXattr returns the sorted names of the extended attributes.
	ListXattr(path string) ([]string, error)
	// RemoveXattr removes an extended attribute, or returns ErrNoXattr if it is not set.
	RemoveXattr(path, name string) error

	// ReadWhole returns the contents of a file of at most 1 MiB, in one request. For a larger file
	// it returns nil, false.
	ReadWhole(path string) (data []byte, whole bool, err error)
	// WriteWhole replaces the contents of a file with at most 1 MiB of data, in one request.
	WriteWhole(path string, data []byte, perm fs.FileMode) error
	// Share makes the first size bytes of dst those of src without copying them, and returns how
	// many src had. Both are files of this Host. It returns ErrNotSupported if dst is not on the
	// disks, such as a file in the work folder.
	Share(dst, src HostFile, size int64) (int64, error)
	// MakeDir creates one directory as mkdir(1) does with a umask of 022. forResult applies the
	// rule of [Context.WriteFileFrom] instead.
	MakeDir(path string, forResult bool) error

	// CreateResult opens path for writing, as an empty file with the owner and permissions that
	// [Context.WriteFileFrom] describes. It creates the missing parent directories. It returns
	// fs.ErrInvalid if no source exists.
	CreateResult(path string, from []string) (HostFile, error)
	// RestrictResult is CreateResult for an existing file or directory, whose content stays.
	RestrictResult(path string, from []string) error
	// MoveGuarded is Rename, but creates the missing parents, and keeps out the users whom the
	// directories above oldPath have kept out. If the function cannot, it returns fs.ErrPermission.
	MoveGuarded(oldPath, newPath string) error
	// Made reports whether the call has written a name in dir that matches a pattern of path.Match.
	Made(dir, pattern string) (bool, error)
	// Unit returns the paths that go with this file alone, and sources that restrict a result as
	// all files of its unit would. The folders in skip are no part of a folder above them.
	Unit(file string, skip []string) (own, sources []string, err error)
	// Failure serves [Context.Failure].
	Failure() string

	// StreamHTTP is like HTTP, but returns the response body as a stream, which the caller must
	// close. If file is not nil, it is a file of this Host, and the request body is its size bytes
	// from r.BodyOffset on. It may be read until the stream is closed.
	StreamHTTP(ctx context.Context, r Request, file io.ReaderAt, size int64) (Response, io.ReadCloser, error)

	// Stored scripts may name these parts of a Host.
	Commands
	Dialer
	Metered
	Monitor
	Outbound
	Postponer
	ProblemSetter
	Rejecter
	Stepper
}

// HostFile is an open file of a Host. ReadAt and WriteAt do not retain the buffer. Close is called
// exactly once, at the latest when the invocation ends.
type HostFile interface {
	// ReadAt follows io.ReaderAt: a short read returns an error, which is io.EOF at the end of the
	// file.
	io.ReaderAt
	// WriteAt follows io.WriterAt. Writing past the end leaves a hole that reads as zeros.
	io.WriterAt
	io.Closer
}
