package session

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// KeepAlive implements fs.Meta. What was accepted is committed first: the less is in doubt when the service goes away.
func (l *lasting) KeepAlive(ctx context.Context, released []fs.Orphan) ([]fs.Orphan, error) {
	defer l.watch(ctx)()
	return again(ctx, l, func(s fs.Meta) ([]fs.Orphan, error) {
		if !l.settled() {
			if err := l.settleAside(ctx, s); err != nil {
				return nil, err
			}
		}
		now, err := term(ctx, s)
		if err != nil {
			return nil, err
		}
		l.mu.Lock()
		if l.mu.accepted == l.mu.settled {
			l.mu.term = now
		}
		l.mu.Unlock()
		return s.KeepAlive(ctx, released)
	})
}

// tellAfter is how long the service may be silent before the log hears of it: that another node takes the lead is quicker.
const tellAfter = 10 * time.Second

// watch tells the log if a question is not answered, and when it is. The function that it returns is called then.
func (l *lasting) watch(ctx context.Context) (answered func()) {
	asked := time.Now()
	silent := time.AfterFunc(tellAfter, func() {
		l.log.Warn("the metadata does not answer; programs that use files wait until it does")
	})
	return func() {
		if !silent.Stop() && ctx.Err() == nil {
			l.log.Warn("the metadata answers again", "after", time.Since(asked).Round(time.Second))
		}
	}
}
