package sandboxinit

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// A container ends with its command, and Docker then kills the other processes in whatever they
// write. Here that must not commit half a result. So a process with a file of a volume open may
// finish its work. If it waits instead, it is killed. The call then fails, unless that file is a
// log, which is whole wherever it ends.

// stalledGrace is how long all processes may wait while a result is open.
const stalledGrace = 3 * time.Second

// isLog reports whether a name is that of a log, or of another file that servers keep open.
func isLog(file string) bool {
	return slices.Contains([]string{".log", ".err", ".pid", ".lock"}, path.Ext(file)) ||
		slices.Contains([]string{"log", "log.txt", "nohup.out"}, path.Base(file))
}

// endContainer is awaitLeftovers for a container.
func endContainer(c child, view uint64) (killed Leftovers, err error) {
	ended := time.Now()
	lastBusy, lastWriter := ended, ended
	for wasBusy := false; ; {
		if alone, err := c.isAlone(leftoverPoll); alone || err != nil {
			return killed, err
		}

		now := time.Now()
		result, hasLog := openResult(view)
		isBusy := isAnyBusy()
		if isBusy && wasBusy { // an idle server wakes up now and then
			lastBusy = now
		}
		wasBusy = isBusy

		if result != "" || hasLog && lastBusy.Equal(now) && now.Sub(ended) < jobGrace {
			lastWriter = now
		}
		if now.Sub(lastWriter) > leftoverGrace || now.Sub(lastBusy) > stalledGrace {
			break
		}
	}

	signalAll(unix.SIGSTOP) // so that none opens a result after the last look
	killed = findLeftovers(0)
	killed.Unfinished, _ = openResult(view)
	for alone := false; !alone && err == nil; {
		signalAll(unix.SIGKILL)
		alone, err = c.isAlone(leftoverPoll)
	}
	return killed, err
}

// openResult returns a file of a volume that is open for writing and is not a log, or "".
func openResult(view uint64) (result string, hasLog bool) {
	const maxText = 1000 // bytes, so that it fits into a message
	for descriptor, file := range writtenFiles(view) {
		name, err := os.Readlink(descriptor)
		switch {
		case err != nil || file.Mode&unix.S_IFMT != unix.S_IFREG || file.Nlink == 0:
		case isLog(name):
			hasLog = true
		default:
			result = name[max(0, len(name)-maxText):]
		}
	}
	return result, hasLog
}

// isAnyBusy reports whether a thread of the job runs, or waits for a CPU, a disk or the view.
func isAnyBusy() bool {
	threads, _ := filepath.Glob("/proc/[0-9]*/task/*") // the pattern is valid
	return slices.ContainsFunc(threads, func(dir string) bool {
		if strings.HasPrefix(dir, "/proc/1/") {
			return false
		}
		p, _ := readProcess(dir + "/stat") // it may have ended
		waitsIn, _ := os.ReadFile(dir + "/wchan")
		return p.state == "R" || p.state == "D" || string(waitsIn) == "request_wait_answer"
	})
}
