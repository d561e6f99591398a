package sched

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// The times in an invocation come from the wall clocks of its writer and of earlier leaders, any of
// which may be wrong. The Queue therefore takes only durations from them, and counts these from the
// moment at which it learned of the invocation. For one that was queued before the Queue began, the
// stored time is all there is. It is believed unless it lies in the future, so a wait never exceeds
// its stated length, and does not start over with each new leader.

// timeline records when invocations were first seen. It covers those outside the windows too, and
// needs little memory because IDs grow with time.
type timeline struct {
	start     int64           // when the backlog was found; 0 until then
	inherited fs.InvocationID // the highest ID of that backlog
	marks     []mark          // sorted by both fields
	thinAt    int             // the number of marks at which they are thinned out
}

// A mark says that the invocations after the previous mark, up to through, were seen by at.
type mark struct {
	through fs.InvocationID
	at      int64
}

// Thinning makes an invocation seem younger by at most 1/markPrecision of its age.
const markPrecision = 128

// Inherited records that the invocations up to an ID were queued before the Queue began. Call it
// before they are offered.
func (q *Queue) Inherited(through fs.InvocationID, now int64) {
	t := &q.timeline
	t.start, t.inherited = cmp.Or(t.start, now), max(t.inherited, through)
}

// Arrived records that the invocations up to an ID have just been queued, except those recorded
// earlier. Call it before they are offered.
func (q *Queue) Arrived(through fs.InvocationID, now int64) {
	t := &q.timeline
	if n := len(t.marks); n > 0 && through <= t.marks[n-1].through {
		return
	}
	if len(t.marks) > max(t.thinAt, markPrecision) {
		t.thin(now)
	}
	t.marks = append(t.marks, mark{through, now})
}

// thin keeps only the last of the marks in each interval. Intervals grow with their age and are
// aligned, so that repeated thinning does not add up errors.
func (t *timeline) thin(now int64) {
	kept := t.marks[:0]
	for i, m := range t.marks {
		shift := max(bits.Len64(uint64(now-m.at)/markPrecision)-1, 0)
		if i == len(t.marks)-1 || m.at>>shift != t.marks[i+1].at>>shift {
			kept = append(kept, m)
		}
	}
	t.marks, t.thinAt = kept, 2*len(kept)
}

// queuedAt returns when an invocation was queued.
func (t *timeline) queuedAt(inv *fs.Invocation) int64 {
	if inv.ID <= t.inherited {
		return min(inv.Event.Time, t.start)
	}
	i, _ := slices.BinarySearchFunc(t.marks, inv.ID, func(m mark, id fs.InvocationID) int {
		return cmp.Compare(m.through, id)
	})
	if i == len(t.marks) {
		return inv.Event.Time
	}
	return t.marks[i].at
}

// settledAt returns when the settle time of a first attempt ends, or when it was queued if it has
// none.
func (t *timeline) settledAt(inv *fs.Invocation) int64 {
	if inv.RetryAt == 0 {
		return t.queuedAt(inv)
	}
	return t.queuedAt(inv) + inv.RetryAt - inv.Event.Time
}

// dueAt returns when an invocation that was read from the metadata may run.
func (t *timeline) dueAt(inv *fs.Invocation, now int64) int64 {
	switch {
	case inv.RetryAt == 0:
		return now
	case inv.Retrying():
		return min(inv.RetryAt, now+int64(Backoff(inv.Attempt)))
	}
	return t.settledAt(inv)
}

const (
	firstRetry   = 100 * time.Millisecond // quadruples with each further attempt
	longestRetry = time.Minute
)

// Backoff returns how long an invocation waits after the given number of failed attempts, which is
// at least 1.
func Backoff(failed uint32) time.Duration {
	return min(firstRetry<<(2*min(failed-1, 10)), longestRetry)
}
