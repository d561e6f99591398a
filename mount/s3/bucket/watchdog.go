package bucket

import (
	"context"
	"io"
	"time"
)

// stallTimeout is how long an attempt may go without sending or receiving a byte.
const stallTimeout = time.Minute

// stallError is the net.Error of an attempt that the watchdog has ended.
type stallError struct{}

func (stallError) Error() string   { return "no progress for a minute or more" }
func (stallError) Timeout() bool   { return true }
func (stallError) Temporary() bool { return true }

// watchdog cancels an attempt that makes no progress. The total time has no limit.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

func watch(ctx context.Context) (context.Context, *watchdog) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(stallTimeout, func() { cancel(stallError{}) })
	return ctx, &watchdog{ctx: ctx, cancel: cancel, timer: timer}
}

// restart begins the timeout anew, once an expected delay has passed.
func (w *watchdog) restart(delay time.Duration) { w.timer.Reset(max(delay, 0) + stallTimeout) }

func (w *watchdog) stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// blame replaces an error that follows from the attempt's cancellation with the cause of that.
func (w *watchdog) blame(err error) error {
	if err != nil && w.ctx.Err() != nil {
		return context.Cause(w.ctx)
	}
	return err
}

// watchedBody is the body of a response, whose reads count as progress.
type watchedBody struct {
	io.ReadCloser
	dog *watchdog
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.dog.restart(0)
	n, err := b.ReadCloser.Read(p)
	return n, b.dog.blame(err)
}
