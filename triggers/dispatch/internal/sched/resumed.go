package sched

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// An event that a batch has postponed is resumed by later calls, which may take long. These rules
// let the function handle new events meanwhile, and keep one position for the resumed events:
//
//  1. A resumed event has no order keys, so it holds up no new event.
//  2. A batch has either new events or resumed events.
//  3. A lane has one call for resumed events at a time.
//  4. The resumed events of a path form a line. A call that has one has all that are before it.
//  5. A scheduled event ends the delays that the function has asked for.

// isResumed reports whether a batch has postponed an invocation.
func (q *Queue) isResumed(inv *fs.Invocation) bool {
	return inv.Event.Step > 0 && q.rules[inv.Trigger].Batch > 0
}

// isResuming reports whether a call for resumed events runs.
func (l *lane) isResuming() bool {
	_, runs := l.began[l.resuming]
	return runs
}

// isSerialAndBusy reports whether conflicts keep a lane from starting a call. A call for resumed
// events does not count, or it would hold up new events after all.
func (l *lane) isSerialAndBusy() bool {
	return l.serial > 0 && (l.running > 1 || l.running == 1 && !l.isResuming())
}

// joinLine enters an invocation that is past its first step into the line of its path.
func (l *lane) joinLine(inv *fs.Invocation) {
	line := l.lines[inv.Event.Path]
	if at, found := slices.BinarySearch(line, inv.ID); !found {
		l.lines[inv.Event.Path] = slices.Insert(line, at, inv.ID)
	}
}

func (l *lane) leaveLine(inv *fs.Invocation) {
	line := l.lines[inv.Event.Path]
	at, found := slices.BinarySearch(line, inv.ID)
	switch {
	case found && len(line) == 1:
		delete(l.lines, inv.Event.Path)
	case found:
		l.lines[inv.Event.Path] = slices.Delete(line, at, at+1)
	}
}

// isNextInLine reports whether the invocation before inv in its line is in call, if there is one.
func (l *lane) isNextInLine(inv *fs.Invocation, call map[fs.InvocationID]bool) bool {
	line := l.lines[inv.Event.Path]
	at, _ := slices.BinarySearch(line, inv.ID)
	return at == 0 || call[line[at-1]]
}

// resumeOnSchedule applies rule 5 for an invocation that has been added.
func (q *Queue) resumeOnSchedule(inv *fs.Invocation) {
	if inv.Event.Type != fs.EventEvery || inv.Event.Step > 0 || q.rules[inv.Trigger].Batch == 0 {
		return
	}

	l := q.lane(inv.Trigger)
	q.endPostponements(l, func(id fs.InvocationID, w *Wait) bool {
		return w.Cause == wait.Function && l.stepping[id] > 0
	})
}
