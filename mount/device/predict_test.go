package device

import (
	"testing"
	"time"
)

func TestQuick(t *testing.T) {
	const opLookup = 1
	for _, c := range []struct {
		what  string
		op    uint32
		every int // one request in this many is slow
		takes time.Duration
		quick bool
	}{
		{"all in memory", opLookup, 1, 10 * time.Microsecond, true},
		{"a busy machine", opLookup, 20, 3 * time.Millisecond, true},
		{"the leader is elsewhere", opLookup, 2, 200 * time.Microsecond, false},
		{"a few from a slow disk", opLookup, 10, 10 * time.Millisecond, false},
		{"a few reads from a quick disk", opRead, 10, 200 * time.Microsecond, false},
	} {
		var p predictor
		for i := range 1000 {
			if i%c.every == 0 {
				p.recordLatency(c.op, c.takes)
			} else {
				p.recordLatency(c.op, time.Microsecond)
			}
			if i > 100 && p.quick(c.op) != c.quick || !p.quick(opIoctl) {
				t.Fatalf("%s: after %d requests quick is %v, of another kind %v", c.what, i, p.quick(c.op),
					p.quick(opIoctl))
			}
		}
		for range topScore {
			p.recordLatency(c.op, time.Microsecond)
		}
		if !p.quick(c.op) {
			t.Errorf("%s: the score does not decay", c.what)
		}
	}
}

func TestQueueGetsMoreWorkers(t *testing.T) {
	for cpus, want := range map[int]bool{2: true, 16: false} {
		p := predictor{cpus: cpus}
		for range 100 {
			p.recordQueue(true)
		}
		if p.quick(opRead) != want {
			t.Errorf("%d processors: one worker serves a long queue alone: %v", cpus, !want)
		}
		p.recordQueue(false)
		if !p.quick(opRead) {
			t.Errorf("%d processors: other workers are woken without a queue", cpus)
		}
	}
}

// TestSpinsOnlyWhenItPays checks that a worker stops spinning when that is useless, resumes when it
// helps, and never spins on a single CPU.
func TestSpinsOnlyWhenItPays(t *testing.T) {
	of1000 := func(p *predictor, comes bool) (n int) {
		for range 1000 {
			if p.shouldSpin() {
				p.recordSpin(comes)
				n++
			}
		}
		return n
	}
	p := &predictor{cpus: 2}
	if misses, pays, alone := of1000(p, false), of1000(p, true), of1000(&predictor{cpus: 1}, true); misses > 25 ||
		pays < 900 || alone > 0 {
		t.Errorf("spins per 1000 requests: %d when useless, %d when useful, %d on a single CPU", misses, pays, alone)
	}
}
