package raftlog

import (
	"testing"
	"time"
)

func TestThrottle(t *testing.T) {
	for responses, want := range map[string]bool{ // l: late, n: needed, _: time passes
		"": false, "lllnlllnlll": false, "nllll": true, "llllllln": false, "llllll_": false, "llll_llll": true,
	} {
		now := time.Now()
		th := throttle{since: now}
		for _, a := range responses {
			if a == '_' {
				now = now.Add(2 * throttleRetry)
			} else {
				th.observe(a == 'n')
			}
			th.shouldPause(now)
		}
		if th.shouldPause(now) != want {
			t.Errorf("after %q it pauses: %v", responses, !want)
		}
	}
}
