package holder

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The watch keeps the terminal, so ^C reaches the watch, which ends the command. If the command
// uses the terminal, as for a password, the kernel stops its group. The watch then lends it the
// terminal until the command exits.
//
// During that loan, ^C reaches only the command's group, and the command may handle the signal. So
// the group gets a witness: a process that does nothing, and dies of the signal. The watch then
// sends that signal to its own group.

// A terminalLoan is the state of that loan.
type terminalLoan struct {
	witness        int  // its process ID, or 0
	hasInterrupted bool // a signal of the terminal has been passed on, and ends this process
}

// onStop continues a command that the terminal has stopped.
func (f *Family) onStop(pid int, signal syscall.Signal) {
	group, err := unix.Getpgid(pid)
	if err != nil || group != f.group || signal == syscall.SIGSTOP {
		return
	}

	if signal == syscall.SIGTSTP || !f.lendTerminal() {
		// After ^Z, or in the background, the whole job stops until a shell continues it.
		f.reclaimTerminal()
		_ = syscall.Kill(0, signal) // this process may signal itself
		time.Sleep(pollEvery)       // the signal stops it meanwhile
	}
	_ = syscall.Kill(-f.group, syscall.SIGCONT) // it may have ended
}

// lendTerminal reports whether the command's group has the terminal now.
func (f *Family) lendTerminal() bool {
	if f.terminal.witness == 0 {
		f.startWitness()
	}
	return passTerminal(unix.Getpgrp(), f.group)
}

// startWitness uses no shell, which would catch SIGINT. If it fails, ^C reaches only the command.
func (f *Family) startWitness() {
	if sleep, err := exec.LookPath("sleep"); err == nil {
		attr := &syscall.SysProcAttr{Setpgid: true, Pgid: f.group}
		f.terminal.witness, _ = start(sleep, []string{"sleep", "2147483647"}, os.Environ(), attr)
	}
}

// reclaimTerminal ends a loan.
func (f *Family) reclaimTerminal() {
	if f.group != 0 {
		passTerminal(f.group, unix.Getpgrp())
	}
	if f.terminal.witness == 0 {
		return
	}

	// An earlier signal stays the cause of its end. Neither call can fail for a child.
	var status syscall.WaitStatus
	_ = syscall.Kill(f.terminal.witness, syscall.SIGKILL)
	for err := error(syscall.EINTR); errors.Is(err, syscall.EINTR); {
		_, err = syscall.Wait4(f.terminal.witness, &status, 0, nil)
	}
	f.onWitnessEnd(status)
}

// onWitnessEnd passes on the signal of the terminal that has ended the witness.
func (f *Family) onWitnessEnd(status syscall.WaitStatus) {
	f.terminal.witness = 0
	switch signal := status.Signal(); signal {
	case syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP:
		f.terminal.hasInterrupted = true
		passTerminal(f.group, unix.Getpgrp())
		_ = syscall.Kill(0, signal) // this process may signal itself
	case syscall.SIGTERM: // the command's `kill 0`
		if f.child != 0 {
			f.startWitness()
		}
	}
}

// passTerminal makes a group the foreground of the terminal, if the group from is that now. It
// reports whether the group to has the terminal.
func passTerminal(from, to int) bool {
	tty, err := unix.Open("/dev/tty", unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(tty)

	foreground, err := unix.IoctlGetUint32(tty, unix.TIOCGPGRP)
	if err != nil || int(foreground) != from {
		return err == nil && int(foreground) == to
	}

	// The request stops a process in the background, unless its thread blocks SIGTTOU.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var blocked, before unix.Sigset_t
	blocked.Val[0] = 1 << (unix.SIGTTOU - 1)
	if unix.PthreadSigmask(unix.SIG_BLOCK, &blocked, &before) != nil {
		return false
	}

	err = unix.IoctlSetPointerInt(tty, unix.TIOCSPGRP, to)
	return errors.Join(err, unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil)) == nil
}
