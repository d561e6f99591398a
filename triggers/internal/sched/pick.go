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
}

// Pick returns the invocations of the next call, or nil if none may start now. The caller must
// pass them to Finish.
func (q *Queue) Pick(now int64, c Capacity) []fs.Invocation {
	q.full, q.last = c.RemoteOnly, c.LastSlot
	return q.pick(now, c.Idle)
}

// Finish ends a call and updates the estimates for its function. again holds those of its
// invocations that are to be retried at their RetryAt.
func (q *Queue) Finish(call, again []fs.Invocation, used Usage, now int64) {
	l := q.line(call[0].Trigger)
	l.usual.learn(used)
	l.met(used.Conflicts)
	q.finish(call, again, int64(used.CPU), now)
}

// pick takes the invocations of the next call that may be made: of the owner who had the least time, and there of the trigger that had the least, each trigger
// within its concurrency; the events of one place in order. quiet says that the node has little else to do.
func (q *Queue) pick(now int64, quiet bool) []fs.Invocation {
	q.Promote(now)
	q.inTurn(now)
	for i, o := range q.owners {
		for j, l := range o.lines {
			if call := q.pickLine(l, now, quiet); call != nil {
				q.serve(i, j, call[0].ID, now)
				return call
			}
		}
	}
	return nil
}

func (q *Queue) pickLine(l *line, now int64, quiet bool) (call []fs.Invocation) {
	r := q.rules[l.trigger]
	if len(l.items) == 0 || q.last && l.slow() || l.single > 0 && l.running > 0 || l.running >= r.allowed(quiet, time.Duration(now-l.items[0].Event.Time)) || q.full && (l.usual.light() || now < l.stays) {
		l.ripe, l.limited = 0, 0
		q.meters.leave(l.trigger, r.Owner)
		return nil
	}
	timed := q.meters.timed(l.trigger, r.Owner)
	if timed && l.most == 0 && l.running > 0 { // the first call tells how many may run at once
		l.ripe, l.limited = 0, 0
		return nil
	}
	needs := demand{r.CPU, l.most}
	if l.limited = q.meters.wait(l.trigger, r.Owner, needs, now); l.limited != 0 {
		l.ripe = 0
		return nil
	}
	if r.Batch > 0 {
		call = q.pickBatch(l, &r, now)
	} else {
		call = q.pickOne(l)
	}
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

// allowed is how many calls may run at once. waited is how long the oldest invocation has waited.
func (r *Rule) allowed(quiet bool, waited time.Duration) int {
	if r.Idle && !quiet {
		if waited < idleAging {
			return 0
		}
		return min(1, r.Concurrency)
	}
	return r.Concurrency
}

func (q *Queue) pickOne(l *line) []fs.Invocation {
	for i := 0; i < len(l.items) && i < maxSkip; i++ {
		inv := l.items[i]
		if !q.free(&inv, nil) {
			continue
		}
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

// finish ends a call, which took ns of CPU. again are those of its invocations that wait for their RetryAt; the others are forgotten.
func (q *Queue) finish(call, again []fs.Invocation, cpu, now int64) {
	l := q.line(call[0].Trigger)
	q.meters.end(l.trigger, q.rules[l.trigger].Owner, q.demands[call[0].ID], cpu, now)
	delete(q.demands, call[0].ID)
	if cpu > 0 {
		l.most = max(cpu, l.most-l.most/64) // one that is rare is forgotten
	}
	l.running--
	q.served(l, call[0].ID, now)
	for _, inv := range call {
		if slices.ContainsFunc(again, func(x fs.Invocation) bool { return x.ID == inv.ID }) {
			continue
		}
		q.yield(&inv)
		delete(q.known, inv.ID)
	}
	if q.looks > 0 && len(again) == 0 {
		q.MarkEnded(call, now)
	}
	for _, inv := range again { // later events of their places wait for them
		q.claim(&inv) // another of the batch may have had the turn
		q.put(inv, now)
	}
}

// pickFolder takes a moved folder whose files are to have their events, one at a time. It waits while its trigger has enough to do, so that
// a large one does not fill the queue.
func (q *Queue) PickFolder() (fs.Invocation, bool) {
	if q.folding {
		return fs.Invocation{}, false
	}
	i := slices.IndexFunc(q.folders, func(inv fs.Invocation) bool {
		l := q.line(inv.Trigger)
		r := q.rules[inv.Trigger]
		return r.Watch || r.Concurrency > 0 && 2*len(l.items) < q.window(l)
	})
	if i < 0 {
		return fs.Invocation{}, false
	}
	inv := q.folders[i]
	q.folders = slices.Delete(q.folders, i, i+1)
	q.line(inv.Trigger).held--
	q.folding = true
	return inv, true
}

// FinishFolder ends the expansion of a folder that PickFolder returned. If it failed, the folder is
// queued again.
func (q *Queue) FinishFolder(inv fs.Invocation, failed bool, now int64) {
	q.folding = false
	delete(q.known, inv.ID)
	if failed {
		q.Offer(inv, now)
	}
}
