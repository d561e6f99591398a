package raftlog

import (
	"testing"
	"time"
)

func TestThrift(t *testing.T) {
	for answers, want := range map[string]bool{ // l: late, n: needed, _: a while passes
		"": false, "lllnlllnlll": false, "nllll": true, "llllllln": false, "llllll_": false, "llll_llll": true,
	} {
		now := time.Now()
		th := thrift{since: now}
		for _, a := range answers {
			if a == '_' {
				now = now.Add(2 * thriftLasts)
			} else {
				th.answered(a == 'n')
			}
			th.pauses(now)
		}
		if th.pauses(now) != want {
			t.Errorf("after %q it pauses: %v", answers, !want)
		}
	}
}
