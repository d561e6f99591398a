package command

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A declared path may be on a network mount, where any system call hangs while the server does. The
// node looks at these paths for each call and each status, so it must not wait for that.

// lookTimeout is how long a path has to answer.
const lookTimeout = 3 * time.Second

// firstLookTimeout is that time if nothing can go on without the answer. A disk may have to spin
// up, or a share to be mounted.
const firstLookTimeout = 20 * time.Second

// ErrHangs is the cause of the error for a path that has not answered yet.
var ErrHangs = errors.New("the path does not answer")

// overdue has the paths of which a look has outlasted its timeout, and has not returned.
var overdue = struct {
	sync.Mutex
	looks map[string]int
}{looks: map[string]int{}}

// lookAt returns the result of look, which makes system calls on a path, unless they hang. Until
// those return, the path gets no further ones.
func lookAt[T any](at string, look func() (T, error)) (T, error) {
	return lookWithin(lookTimeout, at, look)
}

func lookWithin[T any](timeout time.Duration, at string, look func() (T, error)) (T, error) {
	var none T
	if countOverdue(at, 0) > 0 {
		return none, hangs(at)
	}

	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = look()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-time.After(timeout):
	}

	countOverdue(at, 1)
	go func() {
		<-done
		countOverdue(at, -1)
	}()
	return none, hangs(at)
}

// A memo keeps the last answer about each path of the node's settings. Every change of the grants
// checks all settings again, and must not fail because one of their paths hangs just then.
type memo[T any] struct{ last sync.Map }

// lookAt returns the result of look, or its last one while the path hangs.
func (m *memo[T]) lookAt(at string, look func() (T, error)) (T, error) {
	last, known := m.last.Load(at)
	timeout := firstLookTimeout
	if known {
		timeout = lookTimeout
	}

	value, err := lookWithin(timeout, at, look)
	switch {
	case err == nil:
		m.last.Store(at, value)
	case !errors.Is(err, ErrHangs):
		m.last.Delete(at)
	case known:
		return last.(T), nil
	}
	return value, err
}

var (
	knownInfos   memo[fs.FileInfo]
	knownTargets memo[string]
)

// StatSetting is os.Stat for a path in the node's settings. While the path hangs, it returns the
// last answer, or else ErrHangs.
func StatSetting(at string) (fs.FileInfo, error) {
	return knownInfos.lookAt(at, func() (fs.FileInfo, error) { return os.Stat(at) })
}

// Resolve is filepath.EvalSymlinks, but returns ErrHangs for a path that hangs.
func Resolve(at string) (string, error) {
	return lookAt(at, func() (string, error) { return filepath.EvalSymlinks(at) })
}

// Hanging returns the paths that programs may use, and that do not answer now.
func (p *Policy) Hanging() []string {
	return hanging(slices.AppendSeq(p.sharedPaths(), maps.Keys(p.declared.Paths)))
}

// sharedPaths returns the paths that the settings give to the sandboxes of all functions.
func (p *Policy) sharedPaths() []string {
	if p.Scratch == "" {
		return slices.Clone(p.paths)
	}
	return append(slices.Clone(p.paths), p.Scratch)
}

// CheckShared returns ErrHangs if a path hangs that Launcher.Probe uses.
func (p *Policy) CheckShared() error {
	if list := hanging(p.sharedPaths()); len(list) > 0 {
		return hangs(list[0])
	}
	return nil
}

func hanging(paths []string) []string {
	return slices.DeleteFunc(paths, func(at string) bool {
		// Unlike a stat, this is never answered from the kernel's cache.
		_, err := lookAt(at, func() (st unix.Statfs_t, err error) {
			err = unix.Statfs(at, &st)
			return st, err
		})
		return !errors.Is(err, ErrHangs)
	})
}

// countOverdue adds to the number of a path's overdue looks, and returns it.
func countOverdue(at string, add int) int {
	overdue.Lock()
	defer overdue.Unlock()
	n := overdue.looks[at] + add
	if n == 0 {
		delete(overdue.looks, at)
	} else {
		overdue.looks[at] = n
	}
	return n
}

func hangs(at string) error {
	return errorf(ErrHangs, "%s does not answer; check its disk, or the server that it is mounted from", at)
}
