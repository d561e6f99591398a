package sandboxinit

import (
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// A script in Python spends most of its time importing. For a warm start, a parent process makes
// the imports that are safe to fork, stays in the kept sandbox, and forks for each job. It never
// reads a job, and it adopts all that a job starts, so it knows when that has ended. This file is
// the side of the init process, and warm.py that of the parent. The parent sends these messages:
//
//	ready FOLDERS    it has made the imports; the folders of libraries, separated by NUL
//	cold REASON      a fork would break one; it exits
//	status NUMBER    the job's process has ended, with this status of wait(2)
//	alone NANOS      all others have too; the CPU time of the parent and of all its jobs

//go:embed warm.py
var parentSource string

// ForkSafe lists the packages that a parent imports. Any other may compute something that each job
// needs anew, such as a random seed or a default argument. TestForkSafeModules of package command
// compares each with a cold start.
var ForkSafe = append(strings.Fields(`
	argparse base64 bz2 collections configparser csv dataclasses datetime decimal email enum
	fractions functools glob gzip hashlib html io itertools json logging lzma math os pathlib pickle
	random re shutil sqlite3 statistics string struct subprocess sys tarfile tempfile textwrap time
	typing uuid wave xml zipfile`), terminal.LargeLibraries...)

// warmStart is what an init process keeps for the jobs of one script.
type warmStart struct {
	key    []string // what the imports may depend on
	parent *parent  // nil if the script runs cold
	cold   string   // why it does

	libraries map[string]unix.Timespec // when each of the interpreter's folders had last changed
}

// A parent is the process that forks. It is the child of the job that it has forked last.
type parent struct {
	pid, socket int
	pristine    inheritance
	cpu         time.Duration
	ended       bool
}

// prepare starts the parent for a job, unless it has one or needs none.
func (w *warmStart) prepare(j *Job, p *Plan) error {
	var key []string
	if j.Script > 0 {
		key = slices.Concat([]string{j.Dir}, j.Args[:j.Script+1], j.Env)
	}
	if slices.Equal(key, w.key) && !j.Reimport {
		return nil
	}

	if err := w.dismiss(); err != nil || key == nil {
		return err
	}
	if err := w.startParent(j); err != nil {
		return err
	}

	reason, isCold := strings.CutPrefix(w.parent.receive(), "cold ")
	folders, isReady := strings.CutPrefix(reason, "ready ")
	if !isCold && isReady && w.parent.pristine.read(w.parent.pid) {
		w.key = key
		w.libraries = map[string]unix.Timespec{}
		// The watched paths may have the settings of libraries.
		for _, dir := range append(strings.Split(folders, "\x00"), p.Watched...) {
			// A scrub could not look at a folder of the view, which has no call then.
			if slices.ContainsFunc(p.Binds, func(b Bind) bool { return strings.HasPrefix(dir+"/", b.Path+"/") }) {
				w.libraries[dir] = changeTime(dir)
			}
		}
		return nil
	}
	if !isCold {
		reason = "its imports have ended the process"
	}
	err := w.dismiss()
	w.key, w.cold = key, fmt.Sprintf("%.300s", reason)
	return err
}

// librariesChanged reports whether a package was installed or removed since the imports. A job
// would mix the parent's modules with those of another version.
func (w *warmStart) librariesChanged() bool {
	for dir, before := range w.libraries {
		if changeTime(dir) != before {
			return true
		}
	}
	return false
}

// changeTime returns zero for a folder that does not exist.
func changeTime(dir string) unix.Timespec {
	var st unix.Stat_t
	if unix.Stat(dir, &st) != nil {
		return unix.Timespec{}
	}
	return st.Ctim
}

func (w *warmStart) startParent(j *Job) error {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("connect to the warm process: %w", err)
	}
	defer unix.Close(pair[1])

	// Python remembers whether its output can seek, so that must be a pipe, as it is for a job.
	var output [2]int
	if err := unix.Pipe2(output[:], unix.O_CLOEXEC); err != nil {
		unix.Close(pair[0])
		return fmt.Errorf("connect to the warm process: %w", err)
	}
	unix.Close(output[0]) // the parent captures what its imports print
	defer unix.Close(output[1])

	options := j.Script
	if j.Args[options-1] == "-m" {
		options--
	}
	program := []string{"-c", parentSource, strings.Join(ForkSafe, " ")}
	start := *j
	start.Args = slices.Concat(j.Args[:options], program, j.Args[options:j.Script+1])
	w.parent = &parent{socket: pair[0]}
	w.parent.pid, err = start.start([]int{0, output[1], output[1], pair[1]}, nil)
	return err
}

// dismiss ends the parent, with all that its imports have started.
func (w *warmStart) dismiss() error {
	p := w.parent
	*w = warmStart{}
	if p == nil {
		return nil
	}

	unix.Close(p.socket)
	for {
		_ = unix.Kill(-1, unix.SIGKILL) // it fails if no process is left
		if alone, err := reapAll(); alone || err != nil {
			return err
		}
		time.Sleep(time.Millisecond)
	}
}

// isUntouched reports whether the parent, if there is one, is as it was after its imports.
func (w *warmStart) isUntouched() bool {
	var now inheritance
	p := w.parent
	if p == nil {
		return true
	}

	isIdle := !p.ended && !IsReadable(p.socket, 0)
	return isIdle && now.read(p.pid) && now == p.pristine && !w.librariesChanged()
}

// receive returns the next message, or "" if the parent has ended.
func (p *parent) receive() string {
	text, fds, err := ReceiveFrom(p.socket)
	CloseAll(fds)
	p.ended = p.ended || err != nil || len(text) == 0
	return string(text)
}

// fork starts a job.
func (p *parent) fork(j *Job, streams []int) error {
	if err := SendTo(p.socket, []byte(strings.Join(j.Args[j.Script:], "\x00")), streams...); err != nil {
		return fmt.Errorf("pass the arguments to the warm process: %w", err)
	}
	return nil
}

func (p *parent) wait() (status syscall.WaitStatus, err error) {
	if _, err := fmt.Sscanf(p.receive(), "status %d", &status); err != nil {
		return status, errors.New("the warm process that had forked it has ended")
	}
	return status, nil
}

func (p *parent) isAlone(timeout time.Duration) (bool, error) {
	if p.ended {
		return coldChild(0).isAlone(timeout)
	}
	if !IsReadable(p.socket, timeout) {
		return false, nil
	}
	_, err := fmt.Sscanf(p.receive(), "alone %d", &p.cpu)
	return err == nil, nil
}

func (p *parent) spared() int { return p.pid }

// noteKilled makes isAlone wait for the parent too, and disregard what that has sent meanwhile.
func (p *parent) noteKilled() { p.ended = true }
