package sandboxinit

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/confine"
)

// The user namespace of an ordinary user has one user and one group. The kernel fails a chown to
// any other with EINVAL, and the view does not hear of it. So the init process takes over these
// calls, as in seccomp_unotify(2), and passes them on as an extended attribute. Only calls that
// would fail anyway can thus meet EINTR.

// OwnerXattr is that attribute. Its value is "UID GID", with NoID for one that stays.
const (
	OwnerXattr = "user.wakefs.chown"
	NoID       = math.MaxUint32
)

// A chownCall has the indexes of a system call's arguments, or -1. The group follows the user.
type chownCall struct {
	number              uint32
	fd, name, uid, flag int
	noFollow            bool
}

var chownCalls = append(archChownCalls,
	chownCall{number: unix.SYS_FCHOWN, fd: 0, name: -1, uid: 1, flag: -1},
	chownCall{number: unix.SYS_FCHOWNAT, fd: 0, name: 1, uid: 2, flag: 4})

// forwardChown takes over the calls of this thread, and of its programs, for other IDs than own.
func forwardChown(own uint32) error {
	allow := bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW}
	var rules []bpf.Instruction
	for _, c := range chownCalls {
		rules = append(rules, bpf.JumpIf{Cond: bpf.JumpEqual, Val: c.number, SkipFalse: 9})
		for _, id := range []int{c.uid, c.uid + 1} {
			rules = append(rules, confine.LoadArgument(uint32(id)),
				bpf.JumpIf{Cond: bpf.JumpEqual, Val: own, SkipTrue: 2},
				bpf.JumpIf{Cond: bpf.JumpEqual, Val: NoID, SkipTrue: 1},
				bpf.RetConstant{Val: unix.SECCOMP_RET_USER_NOTIF})
		}
		rules = append(rules, allow)
	}

	listener, err := confine.Listen(append(rules, allow))
	if err == nil {
		go serveChown(listener)
	}
	return err
}

// A notification is struct seccomp_notif.
type notification struct {
	id              uint64
	pid, _, call, _ uint32
	_               uint64
	args            [6]uint64
}

func serveChown(listener int) {
	defer unix.Close(listener) // the calls then fail, instead of waiting for ever
	ioctl := func(request uintptr, arg unsafe.Pointer) (errno unix.Errno) {
		for errno = unix.EINTR; errno == unix.EINTR; {
			_, _, errno = unix.Syscall(unix.SYS_IOCTL, uintptr(listener), request, uintptr(arg))
		}
		return errno
	}

	for errno := unix.Errno(0); errno == 0 || errno == unix.ENOENT; { // the latter: it was interrupted
		var n notification
		errno = ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n))
		if errno == 0 {
			result, _ := n.chown().(unix.Errno)
			response := struct {
				id, value    uint64
				error, flags int32
			}{id: n.id, error: -int32(result)}
			errno = ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response))
		}
	}
}

// chown carries out the call. Its error is a unix.Errno.
func (n *notification) chown() error {
	c := chownCalls[slices.IndexFunc(chownCalls, func(c chownCall) bool { return c.number == n.call })]
	name := make([]byte, unix.PathMax)
	if c.name >= 0 {
		// The read ends with the last mapped page.
		local := []unix.Iovec{{Base: &name[0], Len: unix.PathMax}}
		remote := []unix.RemoteIovec{{Base: uintptr(n.args[c.name]), Len: unix.PathMax}}
		if _, err := unix.ProcessVMReadv(int(n.pid), local, remote, 0); err != nil {
			return err
		}
	}
	name, _, _ = bytes.Cut(name, []byte{0})

	at := fmt.Sprintf("/proc/%d/cwd", n.pid)
	if c.fd >= 0 && int32(n.args[c.fd]) != unix.AT_FDCWD {
		at = fmt.Sprintf("/proc/%d/fd/%d", n.pid, int32(n.args[c.fd]))
	}
	switch {
	case len(name) > 0 && name[0] == '/':
		at = string(name)
	case len(name) > 0:
		at += "/" + string(name)
	case c.name >= 0 && (c.flag < 0 || n.args[c.flag]&unix.AT_EMPTY_PATH == 0):
		return unix.ENOENT
	}

	set := unix.Setxattr
	if len(name) > 0 && (c.noFollow || (c.flag >= 0 && n.args[c.flag]&unix.AT_SYMLINK_NOFOLLOW != 0)) {
		set = unix.Lsetxattr
	}
	return set(at, OwnerXattr, fmt.Append(nil, uint32(n.args[c.uid]), uint32(n.args[c.uid+1])), 0)
}
