package sched

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

const sec = int64(time.Second)

// Calls and CPU time stay within the limits of a trigger and of its owner.
func TestLimits(t *testing.T) {
	q := newQueue()
	q.meters.ofOwner = []fs.Limit{{Kind: fs.LimitCPU, Amount: 10 * sec, Per: 100 * sec}}
	q.Configure(map[string]Rule{
		"few":    {Concurrency: 100, Order: fs.OrderNone, Limits: []fs.Limit{{Amount: 3, Per: 60 * sec}}},
		"a":      {Concurrency: 1, Order: fs.OrderNone, Owner: 7},
		"b":      {Concurrency: 1, Order: fs.OrderNone, Owner: 7},
		"others": {Concurrency: 1, Order: fs.OrderNone, Owner: 8},
		"roots":  {Concurrency: 1, Order: fs.OrderNone},
	})
	id := fs.InvocationID(0)
	offer := func(trigger string, n int) {
		for range n {
			id++
			i := inv(id, trigger, fs.Ino(id))
			i.Event.Time = 0
			q.Offer(i, 0)
		}
	}
	count := func(now int64) map[string]int {
		n := map[string]int{}
		for call := q.pick(now, true); call != nil; call = q.pick(now, true) {
			n[call[0].Trigger]++
			q.finish(call, nil, 0, now)
		}
		return n
	}
	offer("few", 5)
	if n := count(0)["few"]; n != 3 || q.NextWakeup() < 60*sec || q.NextWakeup() > 61*sec {
		t.Errorf("%d calls at once, the next at %d", n, q.NextWakeup())
	}
	if n := count(60*sec - sec/1000)["few"]; n != 0 {
		t.Errorf("%d calls too early", n)
	}
	if n := count(q.NextWakeup())["few"]; n != 2 || q.NextWakeup() != 0 {
		t.Errorf("%d calls after the window, the next at %d", n, q.NextWakeup())
	}

	// One call of a exceeds the owner's limit. Then b, of the same owner, waits, and other owners
	// do not.
	offer("a", 1)
	call := q.pick(1000*sec, true)
	q.finish(call, nil, 25*sec, 1000*sec)
	offer("a", 1)
	offer("b", 1)
	offer("others", 1)
	offer("roots", 2)
	if n := count(1000 * sec); n["others"] != 1 || n["roots"] != 2 || n["a"]+n["b"] != 0 {
		t.Errorf("with the owner's time used up: %v", n)
	}
	if at := q.NextWakeup(); at < 1250*sec || at > 1251*sec {
		t.Errorf("25 s at 10 s in 100: the next at %v", time.Duration(at))
	}
	if n := count(q.NextWakeup()); n["a"] != 1 || n["b"] != 1 {
		t.Errorf("after the debt is paid: %v", n)
	}

	// A changed limit starts afresh; an unchanged one keeps its usage.
	offer("few", 10)
	count(2000 * sec)
	rules := q.rules
	q.Configure(rules)
	if n := count(2000 * sec)["few"]; n != 0 {
		t.Errorf("%d calls after reconfiguring with the same rules", n)
	}
	rules["few"] = Rule{Concurrency: 100, Order: fs.OrderNone, Limits: []fs.Limit{{Amount: 5, Per: 60 * sec}}}
	q.Configure(rules)
	if n := count(2000 * sec)["few"]; n != 5 {
		t.Errorf("%d calls under the new limit", n)
	}
}

// For any workload, no window exceeds the limit, and busy functions use most of it.
func TestLimitHolds(t *testing.T) {
	seed := testkit.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	for range 300 {
		calls := fs.Limit{Amount: 1 + rng.Int64N(40), Per: sec * (1 + rng.Int64N(100))}
		cpu := fs.Limit{Kind: fs.LimitCPU, Amount: sec * (1 + rng.Int64N(40)), Per: sec * (1 + rng.Int64N(100))}
		longest := cpu.Amount / reserveDivisor
		// Only calls that are short beside the window can fill it. All running calls might end in
		// one window, so each one's reservation counts for as long as it runs.
		fills := rng.IntN(2) == 0
		if fills {
			longest = min(longest, cpu.Per/16)
		}

		s := simulate(rng, []fs.Limit{calls, cpu}, rng.Int64N(longest)+1, fills || rng.IntN(3) == 0)
		if most := worst(s.begun, calls.Per); most > calls.Amount {
			t.Fatalf("seed %d: %d calls in one window, limit %+v", seed, most, calls)
		}
		if most := worst(s.used, cpu.Per); most > cpu.Amount {
			t.Fatalf("seed %d: %v of CPU in one window, limit %+v", seed, time.Duration(most), cpu)
		}
		share := max(float64(len(s.begun))/(float64(calls.Amount)*float64(s.end)/float64(calls.Per)),
			s.total/(float64(cpu.Amount)*float64(s.end)/float64(cpu.Per)))
		if fills && share < 0.7 {
			t.Errorf("seed %d: a backlog uses only %.2f of the limits %+v and %+v", seed, share, calls, cpu)
		}
		if s.remembered > 2*buckets+10 {
			t.Errorf("seed %d: %d buckets are kept", seed, s.remembered)
		}
	}
}

// use is an amount used at a time, ns.
type use struct{ at, n int64 }

type simulation struct {
	begun, used []use
	end         int64
	total       float64 // ns of CPU
	remembered  int
}

// simulate runs two functions of one owner under its limits. Each call uses up to most ns of CPU.
// With steady, there is always a backlog.
func simulate(rng *rand.Rand, limits []fs.Limit, most int64, steady bool) *simulation {
	q := newQueue()
	q.meters.ofOwner = limits
	r := Rule{Concurrency: 5, Order: fs.OrderNone, Owner: 7, CPU: most}
	q.Configure(map[string]Rule{"a": r, "b": r})
	type running struct {
		call []fs.Invocation
		end  int64
		cpu  int64
	}
	var list []running
	s := &simulation{}
	per := max(limits[0].Per, limits[1].Per)
	id := fs.InvocationID(0)
	for now := int64(1); now < 20*per; {
		for len(q.lane("a").items)+len(q.lane("b").items) < 20 && (steady || rng.IntN(3) > 0) {
			id++
			i := inv(id, []string{"a", "b"}[rng.IntN(2)], fs.Ino(id))
			i.Event.Time = 0
			q.Offer(i, now)
		}
		for call := q.pick(now, true); call != nil; call = q.pick(now, true) {
			cpu := rng.Int64N(most) + 1
			list = append(list, running{call, now + cpu, cpu})
			s.begun = append(s.begun, use{now, 1})
		}
		next := now + 1 + rng.Int64N(per/10)
		if at := q.NextWakeup(); steady && at > now {
			next = at
		}
		first := -1
		for i := range list {
			if list[i].end <= next && (first < 0 || list[i].end < list[first].end) {
				first = i
			}
		}
		if first < 0 {
			now = next
			continue
		}
		x := list[first]
		list = slices.Delete(list, first, first+1)
		now = max(now, x.end)
		q.finish(x.call, nil, x.cpu, now)
		s.used = append(s.used, use{now, x.cpu})
		s.total += float64(x.cpu)
		s.end = now
		for _, a := range q.meters.owners[7] {
			s.remembered = max(s.remembered, len(a.spent))
		}
	}
	return s
}

// worst returns the highest usage in any window of length per.
func worst(list []use, per int64) (most int64) {
	sum, from := int64(0), 0
	for _, u := range list {
		for sum += u.n; u.at-list[from].at >= per; from++ {
			sum -= list[from].n
		}
		most = max(most, sum)
	}
	return most
}

// Memory does not grow with the limit, and nearly all of the limit is usable in every window.
func TestLargeLimit(t *testing.T) {
	l := fs.Limit{Amount: 100_000, Per: 100 * sec}
	m, n := newMeter([]fs.Limit{l}), 0
	for now := int64(0); now < 10*l.Per; now += sec / 2000 { // twice the allowed rate
		if m.wait(demand{}, now) == 0 {
			m.begin(demand{}, now)
			n++
		}
		if len(m[0].spent) > buckets+1 {
			t.Fatalf("%d buckets are kept", len(m[0].spent))
		}
	}
	if n < 980_000 || n > 1_000_000 {
		t.Errorf("%d calls in ten windows", n)
	}
}

// Cheap functions do not starve an expensive one of the same owner.
func TestOwnerQuotaDoesNotStarve(t *testing.T) {
	q := newQueue()
	q.meters.ofOwner = []fs.Limit{{Kind: fs.LimitCPU, Amount: 10 * sec, Per: 100 * sec}}
	r := Rule{Concurrency: 1, Order: fs.OrderNone, Owner: 7}
	q.Configure(map[string]Rule{"little": r, "much": r})
	use, done := map[string]int64{"little": sec / 2, "much": 6 * sec}, map[string]int{}
	id := fs.InvocationID(0)
	for now := int64(1); now < 2000*sec; now = max(now+sec/2, q.NextWakeup()) {
		for name := range use {
			id++
			i := inv(id, name, fs.Ino(id))
			i.Event.Time = 0
			q.Offer(i, now)
		}
		for call := q.pick(now, true); call != nil; call = q.pick(now, true) {
			done[call[0].Trigger]++
			q.finish(call, nil, use[call[0].Trigger], now)
		}
	}
	if done["much"] < 10 || done["little"] < 10 {
		t.Errorf("calls in 20 windows: %v", done)
	}
}
