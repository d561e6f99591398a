package health

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A probe is a check that may hang. Concurrent callers share one execution, so a hang blocks one
// thread rather than one per caller.
type probe struct {
	mu   sync.Mutex
	last *probeRun
}

type probeRun struct {
	started time.Time
	done    chan struct{}
	err     error // set before done is closed
}

// run returns the result of f. On a timeout it returns an error with the text silence.
func (q *probe) run(ctx context.Context, f func() error, silence string) error {
	q.mu.Lock()
	r := q.last
	if r == nil {
		r = &probeRun{started: time.Now(), done: make(chan struct{})}
		q.last = r
		go func() {
			r.err = f()
			q.mu.Lock()
			q.last = nil
			q.mu.Unlock()
			close(r.done)
		}()
	}
	q.mu.Unlock()
	select {
	case <-r.done:
		if k := fs.KindOf(r.err); k == fs.KindTimeout || k == fs.KindCanceled || errors.Is(r.err, context.DeadlineExceeded) {
			return errors.New(silence)
		}
		return r.err
	case <-ctx.Done():
		return fmt.Errorf("%s (no response for %v)", silence, time.Since(r.started).Round(time.Second))
	}
}
