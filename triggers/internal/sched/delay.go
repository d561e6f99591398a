package sched

import (
	"container/heap"

	"github.com/wakefs/wakefs/fs"
)

// delay keeps an invocation until its time comes. An older event of a file that waits to be quiet is gone, as it is
// from the metadata.
func (q *Queue) delay(l *line, inv fs.Invocation) {
	w := &later{inv: inv, retry: inv.Attempt > 0 || !q.rules[inv.Trigger].Settle}
	heap.Push(&q.delayed, w)
	if w.retry {
		l.retrying++
		return
	}
	l.held++
	for _, at := range quiet(&inv) {
		old := q.settling[at]
		if old != nil && old.inv.ID > inv.ID {
			continue
		}
		if old != nil && old != w && old.inv.RetryAt > inv.Event.Time && !old.inv.Event.Twin(&inv.Event) {
			q.settled(old)
			heap.Remove(&q.delayed, old.at)
			l.held--
			delete(q.known, old.inv.ID)
		}
		q.settling[at] = w
	}
}

// quiet returns what is to be quiet before an invocation runs: its file, and its path, which editors give another file at each save.
func quiet(inv *fs.Invocation) [2]place {
	return [2]place{{trigger: inv.Trigger, ino: inv.Event.Ino}, {trigger: inv.Trigger, path: inv.Event.Path}}
}

// settled forgets that an invocation waits for its file to be quiet.
func (q *Queue) settled(w *later) {
	for _, at := range quiet(&w.inv) {
		if q.settling[at] == w {
			delete(q.settling, at)
		}
	}
}

// due makes what was delayed until now ready.
func (q *Queue) Promote(now int64) {
	for len(q.delayed) > 0 && q.delayed[0].inv.RetryAt <= now {
		w := heap.Pop(&q.delayed).(*later)
		q.undelay(w)
		q.put(w.inv, now)
	}
}

func (q *Queue) undelay(w *later) {
	l := q.line(w.inv.Trigger)
	if w.retry {
		l.retrying--
		return
	}
	l.held--
	q.settled(w)
}

// later is an invocation that waits for its RetryAt.
type later struct {
	inv   fs.Invocation
	retry bool // after a failure
	at    int  // its index in the heap
}

// delayed is a heap by RetryAt, of equal ones by ID.
type delayed []*later

func (d delayed) Len() int { return len(d) }

func (d delayed) Less(i, j int) bool {
	a, b := &d[i].inv, &d[j].inv
	return a.RetryAt < b.RetryAt || a.RetryAt == b.RetryAt && a.ID < b.ID
}

func (d delayed) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].at, d[j].at = i, j
}

func (d *delayed) Push(x any) {
	w := x.(*later)
	w.at = len(*d)
	*d = append(*d, w)
}

func (d *delayed) Pop() any {
	old := *d
	w := old[len(old)-1]
	*d = old[:len(old)-1]
	return w
}
