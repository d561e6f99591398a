package sandboxinit

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/confine"
)

// The user namespace of an ordinary user has one user and one group. The kernel fails a chown to
// any other with EINVAL, and the view does not hear of it. So the init process takes over these
// calls, and passes them on as an extended attribute.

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

// chownRules pass on the calls for other IDs than own. They precede the filter.
func chownRules(own uint32) (rules []bpf.Instruction) {
	for _, c := range chownCalls {
		rules = append(rules, bpf.JumpIf{Cond: bpf.JumpEqual, Val: c.number, SkipFalse: 9})
		for _, id := range []int{c.uid, c.uid + 1} {
			rules = append(rules, confine.LoadArgument(uint32(id)),
				bpf.JumpIf{Cond: bpf.JumpEqual, Val: own, SkipTrue: 2},
				bpf.JumpIf{Cond: bpf.JumpEqual, Val: NoID, SkipTrue: 1},
				bpf.RetConstant{Val: unix.SECCOMP_RET_USER_NOTIF})
		}
		rules = append(rules, bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW})
	}
	return rules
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
