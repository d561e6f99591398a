package raftlog

import (
	"sync/atomic"
	"time"
)

// thrift spares a member that commits do not wait for a message and a sync for each entry. A commit takes a majority: who answers when that is
// there, again and again, gets what comes within a pause at once. If one of the quicker ones stalls, a commit waits for the end of that
// pause at most, and then this member is needed again.
type thrift struct {
	late  atomic.Int32 // answers in a row that nobody needed
	since time.Time    // when it last had a chance to be among the first; for the goroutine that sends
}

const (
	thriftAfter = 4 // late answers
	thriftPause = 10 * time.Millisecond
	// thriftLasts is how long until it is tried who is quicker by now.
	thriftLasts = 2 * time.Second
)

// answered takes note of an answer to entries.
func (t *thrift) answered(needed bool) {
	if needed {
		t.late.Store(0)
	} else {
		t.late.Add(1)
	}
}

// pauses tells whether the member's next entries are to wait.
func (t *thrift) pauses(now time.Time) bool {
	if now.Sub(t.since) > thriftLasts {
		t.since = now
		t.late.Store(0)
	}
	return t.late.Load() >= thriftAfter
}
