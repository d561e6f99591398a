package worker

import (
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// retestAfter is how long the failure of a test is remembered.
	retestAfter = 10 * time.Second
	// testWait is how long after its start a test is waited for. It goes on after that.
	testWait = 30 * time.Second
)

var errTestHangs = errors.New("the test of the sandbox has not ended; check the disks of --scratch and --run-path")

// A sandboxTest tests the sandbox for programs until it has worked once. A test uses paths of the
// machine, which may hang, and every status asks for its result.
type sandboxTest struct {
	mu   sync.Mutex // a leaf lock
	last *testRun
}

type testRun struct {
	began time.Time
	done  chan struct{} // closed once the other fields are set

	ended  time.Time
	layers []string
	err    error
}

// result returns that of probe, which is not called while checkPaths fails.
func (t *sandboxTest) result(probe func() ([]string, error), checkPaths func() error) ([]string, error) {
	t.mu.Lock()
	if t.last == nil || t.last.isStale() {
		t.last = &testRun{began: time.Now(), done: make(chan struct{})}
		go t.last.run(probe, checkPaths)
	}
	r := t.last
	t.mu.Unlock()

	select {
	case <-r.done:
	case <-time.After(testWait - time.Since(r.began)):
	}
	if !r.isDone() {
		return nil, errTestHangs
	}
	return slices.Clone(r.layers), r.err
}

func (r *testRun) run(probe func() ([]string, error), checkPaths func() error) {
	defer close(r.done)

	r.err = checkPaths()
	if r.err == nil {
		r.layers, r.err = probe()
	}
	r.ended = time.Now()
}

func (r *testRun) isDone() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

func (r *testRun) isStale() bool {
	return r.isDone() && r.err != nil && time.Since(r.ended) > retestAfter
}
