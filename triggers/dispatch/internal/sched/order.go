package sched

import (
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// An orderKey is shared by the events of a trigger that must run one at a time.
type orderKey struct {
	trigger string
	ino     fs.Ino
	path    string
}

// OrdersFiles reports whether an order holds among the events of different files.
func OrdersFiles(o fs.Order) bool { return o == fs.OrderDirectory || o == fs.OrderTrigger }

// orderKeys returns the keys that an invocation needs to run.
func (q *Queue) orderKeys(inv *fs.Invocation) []orderKey {
	if q.isResumed(inv) {
		return nil
	}
	return q.keysOfEvent(inv)
}

// keysOfEvent returns the keys of an invocation's event. Per-file order uses both the inode and the
// path, which may have another inode by now.
func (q *Queue) keysOfEvent(inv *fs.Invocation) []orderKey {
	t := inv.Trigger
	switch q.rules[t].Order {
	case fs.OrderNone:
		return nil
	case fs.OrderFile:
		if inv.Event.Path == "" { // a scheduled event
			return []orderKey{{trigger: t}}
		}
		return []orderKey{{trigger: t, ino: inv.Event.Ino}, {trigger: t, path: inv.Event.Path}}
	case fs.OrderDirectory:
		return []orderKey{{trigger: t, path: path.Dir(inv.Event.Path)}}
	}
	return []orderKey{{trigger: t}}
}

// shareKey reports whether two invocations of a trigger have an order key in common.
func shareKey(order fs.Order, a, b *fs.Event) bool {
	switch order {
	case fs.OrderNone:
		return false
	case fs.OrderFile:
		return a.Path == b.Path || a.Ino == b.Ino && a.Path != "" && b.Path != ""
	case fs.OrderDirectory:
		return path.Dir(a.Path) == path.Dir(b.Path)
	}
	return true
}

// unblocked reports whether no invocation outside call holds one of inv's keys, or is before
// inv in its line.
func (q *Queue) unblocked(inv *fs.Invocation, call map[fs.InvocationID]bool) bool {
	if q.isResumed(inv) {
		return q.lane(inv.Trigger).isNextInLine(inv, call)
	}

	for _, at := range q.orderKeys(inv) {
		if id := q.busy[at]; id != 0 && id != inv.ID && !call[id] {
			return false
		}
	}
	return true
}

// holdsKey reports whether inv has one of its keys.
func (q *Queue) holdsKey(inv *fs.Invocation) bool {
	return slices.ContainsFunc(q.orderKeys(inv), func(at orderKey) bool { return q.busy[at] == inv.ID })
}

// reach returns how many blocked invocations a pick looks past. Any number of older ones may have
// returned from a wait, and stand before the retry that blocks them.
func (l *lane) reach() int {
	if l.holderReady {
		return len(l.items)
	}
	return maxSkip
}

// claim takes those of inv's keys that are free, so that later invocations wait for it.
func (q *Queue) claim(inv *fs.Invocation) {
	for _, at := range q.orderKeys(inv) {
		if q.busy[at] == 0 {
			q.busy[at] = inv.ID
		}
	}
}

// yield releases inv's keys.
func (q *Queue) yield(inv *fs.Invocation) {
	for _, at := range q.orderKeys(inv) {
		if q.busy[at] == inv.ID {
			delete(q.busy, at)
		}
	}
}
