package cli

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// shrinkProcess keeps a keeper's memory below 10 MB. It may execute the command line again, so
// nothing must have been done before.
func shrinkProcess() error {
	// Huge pages, which Debian gives to all processes, add 5 MB before main runs. The setting
	// outlasts exec. A sandbox may refuse it, which costs only that memory.
	disabled, err := unix.PrctlRetInt(unix.PR_GET_THP_DISABLE, 0, 0, 0, 0)
	if err == nil && disabled == 0 && unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0) == nil {
		binary, err := os.Executable()
		if err == nil {
			err = unix.Exec(binary, os.Args, os.Environ())
		}
		return fmt.Errorf("cannot execute the binary of wakefs: %w; check that it exists, and that /proc is mounted", err)
	}
	// The defaults allow 4 MB of garbage, and caches for each CPU.
	runtime.GOMAXPROCS(1) // setUpProcess adds spare ones
	debug.SetGCPercent(25)
	debug.FreeOSMemory() // that of the packages' initializers
	return nil
}

// withHugePages calls start, whose child process gets huge pages as any other does.
func withHugePages(start func() error) error {
	// These fail only where shrinkProcess could not disable them.
	_ = unix.Prctl(unix.PR_SET_THP_DISABLE, 0, 0, 0, 0)
	err := start()
	_ = unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0)
	return err
}
