package sched

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestUrgentFoldersOutlastReload(t *testing.T) {
	for _, concurrency := range []int{0, 1} {
		q := newTestQueue(map[string]Rule{"mirror": {Concurrency: concurrency, Renames: true}})
		q.maxWindow = windowMin
		var stored []fs.Invocation
		for id := fs.InvocationID(1); id <= 2*windowMin+2; id++ {
			next := inv(id, "mirror", fs.Ino(id))
			if id > 2*windowMin {
				next.Event.Type = fs.EventFolder
			}
			stored = append(stored, next)
			q.Offer(next, 0)
		}
		last := stored[len(stored)-1].ID

		q.Reload("mirror") // the first event was dropped
		trigger, after, _ := q.NextRefill()
		q.Refill(trigger, after, stored[1:], last, last, 0)

		var expanded []fs.InvocationID
		for folder, ok := q.PickFolder(); ok; folder, ok = q.PickFolder() {
			expanded = append(expanded, folder.ID)
			q.FinishFolder(folder, false, 0)
		}
		if want := []fs.InvocationID{last - 1, last}; !slices.Equal(expanded, want) {
			t.Errorf("concurrency %d: expanded %v, want %v", concurrency, expanded, want)
		}
		if want := len(q.lane("mirror").items); q.Len() != want {
			t.Errorf("concurrency %d: the queue counts %d invocations, and has %d", concurrency, q.Len(), want)
		}
	}
}
