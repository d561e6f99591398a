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
// write. Here that must not commit half a result. So the other processes are killed only once all
// of them wait, and the call's budget bounds their work. If one has a file of a volume open then,
// the call fails, unless that file is a log, which is whole wherever it ends.

// stalledGrace is how long all processes may wait while a result is open.
const stalledGrace = 3 * time.Second

// isLog reports whether a name is that of a log, or of another file that servers keep open.
func isLog(file string) bool {
	return slices.Contains([]string{".log", ".err", ".pid", ".lock"}, path.Ext(file)) ||
		slices.Contains([]string{"log", "log.txt", "nohup.out"}, path.Base(file))
}

// endContainer is awaitLeftovers for a container.
func endContainer(c child, view uint64) (killed Leftovers, err error) {
	lastBusy, lastWriter := time.Now(), time.Now()
	for wasBusy, lastSize := false, int64(0); ; {
		if alone, err := c.isAlone(leftoverPoll); alone || err != nil {
			return killed, err
		}

		now := time.Now()
		result, size := openResults(view)
		isBusy := isAnyBusy()
		if isBusy && wasBusy || size != lastSize { // an idle server wakes up now and then
			lastBusy = now
		}
		wasBusy, lastSize = isBusy, size

		if result != "" || lastBusy.Equal(now) {
			lastWriter = now
		}
		if now.Sub(lastWriter) > leftoverGrace || now.Sub(lastBusy) > stalledGrace {
			break
		}
	}

	signalAll(unix.SIGSTOP) // so that none opens a result after the last look
	killed = findLeftovers(0)
	killed.Unfinished, _ = openResults(view)
	for alone := false; !alone && err == nil; {
		signalAll(unix.SIGKILL)
		alone, err = c.isAlone(leftoverPoll)
	}
	return killed, err
}

// openResults looks at the files of volumes that are open for writing and are not logs. It returns
// the name of one or "", and their size in all.
func openResults(view uint64) (result string, size int64) {
	const maxText = 1000 // bytes, so that it fits into a message
	for descriptor, file := range writtenFiles(view) {
		name, err := os.Readlink(descriptor)
		if err == nil && file.Mode&unix.S_IFMT == unix.S_IFREG && file.Nlink > 0 && !isLog(name) {
			result, size = name[max(0, len(name)-maxText):], size+file.Size
		}
	}
	return result, size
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
