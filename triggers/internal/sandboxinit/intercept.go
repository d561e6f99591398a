package sandboxinit

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path"
	"runtime"
	"strings"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/confine"
)

// This file shows a writeWatch the system calls of programs, as in seccomp_unotify(2). Its filter
// adds to that of seccomp.go, whose refusals take precedence, so it cannot allow anything.
//
// Until the init process has taken a call up, a signal whose handler lacks SA_RESTART ends it with
// EINTR. That is one reason why only the sandboxes with Plan.Watched get the filter.

// An operand is a path among the arguments of a system call. The flags of an open follow it.
type operand struct {
	dir, name int // the indexes of the arguments; dir may be noDir
	change    change
}

// noDir stands for the working directory.
const noDir = -1

// changingCalls are the system calls that make, remove or write a file, apart from archChanging.
var changingCalls = map[uint32][]operand{
	unix.SYS_OPENAT:    {{0, 1, opensFile}},
	unix.SYS_TRUNCATE:  {{noDir, 0, setsContent}},
	unix.SYS_MKDIRAT:   {{0, 1, makesName}},
	unix.SYS_SYMLINKAT: {{1, 2, makesName}},
	unix.SYS_LINKAT:    {{2, 3, makesName}},
	unix.SYS_UNLINKAT:  {{0, 1, removesName}},
	unix.SYS_RENAMEAT:  {{0, 1, removesName}, {2, 3, setsName}},
	unix.SYS_RENAMEAT2: {{0, 1, removesName}, {2, 3, setsName}},
}

func operandsOf(call uint32) []operand {
	if operands, ok := changingCalls[call]; ok {
		return operands
	}
	return archChanging[call]
}

// interceptor returns the filter. An open for reading, by far the most frequent, does not wait.
func interceptor() (program []bpf.Instruction) {
	const writingFlags = unix.O_WRONLY | unix.O_CREAT | unix.O_TRUNC | unix.O_APPEND
	notify, allow := bpf.RetConstant{Val: unix.SECCOMP_RET_USER_NOTIF}, bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW}

	for _, calls := range []map[uint32][]operand{changingCalls, archChanging} {
		for call, operands := range calls {
			if operands[0].change != opensFile {
				program = append(program, bpf.JumpIf{Cond: bpf.JumpEqual, Val: call, SkipFalse: 1}, notify)
				continue
			}
			program = append(program,
				bpf.JumpIf{Cond: bpf.JumpEqual, Val: call, SkipFalse: 4},
				confine.LoadArgument(uint32(operands[0].name+1)),
				bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: writingFlags, SkipFalse: 1}, notify, allow)
		}
	}
	return append(program, allow)
}

// start intercepts the calls of this thread, and of the programs that it starts.
func (w *writeWatch) start() error {
	listener, err := confine.Listen(interceptor())
	if err != nil {
		return fmt.Errorf("listen to seccomp: %w", err)
	}
	// It only saves time, and needs Linux 6.6.
	_ = unix.IoctlSetInt(listener, unix.SECCOMP_IOCTL_NOTIF_SET_FLAGS, unix.SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP)

	go func() {
		runtime.LockOSThread() // a program may use up the limit of threads
		for w.serve(listener) {
		}
		os.Exit(1) // or the programs would wait for good
	}()
	return nil
}

// A notification is struct seccomp_notif, and a response struct seccomp_notif_resp.
type (
	notification struct {
		id      uint64
		pid, _  uint32
		call, _ uint32
		_       uint64
		args    [6]uint64
	}
	response struct {
		id, _    uint64
		_, flags uint32
	}
)

// serve looks at one call and lets it go on. It reports whether the listener still works.
func (w *writeWatch) serve(listener int) bool {
	var n notification
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&n)))
	if errno != 0 {
		return errno == unix.EINTR || errno == unix.ENOENT // the latter: the call was interrupted
	}

	for _, o := range operandsOf(n.call) {
		if p := n.target(o); p != "" {
			w.note(p)
		}
	}

	r := response{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
	for errno = unix.EINTR; errno == unix.EINTR; {
		_, _, errno = unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&r)))
	}
	return errno == 0 || errno == unix.ENOENT
}

// target returns the path that a call would change on a writable file system. It returns "" if
// there is none, or if the process hides its memory.
func (n *notification) target(o operand) string {
	c, changes := o.change, true
	if c == opensFile {
		c, changes = changeOfOpen(n.args[o.name+1])
	}
	name := n.text(o.name)
	if !changes || name == "" || n.pid == 1 {
		return ""
	}

	dir, err := n.openDir(o.dir)
	if err != nil {
		return ""
	}
	defer unix.Close(dir)

	p, err := resolve(dir, name, c == setsContent)
	switch {
	case err == nil && c != makesName:
		return p
	case !errors.Is(err, unix.ENOENT) || c == removesName:
		return ""
	}

	parent, last := path.Split(strings.TrimRight(name, "/"))
	p, err = resolve(dir, parent+".", true)
	if err != nil {
		return ""
	}
	return path.Join(p, last)
}

// text returns the string to which an argument points, or "".
func (n *notification) text(argument int) string {
	var buf [unix.PathMax]byte
	local := []unix.Iovec{{Base: &buf[0], Len: unix.PathMax}}
	remote := []unix.RemoteIovec{{Base: uintptr(n.args[argument]), Len: unix.PathMax}}
	size, err := unix.ProcessVMReadv(int(n.pid), local, remote, 0) // it ends with the last mapped page
	if err != nil {
		return ""
	}

	text, _, _ := bytes.Cut(buf[:size], []byte{0})
	return string(text)
}

// openDir opens the directory at which the call's relative paths start.
func (n *notification) openDir(argument int) (int, error) {
	link := "cwd"
	if argument != noDir && int32(n.args[argument]) != unix.AT_FDCWD {
		link = fmt.Sprint("fd/", int32(n.args[argument]))
	}
	return unix.Open(fmt.Sprintf("/proc/%d/%s", n.pid, link), unix.O_PATH|unix.O_CLOEXEC, 0)
}

// resolve returns the absolute path of a name, without symbolic links. It follows none of those in
// /proc, which would lead to the descriptors of this process.
func resolve(dir int, name string, followsLast bool) (string, error) {
	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_MAGICLINKS}
	if !followsLast {
		how.Flags |= unix.O_NOFOLLOW
	}
	fd, err := unix.Openat2(dir, name, how)
	if err != nil {
		return "", err
	}

	defer unix.Close(fd)
	return os.Readlink(fmt.Sprint("/proc/self/fd/", fd))
}
