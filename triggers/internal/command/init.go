package command

import (
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/terminal"
)

// How the node starts an init process.
const (
	initName = "wakefs-sandbox"
	envInit  = "WAKEFS_SANDBOX"

	fdNode = 3 // a socket for messages to the node, which closes it to end the sandbox
	fdPlan = 4 // a file with the plan
)

// plan is what the node tells an init process.
type plan struct {
	File      string
	Args, Env []string
	Dir       string
	UID       int  // of the program
	UserNS    bool // the process is in a user namespace, and has that UID already
	Binds     []bind
	TmpSize   int64  // bytes
	Tasks     uint64 // processes and threads
	Scratch   string // the machine's directory for /tmp; empty to keep that in memory
	ExecView  bool   // files of the view can be executed, as far as it allows
	Network   network

	User, Home string
	HomeFiles  []terminal.Entry // see furnish
	AwaitJobs  bool             // see leftovers.go
}

// message is what an init process tells the node. The first carries the descriptor of the FUSE
// connection, the second those of /proc and /dev/shm, and the last has Done set.
type message struct {
	// If this is set, the message carries the socket that listens for it.
	Destination string `json:",omitempty"`

	Done     bool               `json:",omitempty"`
	Landlock bool               `json:",omitempty"` // it was in force
	Status   syscall.WaitStatus `json:",omitempty"`
	Error    string             `json:",omitempty"` // why the program did not start
	Errno    syscall.Errno      `json:",omitempty"` // the cause of Error
	Sandbox  bool               `json:",omitempty"` // the sandbox failed, not the start of the program

	Discarded Discarded `json:",omitzero"`
	Killed    leftovers `json:",omitzero"`
}

// maxMessage limits an encoded message, in bytes.
const maxMessage = 16 << 10

// err returns the error that the message reports.
func (m message) err() error { return &causedError{m.Error, m.Errno} }

func (m message) send(fds ...int) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	var rights []byte
	if len(fds) > 0 {
		rights = unix.UnixRights(fds...)
	}
	return unix.Sendmsg(fdNode, b, rights, nil, unix.MSG_NOSIGNAL)
}

// init turns the process into the init process of a sandbox if a node started it as one, and in
// that case never returns. Such a process needs none of the packages that are initialized later.
func init() {
	if len(os.Args) == 0 || os.Args[0] != initName || os.Getenv(envInit) != "1" {
		return
	}
	// Landlock and seccomp apply to this thread, and the program inherits them from it.
	runtime.LockOSThread()
	// Exit with the node. The parent-death signal cannot cover the time around the change of user,
	// which clears it.
	go func() {
		for _, err := unix.Read(fdNode, make([]byte, 1)); err == unix.EINTR; {
			_, err = unix.Read(fdNode, make([]byte, 1))
		}
		os.Exit(0)
	}()
	result := message{Done: true, Sandbox: true}
	if err := runProgram(&result); err != nil {
		result.Error = fmt.Sprintf("%.2000s", err)
		errors.As(err, &result.Errno)
	}
	if result.send() != nil {
		os.Exit(1)
	}
	select {} // the mount must last until the kernel has written everything back
}

// runProgram builds the sandbox and runs the program in it.
func runProgram(result *message) error {
	if os.Getpid() != 1 {
		return errors.New("the init process has no PID namespace of its own")
	}
	// The program gets nothing but its three streams.
	if err := unix.CloseRange(fdNode, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC); err != nil {
		return fmt.Errorf("close descriptors: %w", err)
	}
	var p plan
	file := os.NewFile(fdPlan, "plan")
	if err := errors.Join(gob.NewDecoder(file).Decode(&p), file.Close()); err != nil {
		return fmt.Errorf("read the plan: %w", err)
	}
	if err := buildRoot(&p); err != nil {
		return err
	}
	if err := p.Network.build(); err != nil {
		return err
	}
	var err error
	if result.Landlock, err = dropPrivileges(&p); err != nil {
		return err
	}
	result.Sandbox = false
	if err := furnish(p.HomeFiles); err != nil {
		return fmt.Errorf("fill the home folder: %w", err)
	}
	if err := unix.Chdir(p.Dir); err != nil {
		return fmt.Errorf("enter the working directory %s: %w", p.Dir, err)
	}
	// With a process group of its own, the program can signal that without ending this process.
	pid, err := syscall.ForkExec(p.File, p.Args, &syscall.ProcAttr{
		Env: p.Env, Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setpgid: true},
	})
	if err != nil {
		return fmt.Errorf("start %s: %w", p.File, err)
	}
	_ = unix.Close(0) // so that the node notices when the program stops reading
	if result.Status, result.Killed, err = awaitProgram(pid, p.AwaitJobs); err != nil {
		return fmt.Errorf("wait for %s: %w", p.File, err)
	}
	result.Discarded = findDiscarded(&p)
	return nil
}
