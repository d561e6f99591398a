package dispatch

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/retry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
)

// This file lets the calls wait whose results a full disk has refused.

// After spaceRetry a call runs anyway: it may write less by now, or a snapshot that kept the space
// may be gone.
const spaceRetry = 10 * time.Minute

// freeSpace caches the free bytes for data, since a whole backlog may ask for them.
type freeSpace struct {
	mu    sync.Mutex
	bytes uint64
	until int64 // by Dispatcher.now
}

// observeDisks updates a Shortage, and reports whether the disks have gained room.
func (d *Dispatcher) observeDisks(ctx context.Context, s *sched.Shortage) (gained bool, err error) {
	d.space.mu.Lock()
	free, fresh := d.space.bytes, d.now() < d.space.until
	d.space.mu.Unlock()

	if !fresh {
		stat, err := d.o.Meta.StatFS(ctx)
		if err != nil {
			return false, err
		}
		free = stat.Free

		d.space.mu.Lock()
		d.space.bytes = free
		d.space.until = d.now() + int64(retry.SpacePoll/2)
		d.space.mu.Unlock()
	}
	return s.Observe(free, d.o.MetadataFull != nil && d.o.MetadataFull()), nil
}

// awaitSpace enters the wait of a call that has found a disk full.
func (d *Dispatcher) awaitSpace(x *execution, w sched.Wait) []fs.Invocation {
	w.Ran = true
	w.Shortage = sched.Shortage{
		Version: x.trigger.Version, Retry: d.now() + int64(spaceRetry), Written: uint64(x.entry.Written), Free: math.MaxUint64,
	}
	if _, err := d.observeDisks(x.active.ctx, &w.Shortage); err != nil {
		return d.retryLater(x.call, wait.ForMetadata(err))
	}
	return d.delay(x.call, w)
}

// lacksSpace reports whether a call still waits for space, and then returns its invocations for the
// queue. Newer events that have joined its batch wait with it.
func (d *Dispatcher) lacksSpace(c *activeCall) (again []fs.Invocation, waits bool) {
	var w sched.Wait
	d.mu.Lock()
	for i := 0; i < len(c.invocations) && w.Cause != wait.Space; i++ {
		w = d.mu.q.WaitOf(&c.invocations[i])
	}
	d.mu.Unlock()
	if w.Cause != wait.Space {
		return nil, false
	}

	gained, err := d.observeDisks(c.ctx, &w.Shortage)
	if err != nil {
		return d.retryLater(c.invocations, wait.ForMetadata(err)), true
	}
	if gained || w.Shortage.Version != c.trigger.Version || d.now() >= w.Shortage.Retry {
		d.mu.Lock()
		d.mu.q.EndShortage(c.invocations)
		d.mu.Unlock()
		return nil, false
	}

	w.Until = d.now() + int64(retry.SpacePoll)
	return d.delay(c.invocations, w), true
}
