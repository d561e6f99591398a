package sched

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

func TestRenewedWaitForClusterNeedsAttention(t *testing.T) {
	const second, hour = int64(time.Second), int64(time.Hour)
	q := newQueue()
	q.known[1] = true
	for now := second; now <= hour; now += second {
		q.Postpone([]fs.Invocation{{ID: 1, Trigger: "f"}}, Wait{Reason: wait.Reason{Cause: wait.Cluster}, Until: now + second}, now)
	}

	if w, ok := q.LongestWait("f", hour); !ok || w.Since != second {
		t.Errorf("after an hour without a worker: %+v, %v", w, ok)
	}
	if w, ok := q.LongestWait("f", 2*hour); ok {
		t.Errorf("while its long call runs: %+v", w)
	}
}
