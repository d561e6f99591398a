package sched

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestDeepestOfALoopRunsFirst(t *testing.T) {
	for order, want := range map[fs.Order]string{fs.OrderFile: "caabd", fs.OrderNone: "acabd", fs.OrderTrigger: "abcad"} {
		q := New(Options{})
		q.Configure(map[string]Rule{"f": {Concurrency: 1, Order: order}})
		for i, e := range []struct {
			name        byte
			loop, depth int
		}{{'a', 1, 1}, {'b', 1, 1}, {'c', 1, 2}, {'a', 1, 3}, {'d', 2, 5}} {
			q.Offer(fs.Invocation{ID: fs.InvocationID(10 + i), Trigger: "f", Event: fs.Event{
				Type: fs.EventArrive, Path: string(e.name), Ino: fs.Ino(e.name), Loop: fs.InvocationID(e.loop),
				Chain: strings.Split(strings.Repeat("f", e.depth), ""),
			}}, 1)
		}

		got := ""
		for call := q.Pick(1, Capacity{}); call != nil; call = q.Pick(1, Capacity{}) {
			got += call[0].Event.Path
			q.Finish(call, nil, Usage{}, 1)
		}
		if got != want {
			t.Errorf("order %v: %s, want %s", order, got, want)
		}
	}
}
