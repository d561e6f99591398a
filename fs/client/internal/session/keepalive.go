package session

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// KeepAlive implements fs.Meta. What was accepted is committed first: the less is in doubt when the service goes away.
func (l *reconnecting) KeepAlive(ctx context.Context, released []fs.Orphan) ([]fs.Orphan, error) {
	defer l.logOutage(ctx)()
	return retry(ctx, l, func(s fs.Meta) ([]fs.Orphan, error) {
		if !l.upToDate() {
			if err := l.confirmInBackground(ctx, s); err != nil {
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

// outageLogAfter is how long the service may be silent before the log hears of it: that another node takes the lead is quicker.
const outageLogAfter = 10 * time.Second

// logOutage tells the log if a question is not answered, and when it is. The function that it returns is called then.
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
