package sched

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/fs/testkit"
)

// waitModel plays the metadata and the dispatcher for one trigger.
type waitModel struct {
	t       *testing.T
	rng     *rand.Rand
	q       *Queue
	now     int64
	last    fs.InvocationID
	stored  map[fs.InvocationID]fs.Invocation
	open    map[fs.Ino]bool
	running [][]fs.Invocation
	calm    bool // no call fails any more
}

const modelFiles = 12

// Whatever waits for files, retries and reloads come between, every wait has a true reason, every
// order key has a live holder, and the queue drains without a trace.
func TestWaits(t *testing.T) {
	testkit.Slow(t)
	seed := testkit.Seed(t)
	for i := range uint64(64) {
		m := waitModel{
			t: t, rng: rand.New(rand.NewPCG(seed, i)), q: New(Options{Window: []int{4, MaxWindow}[i/8%2]}), now: 1,
			stored: make(map[fs.InvocationID]fs.Invocation), open: make(map[fs.Ino]bool),
		}
		m.q.Configure(map[string]Rule{"t": {Concurrency: 3, Order: fs.Order(i % 4), Batch: int(i / 4 % 2 * 3)}})

		for range 1500 {
			m.disturb()
			m.step()
		}

		m.calm = true
		for ino := range fs.Ino(modelFiles) {
			m.setOpen(ino+1, false)
		}
		for n := 0; n < 20_000 && len(m.stored) > 0; n++ {
			m.step()
		}

		l := m.q.lane("t")
		left := fmt.Sprint(len(m.stored), m.q.Len(), len(m.q.known), len(m.q.busy), len(l.waits), len(l.returned))
		if left != "0 0 0 0 0 0" {
			t.Fatalf("run %d: stored, queued, known, keys, waits and returned arrivals: %s", i, left)
		}
	}
}

func (m *waitModel) setOpen(ino fs.Ino, open bool) {
	m.open[ino] = open
	m.q.Changed(fs.Change{Ino: ino})
}

func (m *waitModel) disturb() {
	ino := fs.Ino(1 + m.rng.IntN(modelFiles))
	switch n := m.rng.IntN(400); {
	case n == 0:
		m.q.Reload("t")
	case n == 1:
		m.q.Changed(fs.Change{})
	case n < 30:
		m.setOpen(ino, m.rng.IntN(4) > 0)
	case n < 130:
		m.last++
		arrival := inv(m.last, "t", ino)
		arrival.Event.Type = fs.EventArrive
		arrival.Event.Path = fmt.Sprint("/d/", (int(ino)+m.rng.IntN(2))%modelFiles) // names change hands
		m.stored[m.last] = arrival
		m.q.Offer(arrival, m.now)
	}
}

func (m *waitModel) step() {
	m.now++
	if _, after, ok := m.q.NextRefill(); ok {
		var page []fs.Invocation
		for _, id := range slices.Sorted(maps.Keys(m.stored)) {
			if id > after {
				page = append(page, m.stored[id])
			}
		}
		m.q.Refill("t", after, page, m.last, m.last, m.now)
	}

	if call := m.q.Pick(m.now, Capacity{}); call != nil {
		m.admit(call)
	}
	if len(m.running) > 0 && m.rng.IntN(3) > 0 {
		m.end(m.rng.IntN(len(m.running)))
	}

	for id, parked := range m.q.parked {
		if !m.open[parked.Event.Ino] {
			m.t.Fatalf("%d waits for a file that is closed", id)
		}
	}
	for key, id := range m.q.busy {
		if !m.q.known[id] || m.q.parked[id] != nil {
			m.t.Fatalf("%v is held by %d, which is gone or parked", key, id)
		}
	}
}

func (m *waitModel) admit(call []fs.Invocation) {
	var rest, parked []fs.Invocation
	for _, picked := range call {
		if _, ok := m.stored[picked.ID]; !ok {
			m.t.Fatalf("%d is picked after its end", picked.ID)
		}
		if !m.open[picked.Event.Ino] {
			m.q.Admit(&picked)
			rest = append(rest, picked)
			continue
		}

		reads := []fs.Pre{{Ino: 100, Name: "d"}, {Ino: picked.Event.Ino}}
		m.q.Park(&picked, Wait{Reason: wait.Reason{Cause: wait.OpenFile, Own: true}}, reads, m.now)
		parked = append(parked, picked)
		if m.rng.IntN(50) == 0 { // before it is back in the queue
			m.setOpen(picked.Event.Ino, false)
		}
	}

	if len(rest) == 0 {
		m.q.Finish(call, parked, Usage{Withheld: true}, m.now)
		return
	}
	m.q.Narrow(call, rest, parked, m.now)
	m.running = append(m.running, rest)
}

func (m *waitModel) end(i int) {
	call := m.running[i]
	m.running = slices.Delete(m.running, i, i+1)

	var again []fs.Invocation
	outcome, due := m.rng.IntN(6), m.now+m.rng.Int64N(20)
	for k, ended := range call {
		switch {
		case m.calm || outcome > 1:
			delete(m.stored, ended.ID)
			continue
		case outcome == 0: // a failure splits the batch
			ended.Attempt++
			ended.RetryAt = due + int64(k)
			m.stored[ended.ID] = ended
		default:
			ended.RetryAt = due
			m.q.Postpone(call, Wait{Reason: wait.Reason{Cause: wait.Function}, Until: due, Ran: true}, m.now)
		}
		again = append(again, ended)
	}
	m.q.Finish(call, again, Usage{}, m.now)
}

func TestNewOrderWaitsForRunningCalls(t *testing.T) {
	q := newTestQueue(map[string]Rule{"t": {Concurrency: 2}})
	q.Offer(inv(1, "t", 1), 0)
	q.Offer(inv(2, "t", 1), 0)
	running := q.pick(0, true)

	q.Configure(map[string]Rule{"t": {Concurrency: 2, Order: fs.OrderTrigger}})
	beside := q.ids(0)
	q.finish(running, nil, 0, 0)
	if got := fmt.Sprint(beside, q.ids(0)); got != "[] [2]" {
		t.Errorf("beside the running call, and after it: %s", got)
	}
}
