package sched

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Capacity describes the workers that are available for the next call.
type Capacity struct {
	Idle       bool // some node is idle, so functions with //wake:idle may run
	RemoteOnly bool // this node is full: only calls worth sending to another node may start
	LastSlot   bool // a single slot is left, which is reserved for fast functions
	Full       bool // no node has a free slot
	Workers    int  // the slots of all nodes, free or not
	UsersBusy  bool // users are at work, so jobs are spaced out; see jobSpacing

	// Spare says that although this node is full, it takes a call of a function that is known to be
	// fast. Trial extends that to a function's first call.
	Spare, Trial bool
	// Blocked reports whether no node that has a trigger's programs has a free slot. It is required
	// if a Rule has Programs.
	Blocked func(trigger string) bool
}

// fits reports whether the capacity of the current pick allows a call of a lane.
func (q *Queue) fits(l *lane, r *Rule, now int64) bool {
	c, slow := &q.free, l.slow(r, now)
	switch {
	case r.Programs:
		return !c.Full && !(c.LastSlot && slow) && !c.Blocked(l.trigger)
	case c.Spare && !slow && (l.estimate.known || c.Trial):
		return true
	}
	return !c.Full && !(c.LastSlot && slow) && !(c.RemoteOnly && q.StaysLocal(l.trigger, now))
}

// Pick returns the invocations of the next call, or nil if none may start now. The caller must
// pass them to Finish.
func (q *Queue) Pick(now int64, c Capacity) []fs.Invocation {
	q.free = c
	return q.pick(now, c.Idle)
}

// Finish ends a call and updates the estimates for its function. again holds those of its
// invocations that are to be retried, with the time for that in RetryAt.
func (q *Queue) Finish(call, again []fs.Invocation, used Usage, now int64) {
	l := q.lane(call[0].Trigger)
	if used.Withheld {
		q.meters.refund(l.trigger, q.rules[l.trigger].Owner, l.began[call[0].ID])
		q.finish(call, again, 0, now)
		return
	}

	l.estimate.learn(used)
	l.observe(used.Conflicts)
	if len(again) == 0 || again[0].Event.Step > call[0].Event.Step {
		q.resumeAfter(l, q.WaitOf(&call[0]).Outage)
	}
	q.finish(call, again, int64(used.CPU), now)
}

// Narrow reduces a picked call to the invocations in rest, of which there must be some. The others
// end as in Finish.
func (q *Queue) Narrow(call, rest, again []fs.Invocation, now int64) {
	l := q.lane(call[0].Trigger)
	rekey(l.began, call[0].ID, rest[0].ID)
	rekey(q.demands, call[0].ID, rest[0].ID)
	if l.resuming == call[0].ID {
		l.resuming = rest[0].ID
	}

	stays := byID(rest)
	others := slices.DeleteFunc(slices.Clone(call), func(inv fs.Invocation) bool { return stays[inv.ID] != nil })
	for i := range others {
		q.yield(&others[i])
	}
	for i := range rest {
		q.claim(&rest[i])
	}
	q.takeBack(l, others, again, now)
}

func rekey[V any](m map[fs.InvocationID]V, from, to fs.InvocationID) {
	if v, ok := m[from]; ok {
		delete(m, from)
		m[to] = v
	}
}

func byID(list []fs.Invocation) map[fs.InvocationID]*fs.Invocation {
	m := make(map[fs.InvocationID]*fs.Invocation, len(list))
	for i := range list {
		m[list[i].ID] = &list[i]
	}
	return m
}

// pick returns the next call. It respects each trigger's concurrency and ordering. idle says
// whether idle-time work may run.
func (q *Queue) pick(now int64, idle bool) []fs.Invocation {
	q.Promote(now)
	q.sortByShare(now)
	for _, l := range q.order {
		q.takeWoken(l, now)
	}

	hasJobs := func(l *lane) bool { return q.jobsFrom(l) < len(l.items) }
	withJobs := func(l *lane) []fs.Invocation {
		if !hasJobs(l) || q.nextJob != 0 {
			return nil
		}
		call := q.pickLane(l, now, idle, true)
		if call != nil && q.free.UsersBusy {
			q.nextJob = now + int64(jobSpacing)
		}
		return call
	}
	withoutJobs := func(l *lane) []fs.Invocation { return q.pickLane(l, now, idle, false) }

	if q.overtaken >= maxOvertaken {
		if call := q.pickFairly(now, withJobs); call != nil {
			q.overtaken = 0
			return call
		}
	}

	if call := q.pickFairly(now, withoutJobs); call != nil {
		if slices.ContainsFunc(q.order, hasJobs) {
			q.overtaken++
		}
		return call
	}

	call := q.pickFairly(now, withJobs)
	if call != nil {
		q.overtaken = 0
	}
	return call
}

// pickFairly returns the first call that take finds, in fair-share order: first by owner, then by
// trigger.
func (q *Queue) pickFairly(now int64, take func(*lane) []fs.Invocation) []fs.Invocation {
	for i, o := range q.owners {
		for j, l := range o.lanes {
			if call := take(l); call != nil {
				q.startCall(i, j, call[0].ID, now)
				return call
			}
		}
	}
	return nil
}

// pickLane returns a lane's next call. Without jobs, a lane that has nothing else has none.
func (q *Queue) pickLane(l *lane, now int64, idle, jobs bool) (call []fs.Invocation) {
	if !jobs && len(l.items) > 0 && q.jobsFrom(l) == 0 {
		return nil
	}

	r := q.rules[l.trigger]
	_, held := l.hold(now)
	l.draining = l.draining && l.running > 0
	if held || l.draining || len(l.items) == 0 || l.isSerialAndBusy() || l.running >= q.allowed(l, &r, idle, now) ||
		!q.fits(l, &r, now) {
		l.batchDue, l.limited = 0, 0
		q.meters.yieldTurn(l.trigger, r.Owner)
		return nil
	}
	timed := q.meters.limitsCPU(l.trigger, r.Owner)
	// the first call must show how much CPU a call needs
	if timed && l.peakCPU == 0 && l.running > 0 {
		l.batchDue, l.limited = 0, 0
		return nil
	}
	needs := demand{r.CPU, l.peakCPU}
	l.limited = q.meters.wait(l.trigger, r.Owner, needs, now)
	if l.limited != 0 {
		l.batchDue = 0
		return nil
	}
	call = q.pickByPriority(l, &r, jobs, now)
	if call != nil {
		q.meters.begin(l.trigger, r.Owner, needs, now)
		if timed {
			q.demands[call[0].ID] = needs
		}
		l.running++
		l.held -= len(call)
	}
	return call
}

// allowed returns how many calls of a lane with ready invocations may run at once.
func (q *Queue) allowed(l *lane, r *Rule, idle bool, now int64) int {
	if r.Idle && !idle {
		if time.Duration(now-q.waitsSince(l)) < idleAging {
			return 0
		}
		return min(1, r.Concurrency)
	}
	if r.Scales && r.Concurrency > 0 {
		return max(r.Concurrency, q.free.Workers)
	}
	return r.Concurrency
}

// waitsSince returns since when a lane's ready invocations have waited. Those of a pass count from
// its beginning, whenever their page was queued.
func (q *Queue) waitsSince(l *lane) int64 {
	since := func(inv *fs.Invocation) int64 {
		return q.timeline.queuedAt(inv) - (inv.Event.Time - inv.Event.PassBegan())
	}
	return min(since(&l.items[0]), since(&l.items[min(q.jobsFrom(l), len(l.items)-1)]))
}

// pickOne returns the first of the items from from to to that may run.
func (q *Queue) pickOne(l *lane, from, to int) []fs.Invocation {
	for i := from; i < to && i < from+l.reach(); i++ {
		if !q.unblocked(&l.items[i], nil) {
			continue
		}
		i = q.deepest(l.items[:to], i)
		inv := l.items[i]
		q.claim(&inv)
		if i == 0 {
			l.items = l.items[1:]
		} else {
			l.items = slices.Delete(l.items, i, i+1)
		}
		return []fs.Invocation{inv}
	}
	return nil
}

// finish ends a call that used cpu ns. The invocations in again wait for their RetryAt; the others
// are forgotten.
func (q *Queue) finish(call, again []fs.Invocation, cpu, now int64) {
	l := q.lane(call[0].Trigger)
	q.meters.end(l.trigger, q.rules[l.trigger].Owner, q.demands[call[0].ID], cpu, now)
	delete(q.demands, call[0].ID)
	if cpu > 0 {
		l.peakCPU = max(cpu, l.peakCPU-l.peakCPU/64) // outliers decay
	}
	l.running--
	q.charge(l, call[0].ID, now)
	q.takeBack(l, call, again, now)
}

// takeBack returns the invocations in again to the queue, and forgets the others in picked.
func (q *Queue) takeBack(l *lane, picked, again []fs.Invocation, now int64) {
	retried := byID(again)
	for i := range picked {
		q.yield(&picked[i]) // another member of the batch may need them
	}

	for i := range picked {
		if next := retried[picked[i].ID]; next != nil {
			q.retry(l, &picked[i], *next, now)
			continue
		}
		q.forget(l, &picked[i])
		if q.reads > 0 {
			q.MarkEnded(picked[i:i+1], now)
		}
	}
}

// retry returns a picked invocation to the queue, in its next state.
func (q *Queue) retry(l *lane, picked *fs.Invocation, next fs.Invocation, now int64) {
	due := next.RetryAt
	if next.Event.Step != picked.Event.Step {
		next.RetryAt = 0 // as in the metadata; it would pass for a settle time
		q.startStep(l, &next, due, now)
	} else if next.Attempt == picked.Attempt {
		next.RetryAt = picked.RetryAt // it holds the settle time, or identifies the batch
	} else {
		l.endOutage(next.ID)
	}

	l.noteReturned(&next)
	if q.awaited.Has(next.ID) {
		q.parked[next.ID] = &next
		if next.Event.Step > 0 { // no later event may begin between its steps
			q.claim(&next)
		}
		return
	}
	q.claim(&next) // later events wait for it
	q.put(next, due, now)
}
