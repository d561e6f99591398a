package cli

import (
	"errors"
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// abortOnCrash makes a panic or a fatal error of the runtime end this process with SIGABRT. Go
// would exit with exitUsage, after which a service manager does not start the node again.
//
// The runtime then prints the stacks of all goroutines after the cause. Commands and workers are
// not restarted by their exit code, so they keep the short report.
func abortOnCrash() error {
	if os.Getenv("GOTRACEBACK") == "crash" {
		return nil // the operator asks for a core dump
	}
	debug.SetTraceback("crash")
	return forbidCoreDump()
}

// forbidCoreDump keeps the users' data and the keys out of core dumps. PR_SET_DUMPABLE would also
// keep a node that is not root from writing the ID maps of its workers.
func forbidCoreDump() error {
	// A limit of one byte is too small for a file. Unlike 0, it also stops a dump into a pipe.
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_CORE, &limit); err != nil {
		return err
	}
	limit.Cur = min(1, limit.Max)
	// A handler that gets a dump regardless of the limit gets it without the memory.
	err := os.WriteFile("/proc/self/coredump_filter", []byte("0"), 0)
	if errors.Is(err, os.ErrNotExist) {
		err = nil // the kernel makes no dumps
	}
	return errors.Join(err, unix.Setrlimit(unix.RLIMIT_CORE, &limit))
}
