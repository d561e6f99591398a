package wire

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// callContext is the context of a request on the server. It is a custom type so that a handler that
// never calls Done costs no channel and no timer.
type callContext struct {
	deadline time.Time   // zero if there is none; immutable
	conn     *serverConn // that the request came on; immutable

	mu    sync.Mutex
	err   error
	done  chan struct{} // created on demand
	timer *time.Timer
	after map[*func()]struct{}
}

func newCallContext(timeout time.Duration) *callContext {
	c := &callContext{}
	if timeout > 0 {
		c.deadline = time.Now().Add(timeout)
	}
	return c
}

// Deadline implements context.Context.
func (c *callContext) Deadline() (time.Time, bool) { return c.deadline, !c.deadline.IsZero() }

// Value implements context.Context. Its keys are fs.CallerKey and operatorKey.
func (c *callContext) Value(key any) any {
	switch {
	case c.conn == nil:
	case key == fs.CallerKey{}:
		return c.conn.caller()
	case key == operatorKey{}:
		return isOperator(c.conn.cred)
	}
	return nil
}

// Err implements context.Context.
func (c *callContext) Err() error {
	c.mu.Lock()
	late := c.err == nil && !c.deadline.IsZero() && !time.Now().Before(c.deadline)
	err := c.err
	c.mu.Unlock()
	if late {
		c.end(context.DeadlineExceeded)
		return context.DeadlineExceeded
	}
	return err
}

// Done implements context.Context.
func (c *callContext) Done() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done == nil {
		c.done = make(chan struct{})
		if c.err != nil {
			close(c.done)
		} else {
			c.watchLocked()
		}
	}
	return c.done
}

// AfterFunc lets package context propagate cancellation without a goroutine.
func (c *callContext) AfterFunc(f func()) (stop func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		go f()
		return func() bool { return false }
	}
	if c.after == nil {
		c.after = make(map[*func()]struct{})
	}
	key := &f
	c.after[key] = struct{}{}
	c.watchLocked()
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		_, waiting := c.after[key]
		delete(c.after, key)
		return waiting
	}
}

func (c *callContext) watchLocked() {
	if c.timer == nil && !c.deadline.IsZero() {
		c.timer = time.AfterFunc(time.Until(c.deadline), func() { c.end(context.DeadlineExceeded) })
	}
}

// end cancels the context with err, unless it has already ended.
func (c *callContext) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return
	}
	c.err = err
	if c.done != nil {
		close(c.done)
	}
	if c.timer != nil {
		c.timer.Stop()
	}
	for f := range c.after {
		go (*f)()
	}
	c.after = nil
}
