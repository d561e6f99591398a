package sched

import (
	"path"

	"github.com/wakefs/wakefs/fs"
)

// place is what the events of one trigger that are handled one after the other have in common.
type place struct {
	trigger string
	ino     fs.Ino
	path    string
}

// places returns where an invocation is in the way of others: for the order of a file, at the file and at its path, which may have another file now.
func (q *Queue) places(inv *fs.Invocation) []place {
	t := inv.Trigger
	switch q.rules[t].Order {
	case fs.OrderNone:
		return nil
	case fs.OrderFile:
		if inv.Event.Path == "" { // of a schedule
			return []place{{trigger: t}}
		}
		return []place{{trigger: t, ino: inv.Event.Ino}, {trigger: t, path: inv.Event.Path}}
	case fs.OrderDirectory:
		return []place{{trigger: t, path: path.Dir(inv.Event.Path)}}
	}
	return []place{{trigger: t}}
}

// free tells whether it is an invocation's turn. Those of its own call are not in its way.
func (q *Queue) free(inv *fs.Invocation, call map[fs.InvocationID]bool) bool {
	for _, at := range q.places(inv) {
		if id := q.busy[at]; id != 0 && id != inv.ID && !call[id] {
			return false
		}
	}
	return true
}

// claim makes later ones wait for an invocation, where they do not wait for another.
func (q *Queue) claim(inv *fs.Invocation) {
	for _, at := range q.places(inv) {
		if q.busy[at] == 0 {
			q.busy[at] = inv.ID
		}
	}
}

// yield lets later ones have their turn.
func (q *Queue) yield(inv *fs.Invocation) {
	for _, at := range q.places(inv) {
		if q.busy[at] == inv.ID {
			delete(q.busy, at)
		}
	}
}
