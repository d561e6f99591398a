package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The kernel cannot end a process while one of its threads waits for a disk that hangs. A stop does
// not wait for such a thread if it only serves a cache or a test, so the process would linger
// without a word.

// blockedFor is how long a thread must have waited before that is reported.
const blockedFor = time.Second

// reportBlocked says what will keep the process from ending, if anything does.
func reportBlocked(out io.Writer) {
	before := blockedThreads()
	if len(before) == 0 {
		return
	}

	time.Sleep(blockedFor)
	still := slices.DeleteFunc(blockedThreads(), func(thread string) bool { return !slices.Contains(before, thread) })
	if len(still) > 0 {
		fmt.Fprintln(out, "the process cannot end while it waits for a disk that does not answer; "+
			"check those of --data, --disk, --cache and --scratch, and see the kernel's log")
	}
}

// blockedThreads returns the threads of this process that are in uninterruptible sleep.
func blockedThreads() (threads []string) {
	all, _ := filepath.Glob("/proc/self/task/*/status") // the pattern is well-formed
	for _, name := range all {
		status, err := os.ReadFile(name) // it fails if the thread has ended
		if err == nil && strings.Contains(string(status), "\nState:\tD") {
			threads = append(threads, name)
		}
	}
	return threads
}
