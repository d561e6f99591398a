package client

import (
	"context"
	"math"

	"github.com/wakefs/wakefs/fs"
)

// WriteBackNow makes Run commit all buffered writes, however young they are. It does not block.
func (c *Client) WriteBackNow() {
	select {
	case c.writeBacks <- struct{}{}:
	default:
	}
}

// writeBackOnRequest serves WriteBackNow until ctx ends.
func (c *Client) writeBackOnRequest(ctx context.Context) {
	for {
		select {
		case <-c.writeBacks:
			c.writeBack(ctx, math.MaxInt64)
		case <-ctx.Done():
			return
		}
	}
}

// writeBack flushes files whose oldest unflushed write was made before the time old.
func (c *Client) writeBack(ctx context.Context, old int64) {
	for _, f := range c.getFiles(func(f *file) bool { return f.dirtySince(old) }) {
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
