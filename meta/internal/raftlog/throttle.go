package raftlog

import (
	"sync/atomic"
	"time"
)

// throttle batches the replication to a follower that commits do not wait for, which saves it a
// message and an fsync per entry. With three nodes on one machine and 16 writers, 27 % more small
// files are created per second; other workloads gain 1 to 8 %.
//
// A follower whose responses keep arriving after the quorum's is sent one request per
// throttlePause. If one of the faster members stalls, a commit waits for at most the rest of that
// pause, and the follower is then no longer throttled.
type throttle struct {
	late  atomic.Int32 // consecutive responses that arrived after the quorum
	since time.Time    // when it was last given a chance to be fast; owned by the sender
}

const (
	throttleAfter = 4 // late responses
	throttlePause = 10 * time.Millisecond
	// throttleRetry is how often the throttle is lifted, to find out which follower is faster now.
	throttleRetry = 2 * time.Second
)

// observe records a response to entries, and whether the quorum needed it.
func (t *throttle) observe(needed bool) {
	if needed {
		t.late.Store(0)
	} else {
		t.late.Add(1)
	}
}

// shouldPause reports whether the follower's next entries should wait.
func (t *throttle) shouldPause(now time.Time) bool {
	if now.Sub(t.since) > throttleRetry {
		t.since = now
		t.late.Store(0)
	}
	return t.late.Load() >= throttleAfter
}
