package holder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A Family is the descendants of this process. It reaps all children, so the process must start
// none in another way. It is not safe for concurrent use.
//
// A command has a process group of its own, so that its `kill 0` does not reach this process;
// lifeline.go and terminal.go make up for the shared group. Its processes cannot get lost, because
// this process is a subreaper: the kernel makes it the parent of orphans.
type Family struct {
	// Grace is the time between SIGTERM and SIGKILL.
	Grace time.Duration

	exited  chan os.Signal
	child   int // the one that Start has started, or 0 once it is reaped
	status  syscall.WaitStatus
	daemons []int // sessions that Await has left running

	lifeline lifeline
	group    int // of the command, from StartCommand to Release; otherwise 0
	terminal terminalLoan
}

// pollEvery is how often processes are looked at whose end or detachment sends no signal.
const pollEvery = 50 * time.Millisecond

// Adopt returns the Family of this process.
func Adopt() (*Family, error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("cannot keep track of the processes of a command: %w", err)
	}
	line, err := newLifeline()
	if err != nil {
		return nil, fmt.Errorf("cannot keep track of the processes of a command: %w", err)
	}

	f := &Family{Grace: 10 * time.Second, exited: make(chan os.Signal, 1), lifeline: line}
	signal.Notify(f.exited, syscall.SIGCHLD)
	return f, nil
}

// StartWorker starts a child that runs commands with a Family of its own. The child stays in this
// process group, and gets SIGTERM when the calling thread ends.
func (f *Family) StartWorker(file string, args, env []string) error {
	end, err := inheritable(f.lifeline.writer)
	if err != nil {
		return err
	}
	defer unix.Close(end)

	env = append(slices.Clone(env), fmt.Sprint(lifelineVariable, "=", end))
	f.child, err = start(file, args, env, &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM})
	return err
}

// StartCommand starts a child in a new process group. Until Release, that group can use the
// terminal, and is killed if this process and its supervisor are.
func (f *Family) StartCommand(file string, args, env []string) (err error) {
	if err := f.lifeline.openReader(); err != nil {
		return err
	}

	f.child, err = start(file, args, env, &syscall.SysProcAttr{Setpgid: true})
	if err == nil {
		f.group = f.child
		err = f.lifeline.arm(f.group)
	}
	if err != nil {
		return errors.Join(err, f.End(), f.Release())
	}
	return nil
}

// Release lets the remaining processes of the command outlive this process.
func (f *Family) Release() error {
	f.reclaimTerminal()
	f.group = 0
	return f.lifeline.closeReader()
}

// start starts a child with this process's output and no input.
func start(file string, args, env []string, attr *syscall.SysProcAttr) (pid int, err error) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		return 0, err
	}
	defer null.Close()

	return syscall.ForkExec(file, args, &syscall.ProcAttr{Env: env, Files: []uintptr{null.Fd(), 1, 2}, Sys: attr})
}

// Wait returns how the child has ended, or the error of ctx. If the terminal has interrupted the
// command, Wait returns only with that error.
func (f *Family) Wait(ctx context.Context) (syscall.WaitStatus, error) {
	for f.reap(); f.child != 0 || f.terminal.hasInterrupted; f.reap() {
		select {
		case <-f.exited:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	return f.status, nil
}

// Terminate sends SIGTERM to that child alone.
func (f *Family) Terminate() {
	if f.child != 0 {
		_ = syscall.Kill(f.child, syscall.SIGTERM) // it is ours, and not yet reaped
	}
}

// Await returns when only daemons are left: processes in a session of their own, such as an agent
// of ssh or gpg. From then on, they no longer belong to the family.
func (f *Family) Await(ctx context.Context) error {
	own, err := unix.Getsid(0)
	if err != nil {
		return err
	}

	for {
		left, err := f.members()
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(left, func(p process) bool { return p.session == own }) {
			for _, p := range left {
				f.daemons = append(f.daemons, p.session)
			}
			return nil
		}

		select {
		case <-f.exited:
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// End terminates all processes of the family, and returns only when they have ended. It waits for
// those that it may not signal, such as the command of sudo.
func (f *Family) End() error {
	deadline := time.Now().Add(f.Grace)
	for isFirst := true; ; isFirst = false {
		left, err := f.members()
		if err != nil || len(left) == 0 {
			return err
		}

		for _, p := range left { // an error means that it has ended, or must be waited for
			if time.Now().After(deadline) {
				_ = syscall.Kill(p.id, syscall.SIGKILL)
			} else if isFirst { // later ones may be cleaning up
				_ = syscall.Kill(p.id, syscall.SIGTERM)
				_ = syscall.Kill(p.id, syscall.SIGCONT)
			}
		}
		time.Sleep(pollEvery)
	}
}

// reap collects the children that have ended, and reports whether there are others.
func (f *Family) reap() (more bool) {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG|syscall.WALL|syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil || pid == 0:
			return err == nil
		case status.Stopped():
			f.onStop(pid, status.StopSignal())
		case pid == f.terminal.witness:
			f.onWitnessEnd(status)
		case pid == f.child:
			f.child = 0
			f.status = status
			f.reclaimTerminal()
		}
	}
}

// members lists the descendants except the daemons, parents first. The list may miss a process
// that has just begun, but it is empty only if there is none: each has an ancestor among our
// children, and a child stays listed until the next call reaps it.
func (f *Family) members() (found []process, err error) {
	if !f.reap() {
		f.daemons = nil
		return nil, nil
	}
	ids, err := processIDs()
	if err != nil {
		return nil, err
	}

	children := map[int][]process{}
	var daemons []int
	for _, id := range ids {
		p, exists := readProcess(id)
		if exists && slices.Contains(f.daemons, p.session) {
			daemons = append(daemons, p.session)
		} else if exists && id != f.terminal.witness {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	f.daemons = daemons // the number of a session that has ended is used again

	found = children[os.Getpid()]
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].id]...)
		delete(children, found[i].id)
	}
	return found, nil
}

type process struct{ id, parent, session int }

func processIDs() (ids []int, err error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, fmt.Errorf("cannot list the processes of a command: %w", err)
	}
	for _, e := range entries {
		if id, err := strconv.Atoi(e.Name()); err == nil {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// readProcess parses /proc/PID/stat, in which the program's name may have any character.
func readProcess(id int) (p process, exists bool) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", id))
	if err != nil {
		return p, false
	}

	var state string
	var group int
	p.id = id
	_, err = fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &p.parent, &group, &p.session)
	return p, err == nil
}
