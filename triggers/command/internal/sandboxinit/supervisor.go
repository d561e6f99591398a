package sandboxinit

import (
	"slices"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/confine"
)

// A supervisor handles the system calls that the filter passes to the init process, as in
// seccomp_unotify(2). A call that waits for it can meet EINTR, so only those are passed that would
// fail anyway, and those that programs make at their start.
type supervisor struct {
	families          []uint32 // see Network.build
	isListening       bool
	listener          int
	memory            atomic.Int64 // see Job.Memory
	changes           userChanges  // see oneuser.go; only serve uses it
	keepsChangingUser atomic.Bool
	hasRefusedSocket  atomic.Bool // until the next call of attemptToConnect
}

// install installs the filter on the calling thread. Linux allows a thread one listener, so below
// another, as on WSL 2, the kernel answers those calls by itself.
func (s *supervisor) install(p *Plan) error {
	first := containerRules(p, true)
	if p.UserNS && p.Image == nil {
		first = chownRules(uint32(p.UID))
	}

	listener, err := confine.Listen(slices.Concat(first, memoryRules, filter(s.families, true)))
	if err != nil {
		return confine.Seccomp(slices.Concat(containerRules(p, false), filter(s.families, false)), 0)
	}
	s.isListening, s.listener, s.changes = true, listener, userChanges{}
	go s.serve()
	return nil
}

// A notification is struct seccomp_notif.
type notification struct {
	id              uint64
	pid, _, call, _ uint32
	_               uint64
	args            [6]uint64
}

// A response is struct seccomp_notif_resp.
type response struct {
	id, value    uint64
	error, flags int32
}

func failWith(e unix.Errno) response { return response{error: -int32(e)} }

func (s *supervisor) ioctl(request uintptr, arg unsafe.Pointer) (errno unix.Errno) {
	for errno = unix.EINTR; errno == unix.EINTR; {
		_, _, errno = unix.Syscall(unix.SYS_IOCTL, uintptr(s.listener), request, uintptr(arg))
	}
	return errno
}

func (s *supervisor) serve() {
	defer unix.Close(s.listener) // the calls then fail, instead of waiting for ever

	for errno := unix.Errno(0); errno == 0 || errno == unix.ENOENT; { // the latter: it was interrupted
		var n notification
		errno = s.ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n))
		if errno == 0 {
			r := s.handle(&n)
			r.id = n.id
			errno = s.ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&r))
		}
	}
}

func (s *supervisor) handle(n *notification) response {
	switch n.call {
	case unix.SYS_SOCKET:
		s.hasRefusedSocket.Store(true)
		return failWith(socketError(s.families, uint32(n.args[0])))
	case unix.SYS_SETUID, unix.SYS_SETREUID, unix.SYS_SETRESUID:
		s.changeUser(n)
		return response{}
	case unix.SYS_SYSINFO:
		if s.reportMemory(n) {
			return response{}
		}
		return response{flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	}

	result, _ := n.chown().(unix.Errno)
	return failWith(result)
}
