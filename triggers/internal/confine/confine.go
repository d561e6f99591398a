// Package confine makes the system calls with which a process gives up rights: capabilities,
// Landlock and seccomp. It has no policy. Those of workers and of programs are in their packages.
package confine

import (
	"errors"
	"fmt"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// ErrNoAllThreads means that the binary uses cgo, so Go cannot make a system call on all threads.
var ErrNoAllThreads = errors.New("this binary uses cgo")

// AllThreads makes a system call on every thread of the process. Arguments may be pointers.
//
//go:uintptrescapes
func AllThreads(nr, a, b, c, d uintptr) (err error) {
	defer func() {
		if recover() != nil {
			err = ErrNoAllThreads
		}
	}()
	_, _, errno := syscall.AllThreadsSyscall6(nr, a, b, c, d, 0, 0)
	switch errno {
	case 0:
		return nil
	case syscall.ENOTSUP:
		return ErrNoAllThreads
	}
	return errno
}

// DropCapabilities clears the capabilities of all threads.
func DropCapabilities() error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var none [2]unix.CapUserData
	return AllThreads(unix.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&none[0])), 0, 0)
}

// LandlockVersion returns the version of the kernel's Landlock ABI, or an error if it has none.
func LandlockVersion() (int, error) {
	abi, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 {
		return 0, errno
	}
	return int(abi), nil
}

// NewRuleset returns the descriptor of a Landlock ruleset, which the caller closes. The kernel
// refuses rights that its ABI lacks, but accepts fields that it does not know if they are zero.
func NewRuleset(attr *unix.LandlockRulesetAttr) (int, error) {
	fd, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(attr)), unsafe.Sizeof(*attr), 0)
	if errno != 0 {
		return -1, errno
	}
	return int(fd), nil
}

// LoadNumber loads the number of the system call in a seccomp filter.
func LoadNumber() bpf.Instruction { return bpf.LoadAbsolute{Off: 0, Size: 4} }

// LoadArgument loads the low 32 bits of an argument, counted from 0, in a seccomp filter.
func LoadArgument(i uint32) bpf.Instruction { return bpf.LoadAbsolute{Off: 16 + 8*i, Size: 4} }

// Seccomp installs a filter on the calling thread, which must have no_new_privs. flags are those of
// seccomp(2). A call of another architecture kills the process. The rules start with the number of
// the call loaded, and must end in a verdict.
func Seccomp(rules []bpf.Instruction, flags uintptr) error {
	thread, err := install(rules, flags)
	if err == nil && thread != 0 { // TSYNC failed without an errno, and no thread has the filter
		return fmt.Errorf("thread %d cannot install the filter", thread)
	}
	return err
}

// Listen is like Seccomp for the calling thread, and returns the descriptor that gets the filter's
// notifications.
func Listen(rules []bpf.Instruction) (int, error) {
	listener, err := install(rules, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV)
	if err == unix.EINVAL { // before Linux 5.19
		return install(rules, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER)
	}
	return listener, err
}

// install returns the result of seccomp(2), whose meaning depends on the flags.
func install(rules []bpf.Instruction, flags uintptr) (int, error) {
	raw, err := bpf.Assemble(append([]bpf.Instruction{
		bpf.LoadAbsolute{Off: 4, Size: 4}, // seccomp_data.arch
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: auditArch, SkipTrue: 1},
		bpf.RetConstant{Val: unix.SECCOMP_RET_KILL_PROCESS},
		LoadNumber(),
	}, rules...))
	if err != nil {
		return 0, err
	}
	program := unix.SockFprog{Len: uint16(len(raw)), Filter: (*unix.SockFilter)(unsafe.Pointer(&raw[0]))}
	result, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	runtime.KeepAlive(raw)
	if errno != 0 {
		return 0, errno
	}
	return int(result), nil
}

// Allow adds access rights for a file, or for all below a directory, to a Landlock ruleset.
func Allow(ruleset int, path string, access uint64) error {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)

	rule := unix.LandlockPathBeneathAttr{Allowed_access: access, Parent_fd: int32(fd)}
	_, _, errno := unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE,
		uintptr(ruleset), unix.LANDLOCK_RULE_PATH_BENEATH, uintptr(unsafe.Pointer(&rule)), 0, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}
