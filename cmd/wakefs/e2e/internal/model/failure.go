package model

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// A fault is a broken promise.
type fault struct {
	class  string // the judge and its finding, in the same words for all cases
	detail string
}

func (f *fault) Error() string { return f.class + ": " + f.detail }

func faultf(class, format string, args ...any) error {
	return &fault{class, fmt.Sprintf(format, args...)}
}

// A Failure is a list of steps whose last one has failed.
type Failure struct {
	Seed  uint64
	err   error
	steps []step
}

// Steps returns the number of steps.
func (f *Failure) Steps() int { return len(f.steps) }

// Class is the same for failures that probably have the same cause.
func (f *Failure) Class() string {
	var found *fault
	if !errors.As(f.err, &found) {
		return "the step cannot be taken"
	}
	return found.class
}

// String returns the finding, and the steps as a shell script.
func (f *Failure) String() string {
	return fmt.Sprintf("WAKEFS_SEED=%d: %v\n\n%s", f.Seed, f.err, script(f.steps))
}

// reducingTimeout is how long a replay waits for what may never happen. If it is too short, the
// steps are less reduced or do not show the fault; no seed fails because of it.
const reducingTimeout = 5 * time.Second

// Reduce leaves out steps for as long as the rest fails in the same way, or until the deadline.
func (m *Model) Reduce(f *Failure, deadline time.Time) *Failure {
	for size := len(f.steps) / 2; size > 0; {
		before := len(f.steps)
		for end := before - 1; end > 0 && time.Now().Before(deadline); end -= size {
			end = min(end, len(f.steps)-1) // the last step has failed, so it stays
			rest := slices.Delete(slices.Clone(f.steps), max(end-size, 0), end)
			shorter := m.replay(f.Seed, rest)
			if shorter != nil && shorter.Class() == f.Class() {
				f = shorter
			}
		}
		if size > 1 || len(f.steps) == before {
			size /= 2
		}
	}
	return f
}

func (m *Model) replay(seed uint64, steps []step) *Failure {
	return m.newWorld(seed, reducingTimeout).run(once(steps))
}

// once returns a source of steps that has just these.
func once(steps []step) func(*world) []step {
	return func(*world) []step {
		all := steps
		steps = nil
		return all
	}
}
