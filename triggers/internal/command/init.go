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
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/terminal"
)

// How the node starts an init process.
const (
	initName = "wakefs-sandbox"
	envInit  = "WAKEFS_SANDBOX"

	fdNode = 3 // a socket to the node, which closes it to end the sandbox
	fdPlan = 4 // a file with the plan
)

// plan is what an init process builds.
type plan struct {
	UID        int  // of the program
	UserNS     bool // the process is in a user namespace, and has that UID already
	User, Home string
	Binds      []bind
	TmpSize    int64  // bytes
	Tasks      uint64 // processes and threads
	Scratch    string // the machine's directory for /tmp; empty to keep that in memory
	ExecView   bool   // files of the view can be executed, as far as it allows
	Network    network
}

// A job is one program for an init process. The node sends it as four descriptors: a file with the
// job, and the program's three streams. A request without descriptors is for a scrub.
type job struct {
	File, Dir string
	Args, Env []string
	HomeFiles []terminal.Entry // see furnish
	AwaitJobs bool             // see leftovers.go
	Script    int              // the index in Args of a script that starts warm, or 0; see warm.go
}

// message is what an init process tells the node. The first carries the descriptor of the FUSE
// connection, and the second those of /proc and /dev/shm. One with Done follows each job.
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
	Cold      string    `json:",omitempty"` // why a script did not start warm

	Clean bool          `json:",omitempty"` // the response to a scrub: nothing of the last job is left
	CPU   time.Duration `json:",omitempty"` // of the sandbox so far, with Done and Clean
}

// maxMessage limits an encoded message, in bytes.
const maxMessage = 16 << 10

// err returns the error that the message reports.
func (m message) err() error { return &causedError{m.Error, m.Errno} }

func (m *message) fail(err error) {
	if err != nil {
		m.Error = fmt.Sprintf("%.2000s", err)
		errors.As(err, &m.Errno)
	}
}

func (m message) send(fds ...int) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return sendTo(fdNode, b, fds...)
}

func sendTo(socket int, data []byte, fds ...int) (err error) {
	var rights []byte
	if len(fds) > 0 {
		rights = unix.UnixRights(fds...)
	}
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Sendmsg(socket, data, rights, nil, unix.MSG_NOSIGNAL)
	}
	return err
}

// receiveFrom returns the next message of a socket, which is empty at the end, and its descriptors.
func receiveFrom(socket int) (data []byte, fds []int, err error) {
	buf, control := make([]byte, maxMessage), make([]byte, unix.CmsgSpace(4*4))
	n, controlLen, flags := 0, 0, 0
	for err = unix.EINTR; err == unix.EINTR; {
		n, controlLen, flags, _, err = unix.Recvmsg(socket, buf, control, unix.MSG_CMSG_CLOEXEC)
	}
	if err != nil {
		return nil, nil, err
	}

	if list, err := unix.ParseSocketControlMessage(control[:controlLen]); err == nil && len(list) == 1 {
		fds, _ = unix.ParseUnixRights(&list[0]) // neither side sends anything else
	}
	if flags&unix.MSG_CTRUNC != 0 {
		closeAll(fds)
		return nil, nil, unix.EMFILE
	}
	return buf[:n], fds, nil
}

func closeAll(fds []int) {
	for _, fd := range fds {
		unix.Close(fd)
	}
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
		hangup := []unix.PollFd{{Fd: fdNode}}
		for _, err := unix.Poll(hangup, -1); err == unix.EINTR; {
			_, err = unix.Poll(hangup, -1)
		}
		os.Exit(0)
	}()

	var r runner
	if err := r.build(); err != nil {
		result := message{Done: true, Sandbox: true}
		result.fail(err)
		_ = result.send() // the node notices the exit too
		os.Exit(1)
	}
	for r.serve() {
	}
	os.Exit(0)
}

// runner is the state of an init process.
type runner struct {
	plan     plan
	landlock bool
	pristine *residue // nil if it cannot be read
	warm     warmStart
}

func (r *runner) build() (err error) {
	if os.Getpid() != 1 {
		return errors.New("the init process has no PID namespace of its own")
	}
	// The program gets nothing but its three streams.
	if err := unix.CloseRange(fdNode, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC); err != nil {
		return fmt.Errorf("close descriptors: %w", err)
	}
	if err := decodeFile(fdPlan, &r.plan); err != nil {
		return fmt.Errorf("read the plan: %w", err)
	}
	if err := buildRoot(&r.plan); err != nil {
		return err
	}
	if err := r.plan.Network.build(); err != nil {
		return err
	}
	if r.landlock, err = dropPrivileges(&r.plan); err != nil {
		return err
	}
	r.pristine = readResidue()
	return nil
}

// decodeFile reads what encodeFile has written, and closes the file.
func decodeFile(fd int, value any) error {
	file := os.NewFile(uintptr(fd), "plan")
	return errors.Join(gob.NewDecoder(file).Decode(value), file.Close())
}

// serve serves one request of the node, and reports whether another may follow. After a job, the
// mount must last until the kernel has written everything back.
func (r *runner) serve() bool {
	request, fds, err := receiveFrom(fdNode)
	if err != nil || len(request) == 0 {
		return false
	}
	if len(fds) == 0 {
		return r.scrub() && message{Clean: true, CPU: r.cpu()}.send() == nil
	}

	result := message{Done: true, Landlock: r.landlock}
	result.fail(r.run(fds[0], fds[1:], &result))
	result.CPU = r.cpu()
	return result.send() == nil
}

// run runs a job to its end.
func (r *runner) run(file int, streams []int, result *message) error {
	var j job
	child, err := r.start(file, &j, streams, result)
	closeAll(streams) // so that the node notices when the program stops reading, and when it ends
	if err != nil {
		return err
	}

	if result.Status, err = child.wait(); err == nil {
		result.Killed, err = awaitLeftovers(child, j.AwaitJobs && result.Status == 0)
	}
	if err != nil {
		return fmt.Errorf("wait for %s: %w", j.File, err)
	}
	result.Discarded = findDiscarded(r.plan.Binds, j.HomeFiles)
	return nil
}

func (r *runner) start(file int, j *job, streams []int, result *message) (child, error) {
	if err := decodeFile(file, j); err != nil {
		return nil, fmt.Errorf("read the job: %w", err)
	}
	if err := furnish(j.HomeFiles); err != nil {
		return nil, fmt.Errorf("fill the home folder: %w", err)
	}

	if err := r.warm.prepare(j); err != nil {
		return nil, err
	}
	result.Cold = r.warm.cold
	if r.warm.parent != nil {
		return r.warm.parent, r.warm.parent.fork(j, streams)
	}
	pid, err := j.start(streams)
	return coldChild(pid), err
}

func (j *job) start(streams []int) (pid int, err error) {
	if err := unix.Chdir(j.Dir); err != nil {
		return 0, fmt.Errorf("enter the working directory %s: %w", j.Dir, err)
	}
	var files []uintptr
	for _, fd := range streams {
		files = append(files, uintptr(fd))
	}

	// With a process group of its own, the program can signal that without ending this process.
	pid, err = syscall.ForkExec(j.File, j.Args, &syscall.ProcAttr{
		Env: j.Env, Files: files, Sys: &syscall.SysProcAttr{Setpgid: true},
	})
	if err != nil {
		return 0, fmt.Errorf("start %s: %w", j.File, err)
	}
	return pid, unix.Chdir("/") // this process must hold nothing of the view
}

// cpu returns the CPU time of the init process, and of all that have ended.
func (r *runner) cpu() (sum time.Duration) {
	for _, who := range []int{unix.RUSAGE_SELF, unix.RUSAGE_CHILDREN} {
		var used unix.Rusage
		_ = unix.Getrusage(who, &used) // the arguments are valid
		sum += time.Duration(used.Utime.Nano() + used.Stime.Nano())
	}
	if p := r.warm.parent; p != nil && !p.ended {
		sum += p.cpu
	}
	return sum
}
