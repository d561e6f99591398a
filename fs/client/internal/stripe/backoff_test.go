package stripe

import (
	"testing"
	"time"
)

func TestBackoffSchedule(t *testing.T) {
	var b backoff
	now := time.Now()
	period := func(want time.Duration) {
		t.Helper()
		b.fail(now)
		b.fail(now.Add(want / 2)) // a request that was already in flight
		if !b.active(now.Add(want-1)) || b.active(now.Add(want)) {
			t.Fatalf("the backoff lasts %v, want %v", b.period.Load().until.Sub(now), want)
		}
		now = now.Add(want)
	}
	for _, seconds := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
		period(seconds * time.Second)
	}
	b.fail(now)
	b.reset()
	if b.active(now) {
		t.Fatal("the backoff is still active after a success")
	}
	period(time.Second)
}
