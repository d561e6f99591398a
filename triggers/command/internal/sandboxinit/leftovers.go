package sandboxinit

import (
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A program may end before a child that still writes a result, as in `tee >(gzip >out)`. Killing
// that child would commit half a file. Other leftovers are servers, which never end by themselves.
// So the init process kills what is left only when none of it has a file of the view open for
// writing. The call's budget bounds that wait.
//
// In a terminal, a job in the background could open its result much later. So a command line waits
// longer for its jobs, and fails if one has to be killed. A server has a session of its own.
const (
	leftoverPoll = 5 * time.Millisecond
	// leftoverGrace is the time that a child has to open its result.
	leftoverGrace = 250 * time.Millisecond
	jobGrace      = 10 * time.Second
)

// Leftovers are the names of some processes that have outlived the program.
type Leftovers struct {
	Jobs    []string `json:",omitempty"`
	Servers []string `json:",omitempty"`
	// Unfinished is a result that a server had begun in a container; see containerend.go.
	Unfinished string `json:",omitempty"`
	// Watched is how long the timers of idle servers have delayed the end of a container.
	Watched time.Duration `json:",omitempty"`
}

// A child is the process of a job, as the init process sees it.
type child interface {
	wait() (syscall.WaitStatus, error)
	// isAlone waits for a while, and reports whether all other processes of the job have ended.
	isAlone(timeout time.Duration) (bool, error)
	// spared returns a process that is no leftover, or 0.
	spared() int
	// noteKilled is called before all processes are killed, also the spared one.
	noteKilled()
}

// A coldChild is the ID of a process that the init process has started.
type coldChild int

func (c coldChild) wait() (status syscall.WaitStatus, err error) {
	for got := 0; got != int(c); {
		got, err = syscall.Wait4(-1, &status, unix.WALL, nil)
		if err != nil && err != unix.EINTR {
			return status, err
		}
	}
	return status, nil
}

func (coldChild) isAlone(timeout time.Duration) (bool, error) {
	alone, err := reapAll()
	if !alone {
		time.Sleep(timeout)
	}
	return alone, err
}

func (coldChild) spared() int { return 0 }
func (coldChild) noteKilled() {}

// reapAll collects the processes that have ended, and reports whether none is left.
func reapAll() (alone bool, err error) {
	for {
		switch got, err := syscall.Wait4(-1, nil, unix.WALL|unix.WNOHANG, nil); {
		case err == unix.ECHILD:
			return true, nil
		case err != nil && err != unix.EINTR:
			return false, err
		case got == 0:
			return false, nil
		}
	}
}

// awaitLeftovers returns once no process of a job is left, with those that it had to kill.
func awaitLeftovers(c child, view uint64, awaitJobs bool) (killed Leftovers, err error) {
	lastWriter := time.Now()
	for isKilled := false; ; {
		if alone, err := c.isAlone(leftoverPoll); alone || err != nil {
			return killed, err
		}
		if len(writtenFiles(view)) > 0 {
			lastWriter = time.Now()
		}

		if idle := time.Since(lastWriter); idle > leftoverGrace && !isKilled {
			left := findLeftovers(c.spared())
			if !awaitJobs || left.Jobs == nil || idle > jobGrace {
				killed, isKilled = left, true
				c.noteKilled()
			}
		}
		if isKilled {
			signalAll(unix.SIGKILL)
		}
	}
}

// maxLeftovers is how many of each kind are named.
const maxLeftovers = 3

// findLeftovers skips the processes that end meanwhile.
func findLeftovers(spared int) (left Leftovers) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		p, ok := readProcess(file)
		switch {
		case !ok || p.id == 1 || p.id == spared || p.state == "Z":
		case p.session != 0 || p.name == "sleep": // the latter is left of a watchdog
			left.Servers = append(left.Servers[:min(len(left.Servers), maxLeftovers-1)], p.name)
		default:
			left.Jobs = append(left.Jobs[:min(len(left.Jobs), maxLeftovers-1)], p.name)
		}
	}
	return left
}

// writtenFiles returns the descriptors in /proc by which files of the view are open for writing.
// It skips the processes and descriptors that end meanwhile.
func writtenFiles(view uint64) map[string]unix.Stat_t {
	files := map[string]unix.Stat_t{}
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*") // the pattern is valid
	for _, name := range descriptors {
		link, err := os.Lstat(name) // its mode shows how the file is open
		if err != nil || link.Mode()&0o200 == 0 {
			continue
		}
		var file unix.Stat_t
		if unix.Stat(name, &file) == nil && file.Dev == view {
			files[name] = file
		}
	}
	return files
}
