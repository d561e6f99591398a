package sandboxinit

import (
	"encoding/gob"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// init turns the process into the init process of a sandbox if a node started it as one, and in
// that case never returns. Such a process needs none of the packages that are initialized later.
func init() {
	if len(os.Args) == 0 || os.Args[0] != Name || os.Getenv(Variable) != "1" {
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
		result := Message{Done: true, Sandbox: !errors.As(err, new(volumeError))}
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
	plan     Plan
	traits   Message  // its Landlock, LowPIDs and Unwatched hold for every job
	pristine *residue // nil if it cannot be read
	warm     warmStart
	calls    supervisor
	output   output // of a container
	view     uint64 // its device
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
	if r.view, err = buildRoot(&r.plan, &r.traits); err != nil {
		return err
	}
	if r.calls.families, err = r.plan.Network.build(); err != nil {
		return err
	}
	if r.traits.Landlock, err = dropPrivileges(&r.plan, &r.calls); err != nil {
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
	request, fds, err := ReceiveFrom(fdNode)
	if err != nil || len(request) == 0 {
		return false
	}
	if len(fds) == 0 {
		return r.scrub() && Message{Clean: true, CPU: r.cpu()}.send() == nil
	}

	result := r.traits
	result.fail(r.run(fds[0], fds[1:], &result))
	result.Done, result.CPU, result.Connecting = true, r.cpu(), r.calls.attemptToConnect(&r.plan.Network)
	result.KeepsChangingUser = r.calls.keepsChangingUser.Load()
	return result.send() == nil
}

// run runs a job to its end.
func (r *runner) run(file int, streams []int, result *Message) error {
	var j Job
	child, err := r.start(file, &j, streams, result)
	CloseAll(streams) // so that the node notices when the program stops reading, and when it ends
	defer r.output.finish()
	if err != nil {
		return err
	}

	result.Status, err = child.wait()
	if err == nil && r.plan.Image != nil {
		result.Killed, err = endContainer(child, r.view)
	} else if err == nil {
		result.Killed, err = awaitLeftovers(child, r.view, j.AwaitJobs && result.Status == 0)
	}
	if err != nil {
		return fmt.Errorf("wait for %s: %w", j.File, err)
	}
	if r.plan.Image == nil { // the node looks into the upper layer of a container
		result.Discarded = findDiscarded(r.plan.Binds, j.HomeFiles)
	}
	return nil
}

func (r *runner) start(file int, j *Job, streams []int, result *Message) (child, error) {
	if err := decodeFile(file, j); err != nil {
		return nil, fmt.Errorf("read the job: %w", err)
	}
	r.calls.memory.Store(j.Memory)
	if err := furnish(j.HomeFiles); err != nil {
		return nil, fmt.Errorf("fill the home folder: %w", err)
	}
	if r.plan.Image != nil {
		if err := j.findInImage(); err != nil {
			return nil, err
		}
		if err := r.output.divert(streams); err != nil {
			return nil, fmt.Errorf("open the container's output: %w", err)
		}
	}

	earlier := r.warm.parent
	if err := r.warm.prepare(j, &r.plan); err != nil {
		return nil, err
	}
	result.Cold = r.warm.cold
	if r.warm.parent != nil && r.warm.parent != earlier {
		result.NewParent = r.warm.parent.pid
	}
	if r.warm.parent != nil {
		return r.warm.parent, r.warm.parent.fork(j, streams)
	}
	pid, err := j.start(streams, r.plan.credential())
	return coldChild(pid), err
}

func (j *Job) start(streams []int, user *syscall.Credential) (pid int, err error) {
	if err := unix.Chdir(j.Dir); err != nil {
		return 0, fmt.Errorf("enter the working directory %s: %w", j.Dir, err)
	}
	var files []uintptr
	for _, fd := range streams {
		files = append(files, uintptr(fd))
	}

	// With a process group of its own, the program can signal that without ending this process.
	attr := &syscall.ProcAttr{Env: j.Env, Files: files, Sys: &syscall.SysProcAttr{Setpgid: true, Credential: user}}
	pid, err = withoutSpareThreads(func() (int, error) { return syscall.ForkExec(j.File, j.Args, attr) })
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
