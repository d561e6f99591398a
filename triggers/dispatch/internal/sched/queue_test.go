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

func inv(id fs.InvocationID, trigger string, ino fs.Ino) fs.Invocation {
	return fs.Invocation{
		ID: id, Trigger: trigger, Event: fs.Event{Ino: ino, Path: fmt.Sprintf("/d%d/f%d", ino%10, ino), Time: int64(id)},
	}
}

func newTestQueue(rules map[string]Rule) *Queue {
	q := newQueue()
	q.Configure(rules)
	return q
}

// ids picks until nothing may run.
func (q *Queue) ids(now int64) (got []fs.InvocationID) {
	for {
		call := q.pick(now, true)
		if call == nil {
			return got
		}
		got = append(got, call[0].ID)
	}
}

// A replaced file has a new inode at the same path. Its events are still ordered, and debounced
// together.
func TestOrderOfPath(t *testing.T) {
	gone, here := inv(1, "t", 1), inv(2, "t", 2)
	here.Event.Path = gone.Event.Path
	q := newTestQueue(map[string]Rule{"t": {Concurrency: 10, Order: fs.OrderFile}})
	q.Offer(gone, 0)
	q.Offer(here, 0)
	if got := fmt.Sprint(q.ids(0)); got != "[1]" {
		t.Errorf("%s at once", got)
	}
	q.finish([]fs.Invocation{gone}, nil, 0, 0)
	if got := fmt.Sprint(q.ids(0)); got != "[2]" {
		t.Errorf("%s afterwards", got)
	}
	q.finish([]fs.Invocation{here}, nil, 0, 0)
	if len(q.busy) != 0 {
		t.Errorf("keys are still held: %v", q.busy)
	}

	q = newTestQueue(map[string]Rule{"t": {Concurrency: 10, Settle: true}})
	for id := fs.InvocationID(1); id <= 3; id++ { // three saves by rename
		saved := inv(id, "t", fs.Ino(id))
		saved.Event.Path, saved.RetryAt = "/a", 100+int64(id)
		q.Offer(saved, 10)
	}
	if got := fmt.Sprint(q.ids(200)); got != "[3]" || len(q.settling) != 0 {
		t.Errorf("of three saves %s run; %d debounce keys are left", got, len(q.settling))
	}
}

func TestOrders(t *testing.T) {
	// Files 1 and 11 are in one directory, 2 in another; 4 is file 1's second event.
	events := []fs.Invocation{inv(1, "t", 1), inv(2, "t", 11), inv(3, "t", 2), inv(4, "t", 1)}
	for _, tt := range []struct {
		order fs.Order
		want  string
	}{
		{fs.OrderNone, "[1 2 3 4]"},
		{fs.OrderFile, "[1 2 3]"},
		{fs.OrderDirectory, "[1 3]"},
		{fs.OrderTrigger, "[1]"},
	} {
		q := newTestQueue(map[string]Rule{"t": {Concurrency: 10, Order: tt.order}})
		for _, e := range events {
			q.Offer(e, 100)
		}
		if got := fmt.Sprint(q.ids(100)); got != tt.want {
			t.Errorf("order %v: %s at once, want %s", tt.order, got, tt.want)
		}
		// A failed invocation keeps its key until it is retried.
		failed := events[0]
		failed.Attempt, failed.RetryAt = 1, 200
		q.finish(events[:1], []fs.Invocation{failed}, 0, 100)
		if got := q.ids(150); got != nil {
			t.Errorf("order %v: %v while the first waits to be retried", tt.order, got)
		}
		if at := q.NextWakeup(); at != 200 {
			t.Errorf("order %v: next at %d", tt.order, at)
		}
		if got := q.ids(200); len(got) != 1 || got[0] != 1 {
			t.Errorf("order %v: %v when the first is to be retried", tt.order, got)
		}
		q.finish([]fs.Invocation{failed}, nil, 0, 200)
		if tt.order == fs.OrderTrigger {
			if got := q.ids(200); len(got) != 1 || got[0] != 2 {
				t.Errorf("after the first: %v", got)
			}
		}
	}
}

// A newer event of a file supersedes the one that is being debounced.
func TestDebounce(t *testing.T) {
	q := newTestQueue(map[string]Rule{"t": {Concurrency: 10, Settle: true}})
	at := func(id fs.InvocationID, ino fs.Ino, event int64) fs.Invocation {
		i := inv(id, "t", ino)
		i.Event.Time, i.RetryAt = event, event+100
		return i
	}
	q.Offer(at(1, 1, 1000), 1000)
	q.Offer(at(2, 2, 1010), 1010)
	q.Offer(at(3, 1, 1050), 1050)
	if q.NextWakeup() != 1110 || len(q.known) != 2 {
		t.Fatalf("next %d, %d known", q.NextWakeup(), len(q.known))
	}
	if got := fmt.Sprint(q.ids(1149), q.ids(1150)); got != "[2] [3]" {
		t.Errorf("%s, want 2, then 3 in its own time", got)
	}
	// An event that is due is not superseded, even if it has not been picked yet.
	q.finish([]fs.Invocation{at(3, 1, 1050)}, nil, 0, 1150)
	q.Offer(at(4, 1, 1200), 1200)
	q.Offer(at(5, 1, 1300), 1299)
	if got := q.ids(1300); len(got) != 1 || got[0] != 4 {
		t.Errorf("%v, want 4, which was due when 5 happened", got)
	}
	q.finish([]fs.Invocation{at(4, 1, 1200)}, nil, 0, 1300)
	if got := q.ids(1400); len(got) != 1 || got[0] != 5 || len(q.settling) != 0 || q.lanes["t"].held != 0 {
		t.Errorf("%v, %d settling, %d held", got, len(q.settling), q.lanes["t"].held)
	}
}

func TestBatches(t *testing.T) {
	q := newTestQueue(map[string]Rule{"t": {Concurrency: 10, Batch: 3, BatchWait: 50}})
	for id := range fs.InvocationID(5) {
		q.Offer(inv(id+1, "t", fs.Ino(id%2)), 10)
	}
	call := q.pick(10, true)
	if fmt.Sprint(idsOf(call)) != "[1 2 3]" {
		t.Fatalf("a full batch: %v", idsOf(call))
	}
	// 4 and 5 concern the same files, so they wait for the running batch.
	if next := q.pick(1000, true); next != nil {
		t.Fatalf("%v run concurrently with events of the same files", idsOf(next))
	}
	again := make([]fs.Invocation, 2) // 2 was dropped
	for i, k := range []int{0, 2} {
		again[i] = call[k]
		again[i].Attempt, again[i].RetryAt = 1, 2000
	}
	q.finish(call, again, 0, 1000)
	// 2's file is free, and 4 has waited
	if next := q.pick(1999, true); fmt.Sprint(idsOf(next)) != "[4]" {
		t.Fatalf("%v before the retry", idsOf(next))
	}
	q.Offer(inv(6, "t", 7), 1999)
	retry := q.pick(2000, true)
	if fmt.Sprint(idsOf(retry)) != "[1 3]" {
		t.Fatalf("%v is retried, want what failed together and nothing else", idsOf(retry))
	}
	q.finish(retry, nil, 0, 2000)
	// A partial batch waits from the time of its oldest event.
	q.Offer(fs.Invocation{ID: 7, Trigger: "t", Event: fs.Event{Ino: 9, Path: "/9", Time: 2040}}, 2040)
	if next := q.pick(2040, true); fmt.Sprint(idsOf(next)) != "[5 6 7]" {
		t.Fatalf("%v after the retry", idsOf(next))
	}
	q.Offer(fs.Invocation{ID: 8, Trigger: "t", Event: fs.Event{Ino: 20, Path: "/20", Time: 3000}}, 3000)
	q.Offer(fs.Invocation{ID: 9, Trigger: "t", Event: fs.Event{Ino: 21, Path: "/21", Time: 3020}}, 3020)
	if next := q.pick(3049, true); next != nil || q.NextWakeup() != 3050 {
		t.Fatalf("%v, next at %d", idsOf(next), q.NextWakeup())
	}
	if next := q.pick(3050, true); fmt.Sprint(idsOf(next)) != "[8 9]" {
		t.Fatalf("%v after the wait", idsOf(next))
	}
}

func idsOf(call []fs.Invocation) []fs.InvocationID {
	var out []fs.InvocationID
	for i := range call {
		out = append(out, call[i].ID)
	}
	return out
}

// A failed batch is retried as a batch, even by a node that did not see it fail.
func TestBatchAfterRestart(t *testing.T) {
	q := newTestQueue(map[string]Rule{"t": {Concurrency: 10, Batch: 10, BatchWait: time.Hour}})
	for id := range fs.InvocationID(6) {
		i := inv(id+1, "t", 1)
		if id < 4 {
			i.Attempt, i.RetryAt = 1, 100+int64(id/2) // two batches
		}
		q.Offer(i, 50)
	}
	if q.pick(99, true) != nil {
		t.Fatal("something runs before the retries")
	}
	if call := q.pick(101, true); fmt.Sprint(idsOf(call)) != "[1 2]" {
		t.Fatalf("%v", idsOf(call))
	} else {
		q.finish(call, nil, 0, 101)
	}
	if call := q.pick(101, true); fmt.Sprint(idsOf(call)) != "[3 4]" {
		t.Fatalf("%v", idsOf(call))
	}
}

func TestIdle(t *testing.T) {
	q := newTestQueue(map[string]Rule{"batch": {Concurrency: 3, Idle: true}, "now": {Concurrency: 3}})
	for id := range fs.InvocationID(4) {
		q.Offer(inv(id+1, "batch", fs.Ino(id)), 0)
	}
	q.Offer(inv(9, "now", 1), 0)
	if call := q.pick(10, false); call == nil || call[0].Trigger != "now" {
		t.Fatalf("%v on a busy node", call)
	}
	if call := q.pick(10, false); call != nil || !q.HasIdleWork() {
		t.Fatalf("%v on a busy node", idsOf(call))
	}
	// Aged work runs anyway, one call at a time.
	old := int64(idleAging) + 1
	if call := q.pick(old, false); len(call) != 1 || q.pick(old, false) != nil {
		t.Fatalf("%v of the aged work", idsOf(call))
	}
	if got := q.ids(11); len(got) != 2 {
		t.Fatalf("%v more on an idle node, want as many as the concurrency allows", got)
	}

	p := IdlePolicy{}
	var got []bool
	for _, left := range []float64{1, 0.3, 0.1, 0.3, 0.49, 0.5, 0.3} {
		got = append(got, p.Update(left))
	}
	if fmt.Sprint(got) != "[true true false false false true true]" {
		t.Errorf("quiet: %v", got)
	}
}

func TestConfigure(t *testing.T) {
	q := newTestQueue(map[string]Rule{"a": {Concurrency: 1}, "b": {Concurrency: 1}})
	for id := range fs.InvocationID(6) {
		q.Offer(inv(id+1, []string{"a", "b"}[id%2], fs.Ino(id)), 0)
	}
	late := inv(7, "a", 50)
	late.Attempt, late.RetryAt = 1, 99
	q.Offer(late, 0)
	q.Configure(map[string]Rule{"b": {}}) // a is gone, b is paused
	if got := q.ids(1000); got != nil || q.NextWakeup() != 0 {
		t.Errorf("%v of a trigger that is gone and one that is paused", got)
	}
	if len(q.known) != 3 {
		t.Errorf("%d known", len(q.known))
	}
	q.Configure(map[string]Rule{"b": {Concurrency: 9}})
	if got := fmt.Sprint(q.ids(1000)); got != "[2 4 6]" {
		t.Error(got)
	}
}

// An owner of many functions gets as many turns as an owner of one, and all turns when no one else
// has work.
func TestFairShareAmongOwners(t *testing.T) {
	rules := map[string]Rule{"one": {Concurrency: 100, Owner: 1}, "root": {Concurrency: 100}}
	for i := range 10 {
		rules[fmt.Sprint("many", i)] = Rule{Concurrency: 100, Owner: 2}
	}
	q := newTestQueue(rules)
	owners := map[fs.InvocationID]uint32{}
	id := fs.InvocationID(0)
	for name, r := range rules {
		n := 100
		if r.Owner == 2 {
			n = 10
		}
		for range n {
			id++
			owners[id] = r.Owner
			q.Offer(inv(id, name, fs.Ino(id)), 0)
		}
	}
	count := func(picks int) (n [3]int, triggers map[string]int) {
		triggers = map[string]int{}
		for range picks {
			call := q.pick(1000, true)
			if call == nil {
				t.Fatal("nothing may run")
			}
			n[owners[call[0].ID]]++
			triggers[call[0].Trigger]++
		}
		return n, triggers
	}
	n, triggers := count(150)
	if n != [3]int{50, 50, 50} || triggers["many0"] != 5 || triggers["many9"] != 5 {
		t.Errorf("150 turns went to %v, %v", n, triggers)
	}
	// A function that changes owner uses the new owner's turns.
	delete(rules, "root")
	r := rules["many0"]
	r.Owner = 1
	rules["many0"] = r
	q.Configure(rules)
	if _, triggers := count(8); triggers["one"] != 2 || triggers["many0"] != 2 {
		t.Errorf("8 turns went to %v", triggers)
	}
	if n := len(q.ids(1000)); n != 50+50-8 {
		t.Errorf("then %d are left", n)
	}
}

// The queue runs against a model of the metadata. However the windows fill and drain, each
// invocation runs once, those of a file run in order, and no lane exceeds its window.
func TestWindow(t *testing.T) {
	seed := testkit.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	q := newTestQueue(map[string]Rule{
		"a": {Concurrency: 3}, "b": {Concurrency: 200, Order: fs.OrderNone},
		"c": {Concurrency: 1, Order: fs.OrderTrigger}, "paused": {},
	})
	q.maxWindow = 20
	refills, dropped := 0, 0
	var stored []fs.Invocation // the metadata, by ID
	read := func(trigger string, after fs.InvocationID) (page []fs.Invocation) {
		for _, i := range stored {
			if i.ID > after && len(page) < 100 && (trigger == "" || i.Trigger == trigger) {
				page = append(page, i)
			}
		}
		return page
	}
	names := []string{"a", "b", "c", "paused"}
	next, cursor := fs.InvocationID(1), fs.InvocationID(0)
	last := map[string]fs.InvocationID{}
	ran := map[fs.InvocationID]bool{}
	var running [][]fs.Invocation
	end := func(k int) {
		call := running[k]
		running = append(running[:k], running[k+1:]...)
		for at := range stored {
			if stored[at].ID == call[0].ID {
				stored = append(stored[:at], stored[at+1:]...)
				break
			}
		}
		q.finish(call, nil, 0, 0)
	}
	want := 0
	for step := 0; step < 30000 && (step < 6000 || len(ran) < want); step++ {
		if step < 6000 {
			for range rng.IntN(3) {
				name := names[min(rng.IntN(8), 3)]
				stored = append(stored, inv(next, name, fs.Ino(rng.IntN(50))))
				next++
				if name != "paused" {
					want++
				}
			}
		}
		if rng.IntN(500) == 0 { // drop one trigger's backlog
			name := names[rng.IntN(3)]
			stored = slices.DeleteFunc(stored, func(i fs.Invocation) bool {
				drop := i.Trigger == name && !ran[i.ID]
				if drop {
					want--
					dropped++
				}
				return drop
			})
			q.drop(name)
			q.Rewind(name)
		}
		switch rng.IntN(4) {
		case 0:
			for _, i := range read("", cursor) {
				q.Offer(i, 0)
				cursor = i.ID
			}
		case 1:
			if l := q.emptiest(); l != nil {
				after := l.skipped - 1
				page, through := read(l.trigger, after), cursor
				if len(page) == 100 {
					through = page[99].ID
				}
				if rng.IntN(2) == 0 { // a concurrent fetch
					for _, i := range read("", cursor) {
						q.Offer(i, 0)
						cursor = i.ID
					}
				}
				refills++
				q.refill(l, page, through, cursor, 0)
			}
		case 2:
			call := q.pick(0, true)
			if call == nil {
				break
			}
			id, key := call[0].ID, call[0].Trigger
			if ran[id] {
				t.Fatalf("step %d: %d runs twice", step, id)
			}
			ran[id] = true
			if key == "a" {
				key = fmt.Sprint(key, call[0].Event.Ino)
			}
			if key != "b" {
				if id < last[key] {
					t.Fatalf("step %d: %s runs %d after %d", step, key, id, last[key])
				}
				last[key] = id
			}
			running = append(running, call)
		case 3:
			for len(running) > 0 && rng.IntN(3) > 0 {
				end(rng.IntN(len(running)))
			}
		}
		for _, l := range q.order {
			if l.held > q.window(l) || l.held != len(l.items) {
				t.Fatalf("step %d: %s holds %d, has %d", step, l.trigger, l.held, len(l.items))
			}
		}
	}
	if refills < 10 || dropped < 10 {
		t.Errorf("only %d refills, %d dropped: the test tests nothing", refills, dropped)
	}
	if len(ran) != want || want < 1000 {
		t.Fatalf("%d of %d ran", len(ran), want)
	}
}

// A backlog of 100,000 takes bounded memory and does not hide another trigger's event.
func TestFairWindow(t *testing.T) {
	q := newTestQueue(map[string]Rule{"big": {Concurrency: 4}, "small": {Concurrency: 4}})
	const backlog = 100_000
	for id := range fs.InvocationID(backlog) {
		q.Offer(inv(id+1, "big", fs.Ino(id)), 0)
	}
	q.Offer(inv(backlog+1, "small", 1), 0)
	if len(q.known) > MaxWindow+1 {
		t.Errorf("%d in memory", len(q.known))
	}
	for i := range 2 {
		if call := q.pick(0, true); call[0].Trigger == "small" {
			return
		} else if i == 1 {
			t.Error("the event behind the backlog is not among the first two")
		}
	}
}
