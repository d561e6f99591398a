package sched

import (
	"container/heap"

	"github.com/wakefs/wakefs/fs"
)

// A Postponement delays a call without using up an attempt, because its function has asked for that
// or its server is unavailable. It exists only in memory.
type Postponement struct {
	Until  int64
	Reason string
	Outage Outage

	trigger string
	since   int64 // when the invocation was first postponed
}

// Postpone records the delay of a running call, so that it also holds if the invocations are read
// from the metadata again. The caller passes them to Finish as retries.
func (q *Queue) Postpone(call []fs.Invocation, p Postponement, now int64) {
	p.trigger = call[0].Trigger
	for i := range call {
		p.since = now
		if last, again := q.postponed[call[i].ID]; again {
			p.since = last.since
		}
		q.postponed[call[i].ID] = p
	}
}

// PostponedSince returns when the first of a trigger's unfinished invocations was postponed.
func (q *Queue) PostponedSince(trigger string) (since int64, ok bool) {
	if l := q.lanes[trigger]; l == nil || l.retrying+l.running+l.held == 0 {
		return 0, false
	}
	for id, p := range q.postponed {
		if p.trigger == trigger && q.known[id] && (!ok || p.since < since) {
			since, ok = p.since, true
		}
	}
	return since, ok
}

// Postponed returns the latest postponement of an unfinished invocation, which may have expired.
func (q *Queue) Postponed(id fs.InvocationID) (p Postponement, ok bool) {
	p, ok = q.postponed[id]
	return p, ok
}

// ran reports whether the function was called for an invocation before.
func (q *Queue) ran(inv *fs.Invocation) bool {
	_, postponed := q.postponed[inv.ID]
	return inv.Attempt > 0 || postponed
}

// delay holds an invocation until it is due. When debouncing, it supersedes an older event of the
// same file, as the metadata does.
func (q *Queue) delay(l *lane, inv fs.Invocation, due int64) {
	w := &delayedItem{inv: inv, due: due, retry: q.ran(&inv) || !q.rules[inv.Trigger].Settle}
	heap.Push(&q.delayed, w)
	if w.retry {
		l.retrying++
		return
	}
	l.held++
	for _, at := range debounceKeys(&inv) {
		old := q.settling[at]
		if old != nil && old.inv.ID > inv.ID {
			continue
		}
		if old != nil && old != w && old.inv.RetryAt > inv.Event.Time && inv.Event.Supersedes(&old.inv.Event) {
			q.settled(old)
			heap.Remove(&q.delayed, old.at)
			l.held--
			delete(q.known, old.inv.ID)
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
	for len(q.delayed) > 0 && q.delayed[0].due <= now {
		w := heap.Pop(&q.delayed).(*delayedItem)
		q.undelay(w)
		q.put(w.inv, now, now)
	}
}

func (q *Queue) undelay(w *delayedItem) {
	l := q.lane(w.inv.Trigger)
	if w.retry {
		l.retrying--
		return
	}
	l.held--
	q.settled(w)
}

// delayedItem is an invocation that waits until it is due.
type delayedItem struct {
	inv   fs.Invocation
	due   int64
	retry bool // backing off after a failure, rather than debouncing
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
