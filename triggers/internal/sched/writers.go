package sched

import (
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// holdIfOpen holds back the arrival of a file that is still open for writing, and reports whether
// it did. Every close of a descriptor queues an arrival, including those that a shell's commands
// inherit.
func (q *Queue) holdIfOpen(l *lane, inv fs.Invocation) bool {
	if inv.Event.Type != fs.EventArrive || inv.Attempt > 0 || q.writing == nil {
		return false
	}
	ino := inv.Event.Ino
	behindOthers := len(q.open[ino]) > 0 // Released is still to come, and merges them
	if !behindOthers && !q.writing(ino) {
		return false
	}
	q.openCount.Add(1)
	if !behindOthers && !q.writing(ino) { // closed before WaitsForWriters could see the count
		q.openCount.Add(-1)
		return false
	}
	l.held++
	q.open[ino] = append(q.open[ino], inv)
	return true
}

// Released makes the arrivals of a file ready after its last writer has closed it. It returns
// duplicates, as MergeHeld does.
func (q *Queue) Released(ino fs.Ino, now int64) (others []fs.InvocationID) {
	others = q.MergeHeld(ino)
	list := q.open[ino]
	delete(q.open, ino)
	q.openCount.Add(-int32(len(list)))
	for _, inv := range list {
		q.lane(inv.Trigger).held--
		q.put(inv, now, now)
	}
	return others
}

// MergeHeld keeps only the newest arrival of an open file for each trigger, which may still be
// settling. It returns the duplicates, which the caller must drop and pass to Forget.
func (q *Queue) MergeHeld(ino fs.Ino) (others []fs.InvocationID) {
	list := q.open[ino]
	delete(q.open, ino)
	for _, inv := range list {
		supersedes := func(x fs.Invocation) bool {
			same := x.Trigger == inv.Trigger && x.Event.Path == inv.Event.Path
			return same && x.Event.Type == fs.EventArrive && x.ID > inv.ID
		}
		settling := q.settling[debounceKeys(&inv)[0]]
		unsettled := settling != nil && supersedes(settling.inv)
		if !unsettled && !slices.ContainsFunc(list, supersedes) {
			q.open[ino] = append(q.open[ino], inv)
			continue
		}
		q.lane(inv.Trigger).held--
		q.openCount.Add(-1)
		others = append(others, inv.ID)
	}
	return others
}

// IsHeldBack reports whether an invocation waits for its file to be closed.
func (q *Queue) IsHeldBack(inv *fs.Invocation) bool {
	return slices.ContainsFunc(q.open[inv.Event.Ino], func(x fs.Invocation) bool { return x.ID == inv.ID })
}

// Settles reports whether an arrival of the file is held back for a trigger that debounces.
func (q *Queue) Settles(ino fs.Ino) bool {
	return slices.ContainsFunc(q.open[ino], func(inv fs.Invocation) bool { return q.rules[inv.Trigger].Settle })
}

// OpenFiles returns the files whose arrivals are held back.
func (q *Queue) OpenFiles() []fs.Ino { return slices.Sorted(maps.Keys(q.open)) }

// WaitsForWriters reports whether any arrival is waiting for its file to be closed. Unlike the
// other methods, it may be called without the caller's lock.
func (q *Queue) WaitsForWriters() bool { return q.openCount.Load() != 0 }

// Forget allows invocations that Released returned to be offered again. The caller has tried to
// drop them from the metadata.
func (q *Queue) Forget(ids ...fs.InvocationID) {
	for _, id := range ids {
		delete(q.known, id)
	}
}
