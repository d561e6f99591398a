package sandboxinit

import "golang.org/x/sys/unix"

// archCalls lists the older forms of allowedCalls that this architecture still has. Numbers of the
// x32 ABI have an extra high bit, so they match nothing.
var archCalls = []uint32{
	unix.SYS_OPEN, unix.SYS_CREAT, unix.SYS_STAT, unix.SYS_LSTAT, unix.SYS_ACCESS, unix.SYS_GETDENTS,
	unix.SYS_READLINK, unix.SYS_MKDIR, unix.SYS_RMDIR, unix.SYS_UNLINK, unix.SYS_RENAME, unix.SYS_LINK,
	unix.SYS_SYMLINK, unix.SYS_MKNOD, unix.SYS_CHMOD, unix.SYS_CHOWN, unix.SYS_LCHOWN, unix.SYS_UTIME,
	unix.SYS_UTIMES, unix.SYS_FUTIMESAT, unix.SYS_DUP2, unix.SYS_PIPE, unix.SYS_FORK, unix.SYS_VFORK,
	unix.SYS_ARCH_PRCTL, unix.SYS_GETPGRP, unix.SYS_PAUSE, unix.SYS_ALARM, unix.SYS_TIME, unix.SYS_POLL,
	unix.SYS_SELECT, unix.SYS_EPOLL_CREATE, unix.SYS_EPOLL_WAIT, unix.SYS_EVENTFD,
}

var archChownCalls = []chownCall{
	{number: unix.SYS_CHOWN, fd: -1, name: 0, uid: 1, flag: -1},
	{number: unix.SYS_LCHOWN, fd: -1, name: 0, uid: 1, flag: -1, noFollow: true},
}
