package client

import (
	"context"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
)

// writeBacks holds the requests of WriteBackNow.
type writeBacks struct {
	requested chan struct{}                 // holds a token after a request
	next      atomic.Pointer[chan struct{}] // closed at the end of the next write-back to begin
}

func (w *writeBacks) init() {
	w.requested = make(chan struct{}, 1)
	w.next.Store(new(make(chan struct{})))
}

// WriteBackNow makes Run commit all buffered writes, however young they are. It does not block. The
// channel is closed when each of those writes is committed or has failed, unless Run ends first.
func (c *Client) WriteBackNow() <-chan struct{} {
	done := *c.writeBacks.next.Load()
	select {
	case c.writeBacks.requested <- struct{}{}:
	default:
	}
	return done
}

// writeBackOnRequest serves WriteBackNow until ctx ends.
func (c *Client) writeBackOnRequest(ctx context.Context) {
	for {
		select {
		case <-c.writeBacks.requested:
		case <-ctx.Done():
			return
		}

		done := *c.writeBacks.next.Swap(new(make(chan struct{})))
		c.writeBack(ctx, (*file).hasUncommitted)
		if ctx.Err() == nil {
			close(done)
		}
	}
}

// writeBackOld flushes files whose oldest unflushed write is older than writeBackAfter.
func (c *Client) writeBackOld(ctx context.Context) {
	old := c.o.Clock() - int64(writeBackAfter)
	c.writeBack(ctx, func(f *file) bool { return f.dirtySince(old) })
}

// writeBack flushes the chosen files.
func (c *Client) writeBack(ctx context.Context, chosen func(*file) bool) {
	for _, f := range c.getFiles(chosen) {
		err := f.commit(ctx, flushOptions{wait: fs.Committed})
		switch {
		case fs.KindOf(err) == fs.KindQuota && c.budget.Exhausted(): // functions and uploads share it
			f.failForQuota(ctx, err)
		case err != nil && ctx.Err() == nil && fs.KindOf(err) != fs.KindLockLost:
			c.o.Log.Warn("write-back failed; the data stays in memory until the next fsync or close",
				"ino", f.ino, "err", err)
		}
		c.putAndDiscard(ctx, f)
	}
}
