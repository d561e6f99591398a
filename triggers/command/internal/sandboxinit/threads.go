package sandboxinit

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// An activity is what a thread does.
type activity int

const (
	busy          activity = iota // it runs, or waits for a CPU, a disk, the view or the supervisor
	sleeping                      // it will go on by itself, or the kernel does not say
	writing                       // it waits until its output is read
	readingPipe                   // it waits for input from another process
	awaitingOther                 // it waits for a child or a thread, without a timeout
	awaitingLong                  // it waits for a thread, with a timeout beyond jobGrace
	awaitingEvent                 // any other wait, such as in accept(2) or poll(2)
)

// A thread is equal to an earlier value only if it has not run in between.
type thread struct {
	activity activity
	hasTimer bool   // its wait has a timeout within jobGrace
	switches string // how often it has left a CPU
}

// readThreads returns the threads of a process that have not ended, by their directories.
func readThreads(processDir string) map[string]thread {
	threads := map[string]thread{}
	dirs, _ := filepath.Glob(processDir + "/task/*") // the pattern is valid
	for _, dir := range dirs {
		status, _ := os.ReadFile(dir + "/status") // it may have ended
		_, switches, _ := strings.Cut(string(status), "\nvoluntary_ctxt_switches:")
		_, state, _ := strings.Cut(string(status), "\nState:\t")

		switch {
		case state == "" || state[0] == 'Z' || state[0] == 'X':
		case state[0] == 'S':
			a, timeout := readWait(processDir, dir)
			threads[dir] = thread{activity: a, hasTimer: timeout <= jobGrace, switches: switches}
		case state[0] == 'T' || state[0] == 't':
			threads[dir] = thread{activity: sleeping, switches: switches}
		default:
			threads[dir] = thread{activity: busy, switches: switches}
		}
	}
	return threads
}

// readWait looks at a thread that is blocked, as in proc_pid_syscall(5).
func readWait(processDir, dir string) (a activity, timeout time.Duration) {
	text, _ := os.ReadFile(dir + "/syscall")
	waitsIn, _ := os.ReadFile(dir + "/wchan")
	if strings.HasPrefix(string(text), "running") || string(waitsIn) == "request_wait_answer" {
		return busy, 0
	}

	w := wait{dir: dir}
	if _, err := fmt.Sscan(string(text), &w.call, &w.args[0], &w.args[1], &w.args[2], &w.args[3], &w.args[4]); err != nil {
		return sleeping, 0
	}
	timeout = w.timeout()
	return w.activity(processDir, timeout), timeout
}

func (w wait) activity(processDir string, timeout time.Duration) activity {
	switch w.call {
	case unix.SYS_SYSINFO:
		return busy
	case unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP, unix.SYS_RESTART_SYSCALL:
		return sleeping
	case unix.SYS_WRITE, unix.SYS_WRITEV:
		return writing
	case unix.SYS_READ, unix.SYS_READV, unix.SYS_SPLICE:
		var file unix.Stat_t
		if unix.Stat(fmt.Sprint(w.dir, "/fd/", int32(w.args[0])), &file) == nil && file.Mode&unix.S_IFMT == unix.S_IFIFO {
			return readingPipe
		}
	case unix.SYS_WAIT4, unix.SYS_WAITID:
		return awaitingOther
	case unix.SYS_FUTEX:
		if w.args[3] == 0 {
			return awaitingOther
		} else if timeout > jobGrace {
			return awaitingLong
		}
	case unix.SYS_RT_SIGSUSPEND: // a shell's `wait`, but also timeout(1), which has a timer
		if hasPOSIXTimer(processDir) {
			return sleeping
		}
		return awaitingOther
	}
	return awaitingEvent
}
