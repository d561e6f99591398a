package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A priority sorts the ready invocations of a trigger. Those that share an order key get the
// highest priority among them, so they stay in the order of their IDs.
type priority uint8

const (
	urgent priority = iota // see Expedite
	normal
	job // see fs.Event.IsJob
)

// maxOvertaken is how many calls in a row may start ahead of waiting jobs. It applies within each
// trigger, and again among all.
const maxOvertaken = 4

// jobSpacing is the least time between the starts of two jobs while users are at work. A call's
// reads and its commit take the leader's locks, its log and its processor at the priority of their
// requests, so short calls in a row would delay each of those. Long calls are not slowed down.
const jobSpacing = 5 * time.Millisecond

func (q *Queue) priorityOf(l *lane, inv *fs.Invocation) priority {
	if p, ok := l.raised[inv.ID]; ok {
		return p
	}
	if inv.Event.Step > 0 || inv.Event.IsJob() && !OrdersFiles(q.rules[l.trigger].Order) {
		return job
	}
	return normal
}

// position returns the index in a lane's items for a priority and an ID.
func (q *Queue) position(l *lane, p priority, id fs.InvocationID) int {
	i, _ := slices.BinarySearchFunc(l.items, id, func(x fs.Invocation, id fs.InvocationID) int {
		return cmp.Or(cmp.Compare(q.priorityOf(l, &x), p), cmp.Compare(x.ID, id))
	})
	return i
}

// jobsFrom returns the index of a lane's first job, or the number of its items.
func (q *Queue) jobsFrom(l *lane) int {
	if n := len(l.items); n == 0 || q.priorityOf(l, &l.items[n-1]) != job {
		return n
	}
	return q.position(l, job, 0)
}

// insert adds a ready invocation to its lane's items.
func (q *Queue) insert(l *lane, inv fs.Invocation) {
	order := q.rules[l.trigger].Order
	p := q.priorityOf(l, &inv)
	ahead := l.items[:q.position(l, p, 0)]
	for i := range ahead {
		if shareKey(order, &ahead[i].Event, &inv.Event) {
			p = q.priorityOf(l, &ahead[i])
			l.raised[inv.ID] = p
			break
		}
	}
	l.items = slices.Insert(l.items, q.position(l, p, inv.ID), inv)

	for i := q.position(l, p+1, 0); i < len(l.items); i++ {
		if shareKey(order, &l.items[i].Event, &inv.Event) {
			q.raise(l, i, p)
			i = q.position(l, p+1, 0) - 1 // others may have followed it
		}
	}
}

// raise gives one of a lane's items a higher priority.
func (q *Queue) raise(l *lane, i int, p priority) {
	inv := l.items[i]
	l.items = slices.Delete(l.items, i, i+1)
	l.raised[inv.ID] = p
	q.insert(l, inv)
}

// resort sorts a lane's items after its order has changed.
func (q *Queue) resort(l *lane) {
	items := l.items
	l.items = nil
	for _, inv := range items {
		q.insert(l, inv)
	}
}

// Expedite makes invocations the next of their trigger, even if they lie beyond its window. The
// caller must include the earlier events of their file. It ends a postponement or a backoff, but
// neither a settle time nor a wait for a file.
func (q *Queue) Expedite(list []fs.Invocation, now int64) {
	for _, inv := range list {
		l := q.lane(inv.Trigger)
		l.batchDue = 0
		if i := slices.IndexFunc(l.items, func(x fs.Invocation) bool { return x.ID == inv.ID }); i >= 0 {
			q.raise(l, i, urgent)
		} else if q.known[inv.ID] {
			l.raised[inv.ID] = urgent
		} else if now >= q.ended[inv.ID] {
			l.raised[inv.ID] = urgent
			q.add(inv, now)
		}
		q.hasten(l, inv.ID)
	}
	q.Promote(now)
}

// pickByPriority returns a call from a lane that may start one. It returns a job only if it is the
// turn of the lane's jobs, or if jobs is set and nothing else can run.
func (q *Queue) pickByPriority(l *lane, r *Rule, jobs bool, now int64) []fs.Invocation {
	split := q.jobsFrom(l)
	hasJobs := split < len(l.items)
	take := func(from, to int) []fs.Invocation {
		if r.Batch > 0 { // jobs may fill a batch
			return q.pickBatch(l, r, from, now)
		}
		return q.pickOne(l, from, to)
	}

	theirTurn := hasJobs && l.overtaken >= maxOvertaken && q.priorityOf(l, &l.items[0]) != urgent
	if theirTurn {
		if call := take(split, len(l.items)); call != nil {
			l.overtaken = 0
			return call
		}
	}

	if call := take(0, split); call != nil {
		if hasJobs {
			l.overtaken++
		}
		return call
	}

	if hasJobs && jobs {
		if call := take(split, len(l.items)); call != nil {
			l.overtaken = 0
			return call
		}
	}
	if (jobs || !hasJobs) && l.batchDue == 0 { // all of them are blocked
		l.holderReady = false
	}
	return nil
}
