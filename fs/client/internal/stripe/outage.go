package stripe

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	// outageRetry is the pause between attempts during an outage.
	outageRetry = 100 * time.Millisecond
	// serversAfter is how long chunk servers may stay unreachable once the metadata service is back.
	serversAfter = 30 * time.Second
)

// outlast does something until it succeeds or fails for another reason than that the cluster is away.
func (s *Store) outlast(ctx context.Context, f func() error) error {
	var back time.Time // when the metadata answered after it had been away, or first
	for {
		err := f()
		if !s.Patient.Load() || fs.KindOf(err) != fs.KindUnavailable || ctx.Err() != nil {
			return err
		}
		asked := time.Now()
		if err := s.Refresh(ctx); err != nil { // which waits for the metadata
			return err
		}
		if answered := time.Now(); back.IsZero() || answered.Sub(asked) > time.Second {
			back = answered
		}
		if time.Since(back) > serversAfter {
			return err
		}
		if err := fs.Sleep(ctx, outageRetry); err != nil {
			return err
		}
	}
}
