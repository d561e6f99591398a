package sched

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// LongCall is the duration from which a function counts as slow.
const LongCall = 100 * time.Millisecond

// slow reports whether the lane's next call is likely to make others wait: its calls have been
// slow, or a running one is. Before a call has finished, only the first gets the benefit of the
// doubt, and only if it runs no programs.
func (l *lane) slow(r *Rule, now int64) bool {
	if !l.estimate.known {
		return l.running > 0 || r.Programs
	}
	for _, began := range l.began {
		if now-began >= int64(LongCall) {
			return true
		}
	}
	return l.estimate.wall >= LongCall
}

// fairShare is the virtual time of an owner or a trigger: the worker time it has consumed. The one
// with the least runs next, so a fast call does not wait for an equal number of slow ones.
type fairShare struct {
	used  int64 // ns consumed by finished calls
	vtime int64 // used plus the running calls' time, as of the last update
	idle  bool  // it had no work at the last update
}

// update recomputes the virtual time. Idle time earns no credit: on becoming busy, it is raised to
// floor, the virtual time of whoever was served last.
func (s *fairShare) update(running, floor int64, busy bool) {
	if busy && s.idle {
		s.used = max(s.used, floor-running)
	}
	s.idle = !busy
	s.vtime = s.used + running
}

// quantum is the resolution of virtual time. Within one quantum, the order is round robin.
const quantum = int64(time.Second)

// similarRatio is the largest ratio of call durations at which functions count as similar.
const similarRatio = 4

// sortByShare sorts the owners, and the lanes of each, by virtual time. If all busy functions are
// fast or similar, it keeps the round-robin order, under which programs on the mount wait less.
func (q *Queue) sortByShare(now int64) {
	least, most := time.Duration(math.MaxInt64), time.Duration(0) // range of call durations
	for _, o := range q.owners {
		all, busy := int64(0), false
		for _, l := range o.lanes {
			running := int64(0)
			for _, began := range l.began {
				running += now - began
			}
			l.update(running, o.floor, l.running > 0 || len(l.items) > 0)
			all, busy = all+running, busy || !l.idle
			if !l.idle {
				least, most = min(least, l.estimate.wall), max(most, l.estimate.wall)
			}
		}
		o.update(all, q.floor, busy)
	}
	if most < LongCall || most/similarRatio <= least {
		return
	}
	for _, o := range q.owners {
		slices.SortStableFunc(o.lanes, func(a, b *lane) int { return cmp.Compare(a.vtime/quantum, b.vtime/quantum) })
	}
	slices.SortStableFunc(q.owners, func(a, b *owner) int { return cmp.Compare(a.vtime/quantum, b.vtime/quantum) })
}

// startCall records that lane j of owner i starts a call, and moves both to the back of the
// round-robin order.
func (q *Queue) startCall(i, j int, call fs.InvocationID, now int64) {
	o := q.owners[i]
	l := o.lanes[j]
	l.began[call] = now
	q.floor, o.floor = o.vtime, l.vtime
	q.owners = append(slices.Delete(q.owners, i, i+1), o)
	o.lanes = append(slices.Delete(o.lanes, j, j+1), l)
}

// charge adds the time of a finished call to its lane and owner.
func (q *Queue) charge(l *lane, call fs.InvocationID, now int64) {
	took := now - l.began[call]
	delete(l.began, call)
	l.used += took
	for _, o := range q.owners {
		if slices.Contains(o.lanes, l) {
			o.used += took
		}
	}
}

// contention tracks how often a function's calls conflict with each other. Concurrent calls that
// change the same file waste work: one commits and the others are repeated.
type contention struct {
	conflicts float64 // moving average per call
	serial    int     // calls that are still to run one at a time
}

// serialCalls is how many calls run one at a time before concurrency is tried again.
const serialCalls = 200

// observe records the conflicts of one call.
func (r *contention) observe(conflicts int) {
	if r.serial > 0 {
		r.serial--
		return
	}
	r.conflicts += (float64(conflicts) - r.conflicts) / 8
	if r.conflicts >= 0.5 {
		*r = contention{serial: serialCalls}
	}
}
