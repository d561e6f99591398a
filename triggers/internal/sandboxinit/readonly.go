package sandboxinit

import (
	"path"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/terminal"
)

// The kernel refuses a write to a read-only mount by itself, and the view never hears of it. So the
// init process looks at each call that would change a file (intercept.go), and notes the first one
// that aims at Plan.Watched. It only observes: the mount is what refuses the call.

// A change is what a system call would do to one path.
type change int

const (
	makesName   change = iota // it fails anyway if the name exists
	removesName               // it fails anyway if the name is missing
	setsName                  // it does not matter whether the name exists
	setsContent               // likewise, and it follows a symbolic link
	opensFile                 // its flags decide; see changeOfOpen
)

// changeOfOpen returns what open(2) changes with some flags. SQLite and others first try to open
// for both reading and writing what they only read, so that alone does not count.
func changeOfOpen(flags uint64) (c change, changes bool) {
	switch {
	case flags&unix.O_TMPFILE == unix.O_TMPFILE: // it gets no name
		return 0, false
	case flags&unix.O_EXCL != 0:
		return makesName, true
	case flags&unix.O_ACCMODE == unix.O_WRONLY || flags&(unix.O_TRUNC|unix.O_APPEND) != 0:
		return setsContent, true
	}
	return makesName, flags&unix.O_CREAT != 0
}

// sidecars are the endings of the files that libraries try to put beside those that they read.
var sidecars = []string{".lock", ".locks", "-wal", "-shm", ".aux.xml"}

// isDispensable reports whether a path is that of a cache or a lock, which libraries do without.
func isDispensable(p string) bool {
	return slices.ContainsFunc(strings.Split(p, "/"), func(name string) bool {
		isSidecar := slices.ContainsFunc(sidecars, func(ending string) bool { return strings.HasSuffix(name, ending) })
		return isSidecar || terminal.IsCache(name) || strings.HasSuffix(strings.ToLower(name), "cache")
	})
}

// A writeWatch finds the writes that the read-only paths of the machine refuse.
type writeWatch struct {
	paths []string // immutable

	mu      sync.Mutex
	refused string // the first of the job
}

// note is given a path without symbolic links that a program is about to change.
func (w *writeWatch) note(p string) {
	isWatched := slices.ContainsFunc(w.paths, func(top string) bool {
		below, ok := strings.CutPrefix(p+"/", top+"/")
		return ok && !isDispensable(path.Clean(below))
	})

	w.mu.Lock()
	defer w.mu.Unlock()
	if isWatched && w.refused == "" {
		w.refused = p
	}
}

// take returns the first refused path since its last call, or "".
func (w *writeWatch) take() (refused string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	refused, w.refused = w.refused, ""
	return refused
}
