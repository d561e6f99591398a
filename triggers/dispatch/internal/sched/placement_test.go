package sched

import (
	"testing"
	"time"
)

// Each row is a call and the node that should run it. The first node is the leader.
func TestChoose(t *testing.T) {
	free := Node{Slots: 4, CPUs: 4, Idle: 1, Quiet: true}
	with := func(change func(s *Node)) Node { s := free; change(&s); return s }
	full := with(func(s *Node) { s.Slots, s.Running = 0, 4 })
	busy := with(func(s *Node) { s.Running, s.Idle, s.Quiet = 4, 0, false })
	near := func(bytes int64) Node { return with(func(s *Node) { s.Near = bytes }) }
	const mb = 1 << 20
	for _, x := range []struct {
		name  string
		call  Job
		spots []Node
		want  int
	}{
		{"alone", Job{CPU: time.Second}, []Node{busy}, 0},
		{"all nodes free: stay on the leader", Job{CPU: time.Second}, []Node{free, free}, 0},
		{"a short call stays, however busy this node is", Job{CPU: 100 * time.Microsecond}, []Node{busy, free}, 0},
		{"a long call goes to a free CPU", Job{CPU: 100 * time.Millisecond}, []Node{busy, busy, free}, 2},
		{"other programs' load counts too", Job{CPU: time.Second}, []Node{with(func(s *Node) { s.Idle = 0 }), free}, 1},
		{"no local slot: even a short call moves", Job{CPU: time.Microsecond}, []Node{full, free}, 1},
		{"no remote slot", Job{CPU: time.Second}, []Node{busy, full}, 0},
		{"no slot anywhere: wait", Job{CPU: time.Second}, []Node{full, full}, -1},
		{
			"prefer the node with most of the data", Job{Bytes: 100 * mb, Read: 1},
			[]Node{near(10 * mb), near(40 * mb), near(50 * mb)}, 2,
		},
		{"equal data: stay on the leader", Job{Bytes: 100 * mb, Read: 1}, []Node{near(50 * mb), near(50 * mb)}, 0},
		{"a small file is not worth a remote call", Job{Bytes: 4096, Read: 1}, []Node{free, near(4096)}, 0},
		{"nor is one of which little is read", Job{Bytes: 100 * mb, Read: 0.0001}, []Node{free, near(100 * mb)}, 0},
		{"locality can outweigh load", Job{CPU: 10 * time.Millisecond, Bytes: 100 * mb, Read: 1},
			[]Node{free, with(func(s *Node) { s.Near, s.Running = 100*mb, 4 })}, 1},
		{"idle-time work prefers an idle node", Job{Idle: true}, []Node{busy, busy, free}, 2},
		{"aged idle-time work runs anywhere", Job{Idle: true, CPU: time.Second}, []Node{full, busy}, 1},
		{
			"prefer more CPUs at equal load", Job{CPU: time.Second},
			[]Node{busy, busy, with(func(s *Node) { s.Running, s.CPUs = 4, 16 })}, 2,
		},
	} {
		if got := x.call.Choose(x.spots); got != x.want {
			t.Errorf("%s: got node %d, want %d", x.name, got, x.want)
		}
	}
}

// A function's estimate follows its calls.
func TestEstimate(t *testing.T) {
	var u estimate
	if u.light() {
		t.Error("a function without a finished call counts as short")
	}
	u.learn(Usage{})
	if u.known {
		t.Error("a call that did not run changed the estimate")
	}
	for range 20 {
		u.learn(Usage{CPU: time.Millisecond, Wall: 2 * time.Millisecond, Read: 10, Size: 100})
	}
	if !u.light() || u.cpu != time.Millisecond || u.read < 0.09 || u.read > 0.11 {
		t.Errorf("%+v", u)
	}
	for range 20 {
		u.learn(Usage{CPU: time.Second, Wall: time.Second, Read: 1000, Size: 100})
	}
	if u.light() || u.cpu < 900*time.Millisecond || u.read < 0.9 || u.read > 1 {
		t.Errorf("%+v", u)
	}
}
