package sched

import (
	"testing"
	"time"
)

func TestCallsAvoidASlowNode(t *testing.T) {
	var u estimate
	finish := func(node string, times ...time.Duration) {
		for i := range paceCalls {
			cpu := times[i%len(times)]
			u.learn(Usage{Node: node, CPU: cpu, Wall: cpu})
		}
	}
	choose := func(fastSlots int) int {
		w := Job{CPU: u.cpu, Slow: u.paces.slowNodes()}
		return w.Choose([]Node{{Slots: 4, CPUs: 4, Idle: 1}, {ID: "fast", Slots: fastSlots, CPUs: 4, Idle: 1}})
	}

	finish("fast", 100*time.Millisecond)
	finish("", 10*time.Second, 150*time.Millisecond)
	if choose(4) != 0 {
		t.Error("large files have made the leader seem slow")
	}

	finish("", time.Second)
	if choose(4) != 1 {
		t.Error("a call stays on the slow leader")
	}
	if choose(0) != 0 {
		t.Error("the slow leader stays idle while the other node is full")
	}

	u.learn(Usage{CPU: 100 * time.Millisecond, Wall: 100 * time.Millisecond})
	if choose(4) != 0 {
		t.Error("the leader has recovered, and gets no calls")
	}
}
