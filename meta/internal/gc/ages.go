package gc

import "time"

// Ages measures how long things have waited for their end. It uses the monotonic clock, so that
// neither a jump of this node's clock nor a wrong one on another machine ends anything early. Only
// the first round believes their dates, or a node that restarts often would end nothing.
//
// The zero value is ready for use. It is not safe for concurrent use.
type Ages[K comparable] struct {
	last, next map[K]time.Time // since when each has waited
}

// Of returns the age of a thing. dated is its age by the wall clock.
func (a *Ages[K]) Of(key K, dated time.Duration) time.Duration {
	since, known := a.last[key]
	if a.last == nil {
		since = time.Now().Add(-max(dated, 0))
	} else if !known {
		since = time.Now()
	}
	if a.next == nil {
		a.next = map[K]time.Time{}
	}
	a.next[key] = since
	return time.Since(since)
}

// EndRound forgets the things that Of has not been asked about since the last call.
func (a *Ages[K]) EndRound() {
	a.last, a.next = a.next, nil
	if a.last == nil {
		a.last = map[K]time.Time{}
	}
}

// IsKnownSince reports whether the last round has had a thing that began to wait before a moment.
func (a *Ages[K]) IsKnownSince(key K, moment time.Time) bool {
	since, known := a.last[key]
	return known && since.Before(moment)
}
