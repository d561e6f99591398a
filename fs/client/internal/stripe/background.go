package stripe

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Functions do their I/O through the node, so the kernel's priorities do not reach it. While users
// are active, each of their reads and writes is followed by a pause as long as itself, in which
// none starts. A slow or crowded disk thus gets long pauses, and a call keeps about half its speed.

// maxPause bounds that pause, since a request may have waited out an outage.
const maxPause = 250 * time.Millisecond

type backgroundKey struct{}

// InBackground returns a context whose reads and writes yield to the foreground.
func InBackground(ctx context.Context) context.Context {
	return context.WithValue(ctx, backgroundKey{}, true)
}

// pacer spaces the requests in the background. The zero value lets all pass.
type pacer struct {
	busy func() bool // immutable once in use

	mu   sync.Mutex
	next time.Time // no request starts earlier
}

// YieldTo sets what reports work in the foreground. Call it before any read or write.
func (s *Store) YieldTo(busy func() bool) { s.pacer.busy = busy }

// begin waits until a request may start. It returns the argument for end, which is zero if the
// request need not yield.
func (p *pacer) begin(ctx context.Context) (began time.Time) {
	if p.busy == nil || ctx.Value(backgroundKey{}) == nil || !p.busy() {
		return time.Time{}
	}

	p.mu.Lock()
	pause := time.Until(p.next)
	p.mu.Unlock()
	if pause > 0 {
		_ = fs.Sleep(ctx, pause) // the request reports a cancellation
	}
	return time.Now()
}

func (p *pacer) end(began time.Time) {
	if began.IsZero() {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if next := time.Now().Add(min(time.Since(began), maxPause)); next.After(p.next) {
		p.next = next
	}
}
