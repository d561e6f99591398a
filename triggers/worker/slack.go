package worker

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// The timer slack is how late the kernel may end a thread's timed sleep, in ns. Whenever a node
// wakes up, the monitor thread of Go's runtime begins to poll with sleeps of 20 µs, which takes a
// tenth of the CPU time of short calls. A wide slack stretches these sleeps.
const usualSlack, wideSlack = 50_000, 1_000_000

// WidenSlack gives this process a timer slack of 1 ms, unless it was started with an unusual one.
// The workers and programs of a Pool keep the usual slack. A binary with cgo keeps it too.
func WidenSlack() {
	if slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); slack == usualSlack {
		_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, wideSlack, 0)
	}
}

// restoreSlack undoes WidenSlack for the calling thread, whose child processes inherit its slack.
func restoreSlack() {
	if slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); slack == wideSlack {
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, usualSlack, 0, 0, 0) // WidenSlack could set it
	}
}
