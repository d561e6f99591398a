package mount

import (
	"bytes"
	"errors"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// A process that exits sets its exit status, drops its memory, and then closes its files (do_exit
// in kernel/exit.c). So /proc can say during a FLUSH why the caller is ending.

// An exit is how a thread is ending.
type exit struct {
	// status is 0 if this process lacks the right to trace the thread.
	status syscall.WaitStatus
	// signaled is PF_SIGNALED. A process that calls exit(0) sets it in all of its other threads, and
	// the last thread closes the files.
	signaled bool
}

// exitOf returns how a thread is ending. It reports false if the thread is not, or /proc hides it.
func exitOf(thread uint32) (e exit, exiting bool) {
	// Reading stat takes exec_update_lock, which older kernels hold while execve closes files. It
	// would wait for the FLUSH that waits for it.
	if !lacksMemory(thread) {
		return e, false
	}

	var buf [1024]byte
	return parseExit(readProc(thread, "stat", buf[:]))
}

func parseExit(stat []byte) (e exit, ok bool) {
	const (
		firstField = 3 // after the name; see proc_pid_stat(5)
		flagsField = 9
		exitField  = 52

		exiting  = 0x4   // PF_EXITING
		signaled = 0x400 // PF_SIGNALED
	)
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) <= exitField-firstField {
		return e, false
	}

	flags, err := strconv.ParseUint(string(fields[flagsField-firstField]), 10, 64)
	if err != nil || flags&exiting == 0 {
		return e, false
	}

	status, err := strconv.ParseUint(string(fields[exitField-firstField]), 10, 32)
	return exit{status: syscall.WaitStatus(status), signaled: flags&signaled != 0}, err == nil
}

// signal returns the signal that has ended the process, or 0. Java and shell scripts catch the
// usual ones, and exit with 128 plus the number.
func (e exit) signal() syscall.Signal {
	if e.status.Signaled() {
		return e.status.Signal()
	}

	switch caught := syscall.Signal(e.status.ExitStatus() - 128); caught {
	case unix.SIGHUP, unix.SIGINT, unix.SIGTERM:
		return caught
	}
	return 0
}

// lacksMemory reports whether a thread is exiting, or belongs to the kernel.
func lacksMemory(thread uint32) bool {
	var buf [2]byte
	return string(readProc(thread, "statm", buf[:])) == "0 "
}

// hasLeftMemory is like lacksMemory, for a process that is not waiting for the mount. It also
// reports true if the process is gone. Reading statm would take a reference to the memory. If the
// process died just then, the reader would unmap its files, and wait for its own reply to a WRITE.
func hasLeftMemory(process uint32) bool {
	_, err := os.Readlink(procPath(process, "exe"))
	return errors.Is(err, os.ErrNotExist)
}

// hidesStatus reports whether this process lacks the right to trace a thread.
func hidesStatus(thread uint32) bool {
	_, err := os.Readlink(procPath(thread, "cwd"))
	return errors.Is(err, os.ErrPermission)
}

func procPath(thread uint32, name string) string {
	return "/proc/" + strconv.FormatUint(uint64(thread), 10) + "/" + name
}

// readProc returns the start of a thread's file in /proc, or nil if the thread is gone or hidden.
func readProc(thread uint32, name string, buf []byte) []byte {
	fd, err := unix.Open(procPath(thread, name), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(fd)

	n, err := unix.Read(fd, buf)
	if err != nil {
		return nil
	}
	return buf[:n]
}
