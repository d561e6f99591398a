package protocol

import (
	"errors"
	"io"
	"io/fs"
	"syscall"

	"github.com/wakefs/wakefs/triggers/wake"
)

// An Op is the operation that a call requests.
type Op uint8

// The operations, with their arguments and results. Only append to this list.
const (
	_ Op = iota

	OpStat           // path, follow → attributes
	OpReadDir        // path, after, limit → list of attributes
	OpOpen           // path, flags, mode → file, attributes
	OpReadAt         // file, offset, length → data
	OpWriteAt        // file, offset, data
	OpClose          // file
	OpReadWhole      // path → whole, data
	OpWriteWhole     // path, mode, data
	OpMkdir          // path, mode
	OpRemove         // path
	OpRename         // old path, new path
	OpSymlink        // target, path
	OpReadlink       // path → target
	OpLink           // old path, new path
	OpSetAttr        // path, change
	OpGetXattr       // path, name → value
	OpSetXattr       // path, name, value, flag
	OpListXattr      // path → names
	OpRemoveXattr    // path, name
	OpSendBody       // a part of the body of the next request
	OpHTTP           // request → error, head, size of the body
	OpReadBody       // → the next part of that body
	OpSecret         // name → error, value
	OpOpenStream     // request, file or 0, offset, size → error, head
	OpReadStream     // length → data, error
	OpCloseStream    // nothing
	OpSources        // path, some sources of the next result
	OpCreateResult   // path, last sources → file
	OpRestrictResult // path, last sources
	OpMakeDir        // path, is for a result
	OpCommand        // args, env, paths, from, dir, results, state, input, combined → error
	OpCommandNext    // → a CommandEvent; data, or at the end: exit, error, took another, made nothing
	OpCommandInput   // data, empty at the end
	OpCommandKill    // nothing
	OpShare          // file, source file, size → bytes
	OpDial           // address → error, connection
	OpConn           // a ConnOp, connection, its argument → done; if so, data and an error
	OpAttention      // → error, list of problems
	OpNoRedirects    // nothing; the next request follows no redirects
	OpAgain          // nothing
	OpUsage          // a UsageQuery, Unix time → error, a page of rows, whether there are more
	OpTerminal       // record, line, warm; the next command has this wake.Terminal
	OpFailure        // → the reason, or nothing
	OpUnit           // path, folders to skip → error, its own parts, sources
	OpMade           // directory, pattern → whether the call has made such a file
	OpMoveGuarded    // old path, new path
	OpReject         // event, reason → error
	OpSetProblem     // name, text → error
	OpVolume         // path, folder, direct; adds a wake.Volume to the last OpTerminal
	OpSavesOutput    // nothing; sets that field of the last OpTerminal
	OpPostpone       // event, delay in ns, reason → error
	OpResumed        // → whether the events have had an earlier step
	OpReadOnly       // nothing; sets that field of the last OpVolume
	OpFilter         // nothing; sets that field of the last OpTerminal

	OpLimit // one more than the last operation
)

// MaxPage limits the directory entries that one call lists, so that they fit in a frame.
const MaxPage = 1000

// MaxXattr limits the value of an extended attribute, in bytes, as Linux does.
const MaxXattr = 64 << 10

// ErrTooManyOpen is returned for more than maxOpen open files.
var ErrTooManyOpen error = syscall.EMFILE

// errCodes lists the errors that can cross the socket. An error's code is its index plus one; 0 is
// success. Never change the order. A specific error must precede any general one that it also
// matches.
var errCodes = []error{
	io.EOF,
	wake.ErrNotEmpty, // also matches fs.ErrExist
	fs.ErrNotExist, fs.ErrExist, fs.ErrPermission, fs.ErrInvalid, fs.ErrClosed,
	wake.ErrIsDir, wake.ErrNotDir, wake.ErrNoSpace, wake.ErrQuota, wake.ErrNameTooLong, wake.ErrFileTooLarge,
	wake.ErrNoXattr, wake.ErrReadOnly, wake.ErrLoop, wake.ErrNotSupported, ErrTooManyOpen,
	syscall.EINVAL, // a Host backed by local files returns this for fs.ErrInvalid
	wake.ErrIO,
}

// CodeOf returns the code of err. An error that is not in the table becomes an I/O error, and its
// text stays on the node.
func CodeOf(err error) byte {
	if err == nil {
		return 0
	}
	for i, known := range errCodes {
		if errors.Is(err, known) {
			return byte(i + 1)
		}
	}
	return byte(len(errCodes))
}

func ErrOf(code byte) error {
	switch {
	case code == 0:
		return nil
	case int(code) > len(errCodes):
		return wake.ErrIO
	case errCodes[code-1] == syscall.EINVAL:
		return fs.ErrInvalid
	}
	return errCodes[code-1]
}

// A ConnOp is what an OpConn does with a connection.
type ConnOp uint8

// The values of ConnOp. A read has a length, a write data, and a deadline a time.
const (
	ConnRead ConnOp = iota
	ConnWrite
	ConnAwaitRead
	ConnAwaitWrite
	ConnDeadline
	ConnStartTLS
	ConnCloseWrite
	ConnClose
)

// MaxTransfer limits one read or write, and so the node's buffers, in bytes.
const MaxTransfer = 256 << 10

// A CommandEvent says what a program needs from the worker.
type CommandEvent uint8

// The values of CommandEvent.
const (
	CommandIdle CommandEvent = iota
	CommandStdout
	CommandStderr
	CommandNeedsInput
	CommandEnded
)
