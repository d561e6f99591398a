package sched

import (
	"time"

	"github.com/wakefs/wakefs/fs"
)

// window is how many invocations of a trigger are taken in.
func (q *Queue) window(l *line) int {
	return max(min(windowAll/len(q.order), q.widest), windowMin, 2*q.rules[l.trigger].Batch)
}

func (q *Queue) room(l *line) bool {
	w := q.window(l)
	return l.held < w && l.retrying < 4*w
}

// lean returns the line that has the most need of what it skipped, or nil.
func (q *Queue) lean() *line {
	var best *line
	for _, l := range q.order {
		if l.skipped != 0 && 2*l.held < q.window(l) && q.room(l) && (best == nil || l.held < best.held) {
			best = l
		}
	}
	return best
}

// offer takes in an invocation that was read from the metadata, if there is room for it in its line.
func (q *Queue) Offer(inv fs.Invocation, now int64) {
	l := q.line(inv.Trigger)
	switch {
	case q.rules[inv.Trigger].Watch && inv.Event.Type != fs.EventFolder:
	case q.known[inv.ID] || now < q.ended[inv.ID] || l.skipped != 0 && inv.ID >= l.skipped:
	case !q.room(l):
		l.skipped = inv.ID
	default:
		q.add(inv, now)
	}
}

// refill takes in what the metadata has of a line's that it skipped: page holds those that wait from l.skipped on, up to
// through. At the cursor and above it there is nothing to catch up with.
func (q *Queue) refill(l *line, page []fs.Invocation, through, cursor fs.InvocationID, now int64) {
	for _, inv := range page {
		if !q.known[inv.ID] && now >= q.ended[inv.ID] && (!q.rules[l.trigger].Watch || inv.Event.Type == fs.EventFolder) {
			if !q.room(l) {
				l.skipped = inv.ID
				return
			}
			q.add(inv, now)
		}
		l.skipped = inv.ID + 1
	}
	if l.skipped = max(l.skipped, through+1); through >= cursor {
		l.skipped = 0
	}
}

// NextRefill reports whether a trigger's window is running low. If so, the caller should read the
// trigger's invocations with IDs above after, and pass them to Refill.
func (q *Queue) NextRefill() (trigger string, after fs.InvocationID, ok bool) {
	l := q.lean()
	if l == nil {
		return "", 0, false
	}
	return l.trigger, l.skipped - 1, true
}

// Refill adds the page that NextRefill asked for, which is complete up to the ID through. cursor is
// the highest ID that was offered. Refill returns false and does nothing if the window has moved
// since.
func (q *Queue) Refill(trigger string, after fs.InvocationID, page []fs.Invocation,
	through, cursor fs.InvocationID, now int64,
) bool {
	l := q.line(trigger)
	if l.skipped != after+1 {
		return false
	}
	q.refill(l, page, through, cursor, now)
	return true
}

// BeginRead and EndRead bracket a read of old invocations from the metadata. A call that finishes
// in between may still appear in the result, so the queue remembers it.
func (q *Queue) BeginRead() { q.looks++ }

// EndRead ends what BeginRead began.
func (q *Queue) EndRead() { q.looks-- }

// Reload discards a trigger's waiting invocations, so that they are read from the metadata again.
func (q *Queue) Reload(trigger string) {
	q.drop(trigger)
	q.Rewind(trigger)
}

// rewind makes a line look at all that waits in the metadata once more.
func (q *Queue) Rewind(trigger string) {
	q.line(trigger).skipped = 1
	clear(q.ended)
}

// endedFor is for how long an invocation that has ended may still be seen waiting.
const endedFor = 30 * time.Second

// end remembers invocations that the metadata may still show as waiting: another node has acknowledged them, which counts here when it is committed, or they
// were read before they ended.
func (q *Queue) MarkEnded(call []fs.Invocation, now int64) {
	for i := range call {
		q.ended[call[i].ID] = now + int64(endedFor)
	}
}

// forgetEnded makes room for others.
func (q *Queue) ExpireEnded(now int64) {
	for id, until := range q.ended {
		if until <= now {
			delete(q.ended, id)
		}
	}
}
