package command

import (
	"errors"
	"sync"
	"time"
)

// A declared path may be on a network mount, where any system call hangs while the server does. The
// node looks at these paths for each call and each status, so it must not wait for that.

// patience is how long a path has to answer.
const patience = 3 * time.Second

// errHangs is the cause of the error for a path that has not answered yet.
var errHangs = errors.New("the path does not answer")

// overdue has the paths of which a look has outlasted its patience, and has not returned.
var overdue = struct {
	sync.Mutex
	looks map[string]int
}{looks: map[string]int{}}

// lookAt returns the result of look, which makes system calls on a path, unless they hang. Until
// those return, the path gets no further ones.
func lookAt[T any](at string, look func() (T, error)) (T, error) {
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
	case <-time.After(patience):
	}

	countOverdue(at, 1)
	go func() {
		<-done
		countOverdue(at, -1)
	}()
	return none, hangs(at)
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
	return errorf(errHangs, "%s does not answer; check its disk, or the server that it is mounted from", at)
}
