package mount

import (
	"syscall"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"github.com/wakefs/wakefs/fs"
)

// errnos maps each Kind to its errno. Any other Kind is EIO.
var errnos = map[fs.Kind]syscall.Errno{
	fs.KindNotFound:    syscall.ENOENT,
	fs.KindExists:      syscall.EEXIST,
	fs.KindNotDir:      syscall.ENOTDIR,
	fs.KindIsDir:       syscall.EISDIR,
	fs.KindNotEmpty:    syscall.ENOTEMPTY,
	fs.KindPermission:  syscall.EPERM,
	fs.KindAccess:      syscall.EACCES,
	fs.KindInvalid:     syscall.EINVAL,
	fs.KindNameTooLong: syscall.ENAMETOOLONG,
	fs.KindNoAttr:      syscall.ENODATA,
	fs.KindTooBig:      syscall.EFBIG,
	fs.KindRange:       syscall.ERANGE,
	fs.KindNoSpace:     syscall.ENOSPC,
	fs.KindQuota:       syscall.EDQUOT,
	fs.KindLinks:       syscall.EMLINK,
	fs.KindLoop:        syscall.ELOOP,
	fs.KindCrossDevice: syscall.EXDEV,
	fs.KindWouldBlock:  syscall.EAGAIN,
	fs.KindDeadlock:    syscall.EDEADLK,
	fs.KindInterrupted: syscall.EINTR,
	fs.KindUnsupported: syscall.EOPNOTSUPP,
	fs.KindReadOnly:    syscall.EROFS,
	fs.KindStale:       syscall.ESTALE,
	fs.KindConflict:    syscall.EAGAIN,
	fs.KindCanceled:    syscall.EINTR,
	fs.KindTimeout:     syscall.ETIMEDOUT,
	fs.KindLockLost:    syscall.EIO, // the client has logged the loss
	fs.KindBudget:      syscall.EDQUOT,
}

// status converts an error into a reply status. It logs errors that map to EIO, because the caller
// learns nothing else about them.
func (m *Mount) status(op string, ino uint64, err error) gofuse.Status {
	if err == nil {
		return gofuse.OK
	}
	if errno, ok := errnos[fs.KindOf(err)]; ok {
		return gofuse.Status(errno)
	}
	m.log.Error("request failed with EIO", "op", op, "ino", ino, "err", err)
	return gofuse.EIO
}

// staleStatus is like status, for a request that follows a path walk. If the inode is gone, its
// name may now refer to another inode or be free to create, so ESTALE makes the kernel repeat the
// walk.
func (m *Mount) staleStatus(op string, ino uint64, err error) gofuse.Status {
	if fs.KindOf(err) == fs.KindNotFound {
		return gofuse.Status(syscall.ESTALE)
	}
	return m.status(op, ino, err)
}
