package console

import (
	"context"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Nearly all that pages show follows from the metadata. While that stays the same, an open page
// asks only whether it still does, and repeats its queries as seldom as their cost demands.

const (
	// quietAfter is how long pages keep their usual pace after a change. By then they have
	// asked for the states of their files again, and the flow draws no function as busy for it.
	quietAfter = max(maxIdle, busyFor) + 2*refreshEvery
	// Then a page rests for quietFactor times what it took, and at most for maxQuiet. That is how
	// late it shows what is not in the metadata, such as the start of a call that has waited.
	quietFactor = 300
	maxQuiet    = 10 * time.Second

	// settledAfter is the time after a change in which a file can come to need a person by waiting:
	// a stray does so after a minute.
	settledAfter = 70 * time.Second

	// changeAge is how long streams share one request for the position of the metadata.
	changeAge = 200 * time.Millisecond
)

// changes knows since when the metadata has stayed the same.
type changes struct {
	status shared[fs.MetaStatus]

	mu      sync.Mutex
	applied uint64    // the raft index that was seen last
	since   time.Time // when it was seen first
}

// observe notes a position of the metadata, and returns since when that is known.
func (c *changes) observe(applied uint64) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if applied != c.applied || c.since.IsZero() {
		c.applied, c.since = applied, time.Now()
	}
	return c.since
}

// lastChange returns a time since which neither the metadata has changed, nor a user has acted.
func (s *Server) lastChange(ctx context.Context) time.Time {
	c := &s.changes
	c.mu.Lock()
	isBusy := time.Since(c.since) < refreshEvery
	c.mu.Unlock()
	if isBusy { // the request would make the leader end its batch of Txs
		return time.Now()
	}

	ctx, cancel := context.WithTimeout(ctx, changeAge)
	defer cancel()
	st, err := c.status.get(ctx, time.Now().Add(-changeAge))
	if err != nil {
		return time.Now()
	}
	return latest(c.observe(st.Applied), *s.acted.Load())
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// renderBy ends the rest of a stream's page at some time, at the latest.
func (r *request) renderBy(t time.Time) {
	if t.Before(r.memory.rested) {
		r.memory.rested = t
	}
}

// isSettled reports whether a query about files that need a person would have the same result as
// the one that began at some time.
func (r *request) isSettled(begun time.Time) bool {
	return begun.Sub(r.memory.changed) > settledAfter
}
