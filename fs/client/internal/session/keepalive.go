package session

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// KeepAlive implements fs.Meta. It first confirms the accepted Txs, so that fewer are in doubt if
// the service becomes unreachable.
func (r *reconnecting) KeepAlive(ctx context.Context, released []fs.Orphan) ([]fs.Orphan, error) {
	defer r.logOutage(ctx)()
	return retry(ctx, r, func(s fs.Meta) ([]fs.Orphan, error) {
		if !r.upToDate() {
			if err := r.confirmQuietly(ctx, s); err != nil {
				return nil, err
			}
		}
		now, err := term(ctx, s)
		if err != nil {
			return nil, err
		}
		r.mu.Lock()
		if r.mu.accepted == r.mu.synced {
			r.mu.term = now
		}
		r.mu.Unlock()
		return s.KeepAlive(ctx, released)
	})
}

// outageLogAfter is how long a request may take before an outage is logged. A leader election is
// shorter.
const outageLogAfter = 10 * time.Second

// logOutage logs a warning if done is not called within outageLogAfter, and another one when it
// finally is.
func (r *reconnecting) logOutage(ctx context.Context) (done func()) {
	start := time.Now()
	warning := time.AfterFunc(outageLogAfter, func() {
		r.log.Warn("the metadata service is not responding; file operations will block until it does")
	})
	return func() {
		if !warning.Stop() && ctx.Err() == nil {
			r.log.Warn("the metadata service is responding again", "after", time.Since(start).Round(time.Second))
		}
	}
}
