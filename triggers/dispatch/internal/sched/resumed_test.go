package sched

import (
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

func TestResumedEvents(t *testing.T) {
	const now, later = 100, 1000
	q := newTestQueue(map[string]Rule{"t": {Concurrency: 3, Batch: 10, BatchWait: 1, Order: fs.OrderFile}})
	pick := func(want string) []fs.Invocation {
		t.Helper()
		call := q.pick(now, true)
		if got := fmt.Sprint(idsOf(call)); got != want {
			t.Fatalf("the call has %s, want %s", got, want)
		}
		return call
	}
	postpone := func(call []fs.Invocation, delayed fs.InvocationID) {
		var again []fs.Invocation
		for _, next := range call {
			next.Event.Step++
			if next.ID == delayed {
				next.RetryAt = later
				q.Postpone([]fs.Invocation{next}, Wait{Reason: wait.Reason{Cause: wait.Function}, Until: later}, now)
			}
			again = append(again, next)
		}
		q.finish(call, again, 0, now)
	}

	q.Offer(inv(1, "t", 7), now)
	postpone(pick("[1]"), 0)
	transfer := pick("[1]")

	// New events of the same file run meanwhile, but their next calls wait.
	q.Offer(inv(2, "t", 7), now)
	q.Offer(inv(3, "t", 7), now)
	q.Offer(inv(4, "t", 8), now)
	postpone(pick("[2 3 4]"), 2)
	pick("[]")

	// New and resumed events have separate calls, and 3 must not overtake 2.
	postpone(transfer, 0)
	q.Offer(inv(5, "t", 9), now)
	q.finish(pick("[5]"), nil, 0, now)
	q.finish(pick("[1 4]"), nil, 0, now)
	pick("[]")

	q.Offer(fs.Invocation{ID: 6, Trigger: "t", Event: fs.Event{Type: fs.EventEvery}}, now)
	q.finish(pick("[6]"), nil, 0, now)
	q.finish(pick("[2 3]"), nil, 0, now)
	if lines := q.lane("t").lines; len(lines) > 0 || len(q.busy) > 0 {
		t.Errorf("these are left: %v, %v", lines, q.busy)
	}
}
