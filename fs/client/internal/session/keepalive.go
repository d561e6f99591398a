package session

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// KeepAlive implements fs.Meta. It first confirms the accepted Txs, so that fewer are in doubt if
// the service becomes unreachable.
func (l *reconnecting) KeepAlive(ctx context.Context, released []fs.Orphan) ([]fs.Orphan, error) {
	defer l.logOutage(ctx)()
	return retry(ctx, l, func(s fs.Meta) ([]fs.Orphan, error) {
		if !l.upToDate() {
			if err := l.confirmQuietly(ctx, s); err != nil {
				return nil, err
			}
		}
		now, err := term(ctx, s)
		if err != nil {
			return nil, err
		}
		l.mu.Lock()
		if l.mu.accepted == l.mu.synced {
			l.mu.term = now
		}
		l.mu.Unlock()
		return s.KeepAlive(ctx, released)
	})
}

// outageLogAfter is how long a request may take before an outage is logged. A leader election is
// shorter.
const outageLogAfter = 10 * time.Second

// logOutage logs a warning if done is not called within outageLogAfter, and another one when it
// finally is.
func (l *reconnecting) logOutage(ctx context.Context) (done func()) {
	start := time.Now()
	warning := time.AfterFunc(outageLogAfter, func() {
		l.log.Warn("the metadata does not answer; programs that use files wait until it does")
	})
	return func() {
		if !warning.Stop() && ctx.Err() == nil {
			l.log.Warn("the metadata answers again", "after", time.Since(start).Round(time.Second))
		}
	}
}
