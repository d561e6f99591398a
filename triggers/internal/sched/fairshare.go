package sched

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// longCall is what the calls of a slow function take at least.
const longCall = 100 * time.Millisecond

// slow tells whether others would have to wait for the end of the next call. Of a function that nobody has seen end that is to be feared of the second.
func (l *line) slow() bool {
	if !l.usual.known {
		return l.running > 0
	}
	return l.usual.wall >= longCall
}

// share is what somebody had of the time of the workers: who had the least is next. So quick calls do not wait for as many slow ones.
type share struct {
	had    int64 // ns, of calls that have ended
	at     int64 // ns, with what the running ones had when turns were last given
	rested bool  // there was nothing to do for him then
}

// enter counts what somebody had. Time that he did not want is not saved up: who comes back has as much as who was served last.
func (s *share) enter(running, floor int64, busy bool) {
	if busy && s.rested {
		s.had = max(s.had, floor-running)
	}
	s.rested = !busy
	s.at = s.had + running
}

// evenly is how much time makes a difference. Those who had about as much take turns.
const evenly = int64(time.Second)

// alike is how many times as long as those of another function the calls of one may take that is of the same kind.
const alike = 4

// inTurn puts the owners in the order in which they are to be served, and the lines of each. Functions of one kind just take turns: beside many of them
// programs on the mount wait less then.
func (q *Queue) inTurn(now int64) {
	least, most := time.Duration(math.MaxInt64), time.Duration(0) // that calls take
	for _, o := range q.owners {
		all, busy := int64(0), false
		for _, l := range o.lines {
			running := int64(0)
			for _, began := range l.began {
				running += now - began
			}
			l.enter(running, o.floor, l.running > 0 || len(l.items) > 0)
			all, busy = all+running, busy || !l.rested
			if !l.rested {
				least, most = min(least, l.usual.wall), max(most, l.usual.wall)
			}
		}
		o.enter(all, q.floor, busy)
	}
	if most < longCall || most/alike <= least {
		return
	}
	for _, o := range q.owners {
		slices.SortStableFunc(o.lines, func(a, b *line) int { return cmp.Compare(a.at/evenly, b.at/evenly) })
	}
	slices.SortStableFunc(q.owners, func(a, b *owner) int { return cmp.Compare(a.at/evenly, b.at/evenly) })
}

// serve notes that the line at j of the owner at i begins a call. Of those who had as much they are the last from now on.
func (q *Queue) serve(i, j int, call fs.InvocationID, now int64) {
	o := q.owners[i]
	l := o.lines[j]
	l.began[call] = now
	q.floor, o.floor = o.at, l.at
	q.owners = append(slices.Delete(q.owners, i, i+1), o)
	o.lines = append(slices.Delete(o.lines, j, j+1), l)
}

// served notes that a call has ended.
func (q *Queue) served(l *line, call fs.InvocationID, now int64) {
	took := now - l.began[call]
	delete(l.began, call)
	l.had += took
	for _, o := range q.owners {
		if slices.Contains(o.lines, l) {
			o.had += took
		}
	}
}

// rivalry is how much the calls of a function are in each other's way. Those that change one file run side by side in vain: one of them counts, and the others are
// repeated.
type rivalry struct {
	conflicts float64 // of a call, smoothed
	single    int     // so many calls more are made one at a time
}

// singly is how many calls are made one at a time before it is tried again whether several get on.
const singly = 200

// met takes in how often a call was repeated.
func (r *rivalry) met(conflicts int) {
	if r.single > 0 {
		r.single--
		return
	}
	if r.conflicts += (float64(conflicts) - r.conflicts) / 8; r.conflicts >= 0.5 {
		*r = rivalry{single: singly}
	}
}
