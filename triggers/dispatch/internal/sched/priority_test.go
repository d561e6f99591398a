package sched

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

func ofPass(id fs.InvocationID, trigger string, ino fs.Ino) fs.Invocation {
	x := inv(id, trigger, ino)
	x.Event.Pass = fs.PassOfOne + 1
	return x
}

// oneByOne runs all ready invocations, one call at a time.
func (q *Queue) oneByOne() (got []fs.InvocationID) {
	for call := q.pick(0, true); call != nil; call = q.pick(0, true) {
		got = append(got, call[0].ID)
		q.finish(call, nil, 0, 0)
	}
	return got
}

func TestPriorities(t *testing.T) {
	for _, c := range []struct {
		name     string
		order    fs.Order
		offers   []fs.Invocation
		expedite int // index in offers, plus 1
		want     string
	}{
		{"a new file goes first", fs.OrderFile, []fs.Invocation{ofPass(1, "t", 1), ofPass(2, "t", 2), inv(3, "t", 3)}, 0, "[3 1 2]"},
		{"also before another function's pass", fs.OrderFile, []fs.Invocation{ofPass(1, "u", 1), inv(2, "t", 2)}, 0, "[2 1]"},
		{"it takes its file's earlier event along", fs.OrderFile, []fs.Invocation{ofPass(1, "t", 1), ofPass(2, "t", 2), inv(3, "t", 2)}, 0, "[2 3 1]"},
		{"a declared order holds", fs.OrderTrigger, []fs.Invocation{ofPass(1, "t", 1), ofPass(2, "t", 2), inv(3, "t", 3)}, 0, "[1 2 3]"},
		{"one file is the next", fs.OrderFile, []fs.Invocation{inv(1, "t", 1), ofPass(2, "t", 2), ofPass(3, "t", 3)}, 3, "[3 1 2]"},
		{"a pass advances", fs.OrderFile, []fs.Invocation{
			ofPass(1, "t", 1), inv(2, "t", 2), inv(3, "t", 3), inv(4, "t", 4), inv(5, "t", 5), inv(6, "t", 6),
		}, 0, "[2 3 4 5 1 6]"},
		{"also beside another function's stream", fs.OrderFile, []fs.Invocation{
			ofPass(1, "u", 1), inv(2, "t", 2), inv(3, "t", 3), inv(4, "t", 4), inv(5, "t", 5), inv(6, "t", 6),
		}, 0, "[2 3 4 5 1 6]"},
	} {
		q := newTestQueue(map[string]Rule{"t": {Concurrency: 1, Order: c.order}, "u": {Concurrency: 1}})
		for _, x := range c.offers {
			q.Offer(x, 0)
		}
		if c.expedite > 0 {
			q.Expedite(c.offers[c.expedite-1:c.expedite], 0)
		}
		if got := fmt.Sprint(q.oneByOne()); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// Jobs take no room in the window, and a file that is expedited needs none.
func TestPrioritiesBeyondTheWindow(t *testing.T) {
	q := newTestQueue(map[string]Rule{"t": {Concurrency: 1}})
	id := fs.InvocationID(1)
	for ; id <= 2*MaxWindow; id++ {
		q.Offer(ofPass(id, "t", fs.Ino(id)), 0)
	}
	first := id
	for ; id <= 4*MaxWindow; id++ {
		q.Offer(inv(id, "t", fs.Ino(id)), 0)
	}

	q.Expedite([]fs.Invocation{inv(id-1, "t", fs.Ino(id-1))}, 0)
	if got := q.oneByOne()[:2]; !slices.Equal(got, []fs.InvocationID{id - 1, first}) {
		t.Errorf("it begins with %v, want %d and %d", got, id-1, first)
	}
}

// However arrivals, passes and steps are mixed, the events of a file begin in their order, none
// begins between the steps of another, and all end.
func TestPrioritiesKeepOrder(t *testing.T) {
	seed := testkit.Seed(t)
	for round := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, round))
		order := []fs.Order{fs.OrderFile, fs.OrderDirectory, fs.OrderTrigger}[rng.IntN(3)]
		q := newTestQueue(map[string]Rule{"t": {Concurrency: 3, Order: order}})

		var open []fs.Invocation // by ID
		var running [][]fs.Invocation
		for next := fs.InvocationID(1); next <= 60 || len(open) > 0; {
			switch {
			case next <= 60 && rng.IntN(2) == 0:
				x := inv(next, "t", fs.Ino(1+rng.IntN(15)))
				x.Event.Pass = rng.Uint64N(2)
				q.Offer(x, 0)
				open = append(open, x)
				next++
			case rng.IntN(2) == 0 || len(running) == 0:
				call := q.pick(0, true)
				if call == nil && len(running) == 0 && len(open) > 0 {
					t.Fatalf("round %d: nothing runs, and %d wait", round, len(open))
				}
				if call == nil {
					continue
				}
				running = append(running, call)
				i := slices.IndexFunc(open, func(x fs.Invocation) bool { return shareKey(order, &x.Event, &call[0].Event) })
				if open[i].ID != call[0].ID {
					t.Fatalf("round %d, order %v: %d runs before %d has ended", round, order, call[0].ID, open[i].ID)
				}
			default:
				i := rng.IntN(len(running))
				call := running[i]
				running = slices.Delete(running, i, i+1)
				var again []fs.Invocation
				if rng.IntN(3) == 0 {
					again = slices.Clone(call)
					again[0].Event.Step++
				} else {
					open = slices.DeleteFunc(open, func(x fs.Invocation) bool { return x.ID == call[0].ID })
				}
				q.finish(call, again, 0, 0)
			}
		}

		if l := q.lane("t"); len(l.raised)+len(l.stepping)+len(q.busy)+len(q.known)+l.held != 0 {
			t.Fatalf("round %d: something is left: %+v", round, l)
		}
	}
}

// An idle-time pass waits once on a busy node, and not again for each page.
func TestIdlePassAgesFromItsBeginning(t *testing.T) {
	const began = int64(time.Hour)
	for age, runs := range map[time.Duration]bool{idleAging - time.Second: false, idleAging: true} {
		q := newTestQueue(map[string]Rule{"t": {Concurrency: 1, Idle: true}})
		now := began + int64(age)
		x := inv(1, "t", 1)
		x.Event.Pass, x.Event.Time = uint64(began), now

		q.Arrived(1, now)
		q.Offer(x, now)
		if call := q.pick(now, false); (call != nil) != runs {
			t.Errorf("after %v, the call is %v", age, call)
		}
	}
}

// TestJobsAreSpacedOutForUsers also checks that a new file does not wait for the pause.
func TestJobsAreSpacedOutForUsers(t *testing.T) {
	q := newTestQueue(map[string]Rule{"a": {Concurrency: 8}})
	for id := range fs.InvocationID(5) {
		q.Offer(ofPass(id+1, "a", fs.Ino(id+1)), 0)
	}
	check := func(now time.Duration, busy bool, want ...fs.InvocationID) {
		t.Helper()
		var got []fs.InvocationID
		for call := q.Pick(int64(now), Capacity{UsersBusy: busy}); call != nil; call = q.Pick(int64(now), Capacity{UsersBusy: busy}) {
			got = append(got, call[0].ID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("at %v, the calls %v start, want %v", now, got, want)
		}
	}

	check(0, true, 1)
	if at := time.Duration(q.NextWakeup()); at != jobSpacing {
		t.Errorf("the next wakeup is at %v", at)
	}
	q.Offer(inv(6, "a", 6), 0)
	check(jobSpacing-1, true, 6)
	check(jobSpacing, true, 2)
	check(2*jobSpacing, false, 3, 4, 5)
	if at := q.NextWakeup(); at != 0 {
		t.Errorf("an empty queue has a wakeup at %v", time.Duration(at))
	}
}
