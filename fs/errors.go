package fs

import (
	"context"
	"errors"
	"fmt"
)

// Kind says what went wrong, for programs. Kinds travel over the wire and are
// append-only. Package mount has the table from Kind to errno.
type Kind uint8

// The kinds of error. Each comment names the errno that a mount returns.
const (
	KindOther       Kind = iota // EIO
	KindNotFound                // ENOENT
	KindExists                  // EEXIST
	KindNotDir                  // ENOTDIR
	KindIsDir                   // EISDIR
	KindNotEmpty                // ENOTEMPTY
	KindPermission              // EPERM: the operation is not allowed at all
	KindAccess                  // EACCES: the mode bits or ACL refuse it
	KindInvalid                 // EINVAL
	KindNameTooLong             // ENAMETOOLONG
	KindNoAttr                  // ENODATA
	KindTooBig                  // EFBIG
	KindRange                   // ERANGE: the caller's buffer is too small
	KindNoSpace                 // ENOSPC
	KindQuota                   // EDQUOT
	KindLinks                   // EMLINK
	KindLoop                    // ELOOP
	KindCrossDevice             // EXDEV
	KindWouldBlock              // EAGAIN: a lock is held by another; see also Tx.NoWait
	KindDeadlock                // EDEADLK
	KindInterrupted             // EINTR
	KindUnsupported             // EOPNOTSUPP
	KindReadOnly                // EROFS
	KindStale                   // ESTALE: the session or handle is gone
	// EAGAIN: a precondition of the Tx does not hold; nothing was applied
	KindConflict
	KindCorrupt     // EIO: stored bytes fail their checksum, or are lost
	KindUnavailable // EIO: no quorum, or too few chunk servers; retry later
	KindNotLeader   // EIO: ask the leader named in Path
	KindCanceled    // EINTR: the caller gave up
	KindTimeout     // ETIMEDOUT
	KindBudget      // EDQUOT: a function exceeded its budget
	KindLast        // the kind of a nil error; releases have fixed its value
	KindLockLost    // EIO: the leader has given the session's locks on the file to another
)

var kindNames = [...]string{
	"error", "not found", "already exists", "not a directory", "is a directory", "directory not empty",
	"operation not permitted", "permission denied", "invalid argument", "name too long", "no such attribute",
	"file too large", "buffer too small", "no space left", "quota exceeded", "too many links",
	"too many symbolic links", "crosses a device", "would block", "deadlock", "interrupted", "not supported",
	"read-only", "stale", "conflict", "corrupt data", "unavailable", "not the leader", "canceled", "timed out",
	"budget exceeded", "no error", "lock lost",
}

func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return fmt.Sprintf("kind %d", k)
}

// Error makes a bare Kind usable as an error and as a target of errors.Is.
func (k Kind) Error() string { return k.String() }

// Error is the error of every boundary between the parts.
type Error struct {
	Op   string // the operation, such as "create" or "shard put"
	Kind Kind
	Path string // its object: a path, name or address; may be empty
	Err  error  // the cause, or a hint for people; may be nil
}

func (e *Error) Error() string {
	s := e.Op
	if e.Path != "" {
		s += " " + e.Path
	}
	if s != "" {
		s += ": "
	}
	if e.Err == nil {
		return s + e.Kind.String()
	}
	var inner *Error
	if e.Kind == KindOther || errors.As(e.Err, &inner) {
		return s + e.Err.Error()
	}
	return s + e.Kind.String() + ": " + e.Err.Error()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is makes errors.Is(err, KindNotFound) hold for an *Error of that kind.
func (e *Error) Is(target error) bool {
	k, ok := target.(Kind)
	return ok && k == e.Kind
}

// E makes an *Error. Err may be nil.
func E(op string, kind Kind, path string, err error) error {
	return &Error{Op: op, Kind: kind, Path: path, Err: err}
}

// Errorf makes an *Error whose cause is a message for people.
func Errorf(op string, kind Kind, path, format string, args ...any) error {
	return &Error{Op: op, Kind: kind, Path: path, Err: fmt.Errorf(format, args...)}
}

// KindOf returns the kind of any error: that of the outermost *Error or Kind in its chain, that of
// a context error, or KindOther. For nil it returns KindLast.
func KindOf(err error) Kind {
	if err == nil {
		return KindLast
	}
	var e *Error
	if errors.As(err, &e) {
		return e.Kind
	}
	var k Kind
	if errors.As(err, &k) {
		return k
	}
	switch {
	case errors.Is(err, context.Canceled):
		return KindCanceled
	case errors.Is(err, context.DeadlineExceeded):
		return KindTimeout
	}
	return KindOther
}

// Undecided reports whether a Tx whose proposal failed with err may still be applied. If so,
// nothing that it refers to may be deleted.
func Undecided(err error) bool {
	switch KindOf(err) {
	case KindOther, KindUnavailable, KindNotLeader, KindStale, KindTimeout, KindCanceled, KindInterrupted:
		return true
	}
	return false
}

// ConfigError reports an invalid setting of a node or a mount. Its message names the flag to
// change.
type ConfigError struct{ err error }

func (e *ConfigError) Error() string { return e.err.Error() }

// Unwrap returns the underlying error.
func (e *ConfigError) Unwrap() error { return e.err }

// BadConfig returns a ConfigError, with the arguments of fmt.Errorf.
func BadConfig(format string, args ...any) error { return &ConfigError{fmt.Errorf(format, args...)} }
