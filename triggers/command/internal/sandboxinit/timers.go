package sandboxinit

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// This file reads whether a process that waits will wake up by itself. What the kernel does not say
// counts as a timeout of 0. It shows neither alarm(2) nor the timeout of a socket.

// forever is the timeout of a wait that only another process or thread can end.
const forever = time.Duration(math.MaxInt64)

// A wait is the system call in which a thread is blocked.
type wait struct {
	dir  string // the thread's, in /proc
	call int
	args [5]uint64
}

// timeouts has a function for each known system call, which returns the timeout of a wait.
var timeouts = map[int]func(wait) time.Duration{
	unix.SYS_READ: never, unix.SYS_READV: never, unix.SYS_SPLICE: never, unix.SYS_RECVFROM: never, unix.SYS_RECVMSG: never,
	unix.SYS_ACCEPT: never, unix.SYS_ACCEPT4: never, unix.SYS_WAIT4: never, unix.SYS_WAITID: never,
	unix.SYS_RT_SIGSUSPEND: never, unix.SYS_RT_SIGTIMEDWAIT: pointerIn(2), unix.SYS_FUTEX: futexTimeout,
	unix.SYS_PPOLL: pointerIn(2), unix.SYS_PSELECT6: pointerIn(4),
	unix.SYS_EPOLL_PWAIT: millisecondsIn(3), unix.SYS_EPOLL_PWAIT2: pointerIn(3),
}

// timeout returns what the thread has asked for. A part of that may have passed.
func (w wait) timeout() time.Duration {
	if read := timeouts[w.call]; read != nil {
		return read(w)
	}
	if read := archTimeouts[w.call]; read != nil {
		return read(w)
	}
	return 0
}

func never(wait) time.Duration { return forever }

func millisecondsIn(arg int) func(wait) time.Duration {
	return func(w wait) time.Duration {
		if n := int32(w.args[arg]); n >= 0 {
			return time.Duration(n) * time.Millisecond
		}
		return forever
	}
}

func pointerIn(arg int) func(wait) time.Duration {
	return func(w wait) time.Duration { return w.readTimeout(w.args[arg], unix.Timespec{}) }
}

func futexTimeout(w wait) time.Duration {
	const command, relativeWait, realtime = 0x7f, 0, 0x100 // only FUTEX_WAIT has a relative timeout
	var now unix.Timespec
	if operation := w.args[1]; operation&command != relativeWait {
		clock := int32(unix.CLOCK_MONOTONIC)
		if operation&realtime != 0 {
			clock = unix.CLOCK_REALTIME
		}
		_ = unix.ClockGettime(clock, &now) // the clock is valid
	}
	return w.readTimeout(w.args[3], now)
}

// readTimeout returns the time from start to a timespec in the thread's memory. It takes a timeval
// for less than a second shorter than it is.
func (w wait) readTimeout(address uint64, start unix.Timespec) time.Duration {
	if address == 0 {
		return forever
	}
	memory, err := os.Open(w.dir + "/mem")
	if err != nil {
		return 0
	}
	defer memory.Close()

	var end unix.Timespec
	if binary.Read(io.NewSectionReader(memory, int64(address), int64(binary.Size(end))), binary.NativeEndian, &end) != nil {
		return 0
	}
	return time.Unix(end.Unix()).Sub(time.Unix(start.Unix()))
}

// hasNearTimer reports whether a process may wake up by itself within jobGrace.
func hasNearTimer(processDir string, threads map[string]thread) bool {
	for _, t := range threads {
		if t.hasTimer {
			return true
		}
	}
	return hasPOSIXTimer(processDir) || hasNearTimerfd(processDir)
}

// hasPOSIXTimer reports whether a process may have a timer of timer_create(2).
func hasPOSIXTimer(processDir string) bool {
	timers, err := os.ReadFile(processDir + "/timers")
	return err != nil || len(timers) > 0
}

// hasNearTimerfd reports whether a timer of timerfd_create(2) will expire within jobGrace.
func hasNearTimerfd(processDir string) bool {
	descriptors, _ := filepath.Glob(processDir + "/fd/*") // the pattern is valid
	for _, descriptor := range descriptors {
		if target, _ := os.Readlink(descriptor); target != "anon_inode:[timerfd]" {
			continue
		}

		info, _ := os.ReadFile(strings.Replace(descriptor, "/fd/", "/fdinfo/", 1))
		_, value, _ := strings.Cut(string(info), "\nit_value:")
		var rest unix.Timespec // 0 if it is not set
		if _, err := fmt.Sscanf(value, " (%d, %d)", &rest.Sec, &rest.Nsec); err != nil {
			return true
		}
		if rest != (unix.Timespec{}) && rest.Sec < int64(jobGrace/time.Second) {
			return true
		}
	}
	return false
}
