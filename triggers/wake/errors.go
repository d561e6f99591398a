package wake

import (
	"errors"
	"io/fs"
	"path"
	"strings"
	"syscall"
	"time"
)

// Filesystem errors that package io/fs does not define. Test for them with errors.Is. They are
// errno values, so a Host backed by local files need not translate them.
var (
	ErrNotEmpty     error = syscall.ENOTEMPTY    // the directory is not empty
	ErrIsDir        error = syscall.EISDIR       // expected a file, found a directory
	ErrNotDir       error = syscall.ENOTDIR      // expected a directory, found a file
	ErrNoSpace      error = syscall.ENOSPC       // the filesystem is full
	ErrQuota        error = syscall.EDQUOT       // a directory's quota is exceeded
	ErrNameTooLong  error = syscall.ENAMETOOLONG // a name is longer than 255 bytes
	ErrFileTooLarge error = syscall.EFBIG        // the maximum file size is exceeded
	ErrNoXattr      error = syscall.ENODATA      // the extended attribute is not set
	ErrReadOnly     error = syscall.EROFS        // the filesystem is read-only
	ErrLoop         error = syscall.ELOOP        // too many levels of symbolic links
	ErrNotSupported error = syscall.EOPNOTSUPP   // the operation is not supported
	ErrIO           error = syscall.EIO          // any other failure
)

// Errors returned by helpers that decode files, such as Thumbnail and EachCSV.
var (
	// ErrImageTooLarge means that an image has too many pixels for Thumbnail to decode.
	ErrImageTooLarge = errors.New("image has too many pixels")
	// ErrFormat means that a file is malformed, or is not in a format that the helper reads.
	ErrFormat = errors.New("not in the expected format")
)

// Permanent marks an error that no retry can cure. If a handler returns it, or an error that wraps
// it, the event becomes a dead letter at once. A batch is split first, as after any failure.
// Permanent(nil) is nil. If the fault is the file's, use [Context.Reject] instead.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &PermanentError{err}
}

// A PermanentError is the result of [Permanent].
type PermanentError struct{ Err error }

func (e *PermanentError) Error() string { return e.Err.Error() }
func (e *PermanentError) Unwrap() error { return e.Err }

// RetryAfter returns an error by which a handler asks to be called again after a delay, without
// using up an attempt. Its changes are discarded, as after any error. reason says what it waits
// for, and may be nil.
//
// The delay is at least 100 ms and at most 24 hours. It ends early if the cluster's leader changes
// or restarts, if the function gets a new version or is enabled, and by `wakefs function retry` or
// `wakefs function run --now`.
//
// Use it if a server says in its own protocol that it is busy, or ends a session midway. The node
// does not see that, so any other error uses an attempt.
func RetryAfter(delay time.Duration, reason error) error { return &RetryError{delay, reason} }

// A RetryError is the result of [RetryAfter].
type RetryError struct {
	After time.Duration
	Err   error // may be nil
}

func (e *RetryError) Error() string {
	if e.Err == nil {
		return "the function asked to be called again later"
	}
	return e.Err.Error()
}

func (e *RetryError) Unwrap() error { return e.Err }

// errEnded is returned by a Context that is used after its handler has returned.
var errEnded = &contextError{"the handler that this Context belongs to has returned", fs.ErrClosed}

var errRelative = &contextError{"path is not absolute", fs.ErrInvalid}

// contextError wraps a standard error with a more specific message.
type contextError struct {
	text string
	is   error
}

func (e *contextError) Error() string { return e.text }
func (e *contextError) Unwrap() error { return e.is }

// pathErr wraps err in a *fs.PathError, replacing an existing one. It returns nil for nil. err
// must not be io.EOF.
func pathErr(op, name string, err error) error {
	if err == nil {
		return nil
	}
	if pe, ok := err.(*fs.PathError); ok {
		err = pe.Err
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

// clean validates and cleans a path from a script.
func clean(name string) (string, error) {
	switch {
	case !strings.HasPrefix(name, "/"):
		return "", errRelative
	case strings.IndexByte(name, 0) >= 0:
		return "", fs.ErrInvalid
	}
	return path.Clean(name), nil
}
