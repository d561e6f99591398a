package sched

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Nodes differ in ways that no grant shows, such as the libraries of a script. So the queue
// remembers where an invocation has failed. A new leader starts without that knowledge.

// A TriedNode is a node on which an attempt has failed.
type TriedNode struct{ ID, Name string }

// NoteFailure records that a picked call has failed on a node.
func (q *Queue) NoteFailure(call []fs.Invocation, node TriedNode) {
	for i := range call {
		l, id := q.lane(call[i].Trigger), call[i].ID
		if !slices.Contains(l.tried[id], node) {
			l.tried[id] = append(l.tried[id], node)
		}
	}
}

// Tried returns the nodes on which an unfinished invocation has failed, the earliest first. The
// caller must not change the list.
func (q *Queue) Tried(inv *fs.Invocation) []TriedNode { return q.lane(inv.Trigger).tried[inv.ID] }
