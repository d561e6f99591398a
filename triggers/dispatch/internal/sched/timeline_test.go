package sched

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// The timeline stays small however many invocations it covers. None seems older than it is, or much
// younger.
func TestTimelineIsBounded(t *testing.T) {
	rng := testkit.Rand(t)
	q, now := newQueue(), int64(1e18)
	seen := make([]int64, 200_000)
	for i := range seen {
		now += rng.Int64N(int64(time.Second)) >> rng.IntN(20)
		seen[i] = now
		q.Arrived(fs.InvocationID(i+1), now)
	}
	if n := len(q.timeline.marks); n > 10_000 {
		t.Errorf("%d marks", n)
	}
	for i, at := range seen {
		got := q.timeline.queuedAt(&fs.Invocation{ID: fs.InvocationID(i + 1)})
		if got < at || got-at > (now-at)/markPrecision {
			t.Fatalf("an invocation of age %v seems to be of age %v", time.Duration(now-at), time.Duration(now-got))
		}
	}
}
