package session

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// requestMutex is a mutex that is held during requests. Its waiters take turns in order, and may
// give up. The zero value is unlocked.
type requestMutex struct {
	once sync.Once
	held chan struct{}
}

func (m *requestMutex) token() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

func (m *requestMutex) Lock()   { m.token() <- struct{}{} }
func (m *requestMutex) Unlock() { <-m.token() }

// lockUnlessEnded is like Lock, but fails if it has to wait and ctx ends first.
func (m *requestMutex) lockUnlessEnded(ctx context.Context) error {
	select {
	case m.token() <- struct{}{}:
		return nil
	default:
	}
	select {
	case m.token() <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fs.E("lock", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
}
