package worker

import (
	"errors"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A compiled function is machine code of any user. It starts as an ordinary worker, which enters
// the sandbox, tells the node, and only then executes the function. That inherits every layer.

// The descriptors that such a worker has until it executes the function.
const (
	fdExecutable = 4
	fdStarting   = 5 // a pipe, whose end tells the node that the function has replaced the worker
)

// prepareExec must precede dropPrivileges. The parent-death signal belongs to a thread, and only
// the thread that executes the function survives.
func prepareExec() error {
	runtime.LockOSThread()
	unix.CloseOnExec(fdExecutable)
	unix.CloseOnExec(fdStarting)
	return unix.SetNonblock(1, false) // the node reads it all the time
}

// The address space of a Go program that has allocated nothing, in bytes, with room to spare.
const (
	emptyData  = 64 << 20 // writable
	emptyTotal = 2 << 30  // with what it has only reserved; this limit bounds the page tables
)

// execCompiled replaces the confined process with the function, which has a memory budget in bytes.
// It returns only if that fails.
func execCompiled(memory int64) error {
	argv, argvErr := syscall.SlicePtrFromStrings([]string{argv0})
	envv, envvErr := syscall.SlicePtrFromStrings(runtimeEnv)
	room := 2*uint64(memory) + runtimeMemory
	err := errors.Join(argvErr, envvErr, setLimit(unix.RLIMIT_DATA, emptyData+room), setLimit(unix.RLIMIT_AS, emptyTotal+room))
	if err != nil {
		return err
	}

	var noPath byte
	_, _, errno := unix.RawSyscall6(unix.SYS_EXECVEAT, fdExecutable, uintptr(unsafe.Pointer(&noPath)),
		uintptr(unsafe.Pointer(&argv[0])), uintptr(unsafe.Pointer(&envv[0])), unix.AT_EMPTY_PATH, 0)
	return os.NewSyscallError("execveat", errno)
}
