package sched

import (
	"fmt"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A slow function with a long backlog barely delays a fast one, whoever owns them.
func TestFairShareProtectsFastFunction(t *testing.T) {
	const places = 4
	for _, owner := range []uint32{0, 1} {
		q := newTestQueue(map[string]Rule{"slow": {Concurrency: 10}, "quick": {Concurrency: 10, Owner: owner}})
		wall := map[string]time.Duration{"slow": 2 * time.Second, "quick": 10 * time.Millisecond}
		left, id := map[string]int{}, fs.InvocationID(0)
		add := func(trigger string, n int, now int64) {
			left[trigger] += n
			for range n {
				id++
				q.Offer(inv(id, trigger, fs.Ino(id)), now)
			}
		}
		var running [][]fs.Invocation
		var ends []int64
		now := int64(1)
		step := func() {
			for i := 0; i < len(running); i++ {
				if call := running[i]; ends[i] <= now {
					q.lane(call[0].Trigger).estimate.learn(Usage{Wall: wall[call[0].Trigger]})
					q.finish(call, nil, 0, now)
					left[call[0].Trigger]--
					running, ends = append(running[:i], running[i+1:]...), append(ends[:i], ends[i+1:]...)
					i--
				}
			}
			for len(running) < places {
				q.free.LastSlot = len(running) == places-1
				call := q.pick(now, true)
				if call == nil {
					break
				}
				running, ends = append(running, call), append(ends, now+int64(wall[call[0].Trigger]))
			}
			now += int64(time.Millisecond)
		}
		until := func(what string, most time.Duration, holds func() bool) {
			t.Helper()
			begin := now
			for !holds() {
				step()
				if took := time.Duration(now - begin); took > most {
					t.Fatalf("%s: not within %v; %v are left", what, most, left)
				}
			}
		}
		add("slow", 300, now)
		until("some are done", 10*time.Second, func() bool { return left["slow"] < 298 })
		add("quick", 1, now)
		until("a lone event", 15*time.Millisecond, func() bool { return left["quick"] == 0 })
		add("quick", 300, now)
		until("many events", 4*time.Second, func() bool { return left["quick"] == 0 })
		slow := left["slow"]
		until("the slow ones go on", 3*time.Second, func() bool { return left["slow"] < slow })
	}
}

// Of two slow functions, the slower gets no more worker time.
func TestFairShareAmongSlowFunctions(t *testing.T) {
	q := newTestQueue(map[string]Rule{"slow": {Concurrency: 1}, "slower": {Concurrency: 1}})
	wall := map[string]time.Duration{"slow": 200 * time.Millisecond, "slower": 10 * time.Second}
	had := map[string]time.Duration{}
	id, now := fs.InvocationID(0), int64(1)
	for trigger := range wall {
		for range 1000 {
			id++
			q.Offer(inv(id, trigger, fs.Ino(id)), now)
		}
	}
	for range 500 { // with one slot
		call := q.pick(now, true)
		took := wall[call[0].Trigger]
		now += int64(took)
		had[call[0].Trigger] += took
		q.lane(call[0].Trigger).estimate.learn(Usage{Wall: took})
		q.finish(call, nil, 0, now)
	}
	if had["slower"] > had["slow"]*3/2 || had["slow"] > had["slower"]*3/2 {
		t.Errorf("worker time used: %v", had)
	}
}

// A trigger that was idle for long does not get all slots when it returns.
func TestIdleTimeEarnsNoCredit(t *testing.T) {
	q := newTestQueue(map[string]Rule{"a": {Concurrency: 10}, "b": {Concurrency: 10}})
	id, now := fs.InvocationID(0), int64(1)
	calls := func(triggers ...string) (got string) {
		for _, trigger := range triggers {
			id++
			q.Offer(inv(id, trigger, fs.Ino(id)), now)
		}
		for call := q.pick(now, true); call != nil; call = q.pick(now, true) {
			got += call[0].Trigger
			now += int64(time.Second)
			q.finish(call, nil, 0, now)
		}
		return got
	}
	for range 50 {
		calls("a")
	}
	if got := fmt.Sprint(calls("a", "a", "a", "b", "b", "b")); got != "bababa" && got != "ababab" {
		t.Errorf("turns: %s", got)
	}
}

// Calls that conflict with each other are serialized, and others are not.
func TestConflictingCallsAreSerialized(t *testing.T) {
	q := newTestQueue(map[string]Rule{"t": {Concurrency: 4}})
	id := fs.InvocationID(0)
	atOnce := func(conflicts int) int {
		for range 4 {
			id++
			q.Offer(inv(id, "t", fs.Ino(id)), 0)
		}
		var calls [][]fs.Invocation
		for call := q.pick(0, true); call != nil; call = q.pick(0, true) {
			calls = append(calls, call)
		}
		for _, call := range calls {
			q.lane("t").observe(conflicts)
			q.finish(call, nil, 0, 0)
		}
		return len(calls)
	}
	atOnce(1) // as when the first calls race to create an output folder
	for range 100 {
		if n := atOnce(0); n != 4 {
			t.Fatalf("%d at once", n)
		}
	}
	for range 3 {
		atOnce(3)
	}
	for i := range serialCalls - 10 {
		if n := atOnce(0); n != 1 {
			t.Fatalf("%d at once after %d calls", n, i)
		}
	}
	for range 20 {
		atOnce(0)
	}
	if n := atOnce(0); n != 4 {
		t.Errorf("in the end %d at once", n)
	}

	for range 3 {
		atOnce(3)
	}
	for _, step := range []struct {
		version string
		want    int
	}{{"", 1}, {"new", 4}} {
		q.Configure(map[string]Rule{"t": {Concurrency: 4, Version: step.version}})
		if n := atOnce(0); n != step.want {
			t.Errorf("version %q: %d at once", step.version, n)
		}
	}
}
