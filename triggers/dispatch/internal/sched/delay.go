package sched

import (
	"container/heap"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// delay holds an invocation until it is due. When debouncing, it supersedes an older event of the
// same file, as the metadata does.
func (q *Queue) delay(l *lane, inv fs.Invocation, due int64) {
	settles := q.rules[inv.Trigger].Settle && !inv.Retrying() && l.waits[inv.ID] == nil
	w := &delayedItem{inv: inv, due: due, retry: !settles, job: q.priorityOf(l, &inv) == job}
	heap.Push(&q.delayed, w)
	q.count(w, 1)
	if w.retry {
		return
	}
	for _, at := range debounceKeys(&inv) {
		old := q.settling[at]
		if old != nil && old.inv.ID > inv.ID {
			continue
		}
		if old != nil && old != w && old.inv.RetryAt > inv.Event.Time && inv.Event.Supersedes(&old.inv.Event) {
			heap.Remove(&q.delayed, old.at)
			q.undelay(old)
			delete(q.known, old.inv.ID)
			delete(l.raised, old.inv.ID)
		}
		q.settling[at] = w
	}
}

// debounceKeys returns what must be quiet before an invocation runs: its inode, and its path, to
// which editors give a new inode at each save.
func debounceKeys(inv *fs.Invocation) [2]orderKey {
	return [2]orderKey{{trigger: inv.Trigger, ino: inv.Event.Ino}, {trigger: inv.Trigger, path: inv.Event.Path}}
}

// settled removes an invocation from the debounce table.
func (q *Queue) settled(w *delayedItem) {
	for _, at := range debounceKeys(&w.inv) {
		if q.settling[at] == w {
			delete(q.settling, at)
		}
	}
}

// Promote makes the delayed invocations that are due ready to run.
func (q *Queue) Promote(now int64) {
	if q.nextJob <= now {
		q.nextJob = 0
	}
	for _, l := range q.order {
		if l.holds[wait.Server].Until <= now {
			delete(l.holds, wait.Server)
		}
	}
	for len(q.delayed) > 0 && q.delayed[0].due <= now {
		w := heap.Pop(&q.delayed).(*delayedItem)
		q.undelay(w)
		q.put(w.inv, now, now)
	}
}

func (q *Queue) undelay(w *delayedItem) {
	q.count(w, -1)
	if !w.retry {
		q.settled(w)
	}
}

// count enters a delayed invocation into the counts of its lane, or with -1 takes it out.
func (q *Queue) count(w *delayedItem, by int) {
	l := q.lane(w.inv.Trigger)
	switch {
	case w.job && by > 0:
		l.delayedJobs[w.inv.ID] = true
	case w.job:
		delete(l.delayedJobs, w.inv.ID)
	case w.retry:
		l.retrying += by
	default:
		l.held += by
	}
}

// delayedItem is an invocation that waits until it is due.
type delayedItem struct {
	inv   fs.Invocation
	due   int64
	retry bool // backing off after a failure, rather than debouncing
	job   bool // its priority when it was delayed
	at    int  // its index in the heap
}

// delayHeap is a min-heap by due time, then by ID.
type delayHeap []*delayedItem

func (d delayHeap) Len() int { return len(d) }

func (d delayHeap) Less(i, j int) bool {
	a, b := d[i], d[j]
	return a.due < b.due || a.due == b.due && a.inv.ID < b.inv.ID
}

func (d delayHeap) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].at, d[j].at = i, j
}

func (d *delayHeap) Push(x any) {
	w := x.(*delayedItem)
	w.at = len(*d)
	*d = append(*d, w)
}

func (d *delayHeap) Pop() any {
	old := *d
	w := old[len(old)-1]
	*d = old[:len(old)-1]
	return w
}
