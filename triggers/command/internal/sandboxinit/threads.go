package sandboxinit

import (
	"encoding/binary"
	"fmt"
	"io"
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
			threads[dir] = thread{readWait(processDir, dir), switches}
		case state[0] == 'T' || state[0] == 't':
			threads[dir] = thread{sleeping, switches}
		default:
			threads[dir] = thread{busy, switches}
		}
	}
	return threads
}

// readWait returns the activity of a thread that is blocked, from proc_pid_syscall(5).
func readWait(processDir, dir string) activity {
	text, _ := os.ReadFile(dir + "/syscall")
	waitsIn, _ := os.ReadFile(dir + "/wchan")
	if strings.HasPrefix(string(text), "running") || string(waitsIn) == "request_wait_answer" {
		return busy
	}

	var call int
	var args [4]uint64
	if _, err := fmt.Sscan(string(text), &call, &args[0], &args[1], &args[2], &args[3]); err != nil {
		return sleeping
	}

	switch call {
	case unix.SYS_SYSINFO:
		return busy
	case unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP, unix.SYS_RESTART_SYSCALL:
		return sleeping
	case unix.SYS_WRITE, unix.SYS_WRITEV:
		return writing
	case unix.SYS_READ, unix.SYS_READV, unix.SYS_SPLICE:
		var file unix.Stat_t
		if unix.Stat(fmt.Sprint(dir, "/fd/", int32(args[0])), &file) == nil && file.Mode&unix.S_IFMT == unix.S_IFIFO {
			return readingPipe
		}
	case unix.SYS_WAIT4, unix.SYS_WAITID:
		return awaitingOther
	case unix.SYS_FUTEX:
		if timeout := args[3]; timeout == 0 {
			return awaitingOther
		} else if futexTimeout(dir, args[1], timeout) > jobGrace {
			return awaitingLong
		}
	case unix.SYS_RT_SIGSUSPEND: // a shell's `wait`, but also timeout(1), which has a timer
		if timers, err := os.ReadFile(processDir + "/timers"); err == nil && len(timers) == 0 {
			return awaitingOther
		}
		return sleeping
	}
	return awaitingEvent
}

// futexTimeout reads the timeout of futex(2) from a thread's memory. It returns 0 if it cannot.
func futexTimeout(dir string, operation, address uint64) time.Duration {
	memory, err := os.Open(dir + "/mem")
	if err != nil {
		return 0
	}
	defer memory.Close()

	var timeout, now unix.Timespec
	if binary.Read(io.NewSectionReader(memory, int64(address), int64(binary.Size(timeout))), binary.NativeEndian, &timeout) != nil {
		return 0
	}

	const command, wait, realtime = 0x7f, 0, 0x100 // only FUTEX_WAIT has a relative timeout
	if operation&command != wait {
		clock := int32(unix.CLOCK_MONOTONIC)
		if operation&realtime != 0 {
			clock = unix.CLOCK_REALTIME
		}
		_ = unix.ClockGettime(clock, &now) // the clock is valid
	}
	return time.Unix(timeout.Unix()).Sub(time.Unix(now.Unix()))
}
