package stripe

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	// outageRetry is the pause between attempts during an outage.
	outageRetry = 100 * time.Millisecond
	// serverGracePeriod is how long chunk servers may stay unreachable once the metadata service is
	// back.
	serverGracePeriod = 30 * time.Second
)

// retryDuringOutage calls f until it returns something other than KindUnavailable. It retries only
// if Config.Remote is true, and gives up serverGracePeriod after the metadata service is reachable.
func (s *Store) retryDuringOutage(ctx context.Context, f func() error) error {
	var back time.Time // since when the metadata service has been reachable
	for {
		err := f()
		if !s.cfg.Remote() || fs.KindOf(err) != fs.KindUnavailable || ctx.Err() != nil {
			return err
		}
		start := time.Now()
		if err := s.Refresh(ctx); err != nil { // blocks while the metadata service is unreachable
			return err
		}
		if now := time.Now(); back.IsZero() || now.Sub(start) > time.Second {
			back = now
		}
		if time.Since(back) > serverGracePeriod {
			return err
		}
		if err := fs.Sleep(ctx, outageRetry); err != nil {
			return err
		}
	}
}
