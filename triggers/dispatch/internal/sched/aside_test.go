package sched

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestJobsBeyondTheWindow plays the dispatcher on a queue that is mostly jobs, with a tiny window.
// Each invocation must run once, and those of a file in order. A new file goes first.
func TestJobsBeyondTheWindow(t *testing.T) {
	const window, total = 2, 300
	rng := testkit.Rand(t)
	for range 200 {
		q := New(Options{Window: window})
		q.Configure(map[string]Rule{"t": {Concurrency: 1, Order: []fs.Order{fs.OrderFile, fs.OrderTrigger}[rng.IntN(4)/3]}})

		var stored []fs.Invocation
		var cursor fs.InvocationID
		store := func(ino fs.Ino, isJob bool) {
			cursor++
			x := inv(cursor, "t", ino)
			x.Event.FromJob = isJob
			stored = append(stored, x)
			q.Offer(x, 0)
		}
		runOne := func() fs.Invocation {
			for _, after, ok := q.NextRefill(); ok; _, after, ok = q.NextRefill() {
				page := slices.DeleteFunc(slices.Clone(stored), func(x fs.Invocation) bool { return x.ID <= after })
				through := cursor
				if size := 1 + rng.IntN(20); len(page) > size {
					page, through = page[:size], page[size-1].ID
				}
				q.Refill("t", after, page, through, cursor, 0)
			}

			call := q.pick(0, true)
			if call == nil || q.Len() > 12*window {
				t.Fatalf("of %d invocations, %d are in memory, and %v runs", len(stored), q.Len(), call)
			}
			i := slices.IndexFunc(stored, func(x fs.Invocation) bool { return x.Event.Ino == call[0].Event.Ino })
			if stored[i].ID != call[0].ID {
				t.Fatalf("%d runs before %d", call[0].ID, stored[i].ID)
			}
			stored = slices.Delete(stored, i, i+1)
			q.finish(call, nil, 0, 0)
			return call[0]
		}

		for ino := range fs.Ino(50) {
			store(1+ino, true)
		}
		store(1000, false)
		if first := runOne(); q.maySetAside(q.lane("t")) && first.Event.Ino != 1000 {
			t.Fatalf("the new file waits behind %d", first.ID)
		}

		for cursor < total || len(stored) > 0 {
			for n := rng.IntN(3); n > 0 && cursor < total; n-- {
				store(1+fs.Ino(rng.IntN(100)), rng.IntN(4) > 0)
			}
			if rng.IntN(50) == 0 {
				q.Reload("t")
			}
			if len(stored) > 0 {
				runOne()
			}
		}
	}
}
