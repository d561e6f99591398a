package health

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// question is one that may hang. It is asked once at a time, so that what hangs costs one thread and not one for each who wants to know.
type question struct {
	mu   sync.Mutex
	last *reply
}

type reply struct {
	asked time.Time
	done  chan struct{}
	err   error // once done is closed
}

// ask returns the answer, or silence as an error with how long it lasts when ctx ends.
func (q *question) ask(ctx context.Context, f func() error, silence string) error {
	q.mu.Lock()
	r := q.last
	if r == nil {
		r = &reply{asked: time.Now(), done: make(chan struct{})}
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
		return fmt.Errorf("%s (asked %v ago)", silence, time.Since(r.asked).Round(time.Second))
	}
}
