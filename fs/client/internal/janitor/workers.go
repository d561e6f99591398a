package janitor

import (
	"context"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/wakefs/wakefs/fs"
)

// maxWorkers is the maximum number of stripes that a worker pool processes at once.
const maxWorkers = 8

// workers processes stripes concurrently, up to fs.MaxStripe bytes at a time. Small stripes mostly
// wait for disks and other nodes, so several of them run at once. A full stripe runs alone, as does
// every stripe while this node's mount is busy.
type workers struct {
	busy  func() bool
	bytes *semaphore.Weighted
	group *errgroup.Group
	// canceled by the first error; running jobs do not use it, so they finish
	failed context.Context
}

func newWorkers(ctx context.Context, busy func() bool) *workers {
	w := &workers{busy: busy, bytes: semaphore.NewWeighted(fs.MaxStripe)}
	w.group, w.failed = errgroup.WithContext(ctx)
	return w
}

// start waits until a stripe of the given size fits, then runs job in the background. Once a job
// has failed or the context has ended, start returns that error instead.
func (w *workers) start(size uint32, job func() error) error {
	weight := min(max(int64(size), fs.MaxStripe/maxWorkers), fs.MaxStripe)
	if w.busy() {
		weight = fs.MaxStripe
	}
	if w.bytes.Acquire(w.failed, weight) != nil {
		return context.Cause(w.failed)
	}
	w.group.Go(func() error {
		defer w.bytes.Release(weight)
		return job()
	})
	return nil
}

// wait waits for all jobs and returns the first error. The pool cannot be used afterwards.
func (w *workers) wait() error { return w.group.Wait() }
