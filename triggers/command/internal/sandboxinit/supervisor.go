package sandboxinit

import (
	"slices"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/confine"
)

// A supervisor handles the system calls that the filter passes to the init process, as in
// seccomp_unotify(2). Only calls that would fail anyway are passed, so no others can meet EINTR.
type supervisor struct {
	families         []uint32 // see Network.build
	isListening      bool
	hasRefusedSocket atomic.Bool // until the next call of attemptToConnect
}

// install installs the filter on the calling thread. Linux allows a thread one listener, so below
// another, as on WSL 2, the kernel fails those calls by itself.
func (s *supervisor) install(p *Plan) error {
	first := containerRules(p)
	if p.UserNS && p.Image == nil {
		first = chownRules(uint32(p.UID))
	}

	listener, err := confine.Listen(slices.Concat(first, filter(s.families, true)))
	if err != nil {
		return confine.Seccomp(slices.Concat(containerRules(p), filter(s.families, false)), 0)
	}
	s.isListening = true
	go s.serve(listener)
	return nil
}

// A notification is struct seccomp_notif.
type notification struct {
	id              uint64
	pid, _, call, _ uint32
	_               uint64
	args            [6]uint64
}

func (s *supervisor) serve(listener int) {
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
			response := struct {
				id, value    uint64
				error, flags int32
			}{id: n.id, error: -int32(s.handle(&n))}
			errno = ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response))
		}
	}
}

func (s *supervisor) handle(n *notification) unix.Errno {
	if n.call != unix.SYS_SOCKET {
		result, _ := n.chown().(unix.Errno)
		return result
	}

	s.hasRefusedSocket.Store(true)
	return socketError(s.families, uint32(n.args[0]))
}
