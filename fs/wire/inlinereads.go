package wire

import "time"

// inlineReads lets the reader of a connection serve a small read of a shard itself, without first
// starting another reader, which would wake a thread. It does so while the recent requests were all
// small and fast. If a disk then hangs, a watchdog starts the other reader, so the connection's
// next request waits for at most two watchPeriods.
//
// Measured gain: see "Fast paths" in bench/README.md.
//
// The connection's lock guards it.
type inlineReads struct {
	credit  int    // rises with each small and fast reply, and falls with any other
	count   uint64 // requests that a reader has served itself
	watched bool   // the watchdog's timer runs
}

const (
	minCredit, maxCredit = 8, 32

	maxInlineReply = 32 << 10
	maxInlineTime  = 200 * time.Microsecond
	watchPeriod    = 10 * time.Millisecond
)

// served records a request that has ended, with the size of its reply's bulk data.
func (in *inlineReads) served(size int, took time.Duration) {
	if size == 0 || size > maxInlineReply || took > maxInlineTime {
		in.credit = max(in.credit-minCredit, 0)
		return
	}
	in.credit = min(in.credit+1, maxCredit)
}

// servesInlineLocked reports whether a request is likely to be served before another arrives, so
// that no other goroutine need read meanwhile. Only the reader may call it.
func (c *serverConn) servesInlineLocked(r *request) bool {
	alone := len(c.running) == 1 && c.rd.Buffered() == 0
	if r.head.method != mShardGet || c.inline.credit < minCredit || !alone {
		return false
	}

	c.inline.count++
	if !c.inline.watched {
		c.watchLocked()
	}
	return true
}

// watchLocked starts another reader if the present one is still in the same request after a period.
func (c *serverConn) watchLocked() {
	c.inline.watched = true
	seen := c.inline.count
	time.AfterFunc(watchPeriod, func() {
		c.mu.Lock()
		defer c.mu.Unlock()

		c.inline.watched = false
		switch {
		case c.inline.count != seen:
			c.watchLocked()
		case !c.reading && c.err == nil && !c.draining:
			c.startReaderLocked()
		}
	})
}
