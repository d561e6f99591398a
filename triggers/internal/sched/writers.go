package sched

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// putAside keeps the arrival of a file that is still being written, and tells whether it is. Each of its descriptors that is closed on the
// way, as those that a shell's commands inherit, announces it.
func (q *Queue) putAside(l *line, inv fs.Invocation) bool {
	ino := inv.Event.Ino
	if !q.writing(ino) {
		return false
	}
	q.aside.Add(1)
	if !q.writing(ino) { // it ended before the count was there to be seen
		q.aside.Add(-1)
		return false
	}
	l.held++
	q.open[ino] = append(q.open[ino], inv)
	return true
}

// released makes the arrival of a file ready whose last writer has let go. Of each trigger's the newest is left, and the others are
// returned, which are to be forgotten: they are of one writing.
func (q *Queue) Released(ino fs.Ino, now int64) (others []fs.InvocationID) {
	list := q.open[ino]
	delete(q.open, ino)
	q.aside.Add(-int32(len(list)))
	for i, inv := range list {
		q.line(inv.Trigger).held--
		if slices.ContainsFunc(list[i+1:], func(x fs.Invocation) bool { return x.Trigger == inv.Trigger && x.Event.Path == inv.Event.Path }) {
			others = append(others, inv.ID)
			continue
		}
		q.put(inv, now)
	}
	return others
}

// WaitsForWriters reports whether any arrival is waiting for its file to be closed. Unlike the
// other methods, it may be called without the caller's lock.
func (q *Queue) WaitsForWriters() bool { return q.aside.Load() != 0 }

// Forget allows invocations that Released returned to be offered again. The caller has tried to
// drop them from the metadata.
func (q *Queue) Forget(ids ...fs.InvocationID) {
	for _, id := range ids {
		delete(q.known, id)
	}
}
