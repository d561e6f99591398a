package fs

import (
	"context"
	"time"
)

// Sleep returns after d, or with ctx's error once ctx is done.
func Sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// UntilTick returns the time until the clock next shows a multiple of period, which must be
// positive. The result is above zero and at most period. Periodic checks that wait for so long
// share one wake-up of the process, which costs more than most of them do.
func UntilTick(period time.Duration) time.Duration {
	return period - time.Duration(uint64(time.Now().UnixNano())%uint64(period))
}
