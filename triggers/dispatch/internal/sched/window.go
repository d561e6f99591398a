package sched

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// window returns how many invocations of a trigger may be in memory.
func (q *Queue) window(l *lane) int {
	return max(min(max(windowAll/len(q.order), windowMin), q.maxWindow), 2*q.rules[l.trigger].Batch)
}

// filled returns how much of its window a lane uses. Jobs have room of their own, so that new
// events behind them are seen.
func (q *Queue) filled(l *lane) int { return l.held - (len(l.items) - q.jobsFrom(l)) }

func (q *Queue) room(l *lane) bool {
	w := q.window(l)
	return q.filled(l) < w && l.retrying < 4*w && q.jobsFrom(l) < w && (q.maySetAside(l) || q.hasJobRoom(l))
}

// jobWindow returns how many ready jobs of a trigger may be in memory, and how many delayed ones.
func (q *Queue) jobWindow(l *lane) int { return 4 * max(q.window(l), q.maxWindow) }

func (q *Queue) hasJobRoom(l *lane) bool {
	return len(l.items)-q.jobsFrom(l) < q.jobWindow(l) && len(l.delayedJobs) < q.jobWindow(l)
}

// hasSpareRoom reports whether both kinds of ready invocations are fewer than twice their limits.
func (q *Queue) hasSpareRoom(l *lane) bool {
	others := q.jobsFrom(l)
	return others < 2*q.window(l) && len(l.items)-others < 2*q.jobWindow(l)
}

// emptiest returns the lane that most needs a refill, or nil.
func (q *Queue) emptiest() *lane {
	var best *lane
	for _, l := range q.order {
		if l.skipped != 0 && 2*q.filled(l) < q.window(l) && q.room(l) && (best == nil || q.filled(l) < q.filled(best)) {
			best = l
		}
	}
	return best
}

// isCall reports whether an invocation is for a function. A watch's client reads its own, and the
// leader expands folders.
func (q *Queue) isCall(inv *fs.Invocation) bool {
	return !q.rules[inv.Trigger].Watch && inv.Event.Type != fs.EventFolder
}

// isNew reports whether an invocation that was read from the metadata needs a place in memory.
func (q *Queue) isNew(inv *fs.Invocation, now int64) bool {
	return q.isCall(inv) && !q.known[inv.ID] && now >= q.ended[inv.ID]
}

// Offer adds an invocation that was read from the metadata, if it is new and its window has room.
func (q *Queue) Offer(inv fs.Invocation, now int64) {
	l := q.lane(inv.Trigger)
	switch {
	case !q.isNew(&inv, now):
	case l.skipped != 0 && inv.ID >= l.skipped:
	case q.setAside(l, &inv):
	case !q.room(l):
		l.skipped = inv.ID
	default:
		q.add(inv, now)
	}
}

// refill adds skipped invocations to a lane. page holds those from l.skipped up to through. The
// lane has caught up when through reaches cursor.
func (q *Queue) refill(l *lane, page []fs.Invocation, through, cursor fs.InvocationID, now int64) {
	for _, inv := range page {
		if q.isNew(&inv, now) && !q.setAside(l, &inv) {
			if !q.room(l) {
				l.skipped = inv.ID
				return
			}
			q.add(inv, now)
		}
		l.skipped = inv.ID + 1
	}
	l.skipped = max(l.skipped, through+1)
	if through >= cursor {
		l.skipped = 0
	}
}

// NextRefill reports whether a trigger's window is running low. If so, the caller should read the
// trigger's invocations with IDs above after, and pass them to Refill.
func (q *Queue) NextRefill() (trigger string, after fs.InvocationID, ok bool) {
	if l := q.emptiest(); l != nil {
		return l.trigger, l.skipped - 1, true
	}
	if i := slices.IndexFunc(q.order, q.wantsAside); i >= 0 {
		return q.order[i].trigger, q.order[i].aside.from - 1, true
	}
	return "", 0, false
}

// Refill adds the page that NextRefill asked for, which is complete up to the ID through. cursor is
// the highest ID that was offered. Refill returns false and does nothing if the window has moved
// since.
func (q *Queue) Refill(trigger string, after fs.InvocationID, page []fs.Invocation,
	through, cursor fs.InvocationID, now int64,
) bool {
	l := q.lane(trigger)
	switch {
	case l.skipped == after+1:
		q.refill(l, page, through, cursor, now)
	case l.aside.from == after+1 && l.isAsideNext():
		q.takeAside(l, page, through, cursor, now)
	default:
		return false
	}
	return true
}

// BeginRead and EndRead bracket a read of old invocations from the metadata. A call that finishes
// in between may still appear in the result, so the queue remembers it.
func (q *Queue) BeginRead() { q.reads++ }

// EndRead ends what BeginRead began.
func (q *Queue) EndRead() { q.reads-- }

// Reload discards a trigger's waiting invocations, so that they are read from the metadata again.
func (q *Queue) Reload(trigger string) {
	q.drop(trigger)
	q.Rewind(trigger)
}

// Rewind makes the next refill read all of a trigger's waiting invocations again.
func (q *Queue) Rewind(trigger string) {
	q.lane(trigger).skipped = 1
	clear(q.ended)
}

// endedFor is how long a finished invocation may still appear as waiting.
const endedFor = 30 * time.Second

// MarkEnded remembers finished invocations that the metadata may still show as waiting: another
// node's acknowledgement is visible only once it commits, and a read may have begun before they
// finished.
func (q *Queue) MarkEnded(call []fs.Invocation, now int64) {
	for i := range call {
		q.ended[call[i].ID] = now + int64(endedFor)
	}
}

// ExpireEnded forgets the expired entries of MarkEnded, and the waits of invocations that
// were dropped.
func (q *Queue) ExpireEnded(now int64) {
	for _, l := range q.order {
		q.sweepWaits(l)
	}
	for id, until := range q.ended {
		if until <= now {
			delete(q.ended, id)
		}
	}
}

// A Stage says where an invocation is.
type Stage uint8

// The stages.
const (
	Absent Stage = iota // it has ended, or lies beyond its window
	Active              // it runs, or waits for its turn
	Parked              // it waits for a file, or is a job that waits for a time
)

// Stage returns where an invocation of a trigger is.
func (q *Queue) Stage(trigger string, id fs.InvocationID) Stage {
	switch l := q.lanes[trigger]; {
	case q.parked[id] != nil || l != nil && l.delayedJobs[id]:
		return Parked
	case q.known[id]:
		return Active
	}
	return Absent
}
