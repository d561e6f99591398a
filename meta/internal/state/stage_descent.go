package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// This file gives a new invocation its fs.Invocation.Descent.

// descent is what a Tx knows of the events that it completes or expands.
type descent struct {
	lines   [][]fs.Ancestor // of each event: its own descent, and then the event
	byFile  map[fs.Ino]int  // indexes into lines; only for a batch
	first   fs.Ino          // the file of lines[0]
	sources fs.Sources
	merged  []fs.Ancestor // of all lines, once it was needed
}

// follows adds an event. w is its trigger, or nil.
func (d *descent) follows(w *subscriber, inv *fs.Invocation) {
	line := slices.Clip(inv.Descent)
	switch {
	case inv.Event.Type != fs.EventFolder:
		line = append(line, w.ancestorOf(inv))
	case len(line) == 0: // the events of its files began with it, and concern only those
		line = []fs.Ancestor{{ID: inv.ID}}
	}

	if len(d.lines) == 0 {
		d.first = inv.Event.Ino
	} else {
		if d.byFile == nil {
			d.byFile = map[fs.Ino]int{d.first: 0}
		}
		d.byFile[inv.Event.Ino] = len(d.lines)
	}
	d.lines, d.merged = append(d.lines, line), nil
}

// of returns the descent of an event of a file that the Tx has changed. In a batch, a file descends
// from all events unless it is the file of one, or names that as its source.
func (d *descent) of(ino fs.Ino) []fs.Ancestor {
	source, _ := sourceOf(d.sources, ino)
	if i, known := d.byFile[source]; known {
		return bounded(d.lines[i])
	}
	if d.merged == nil {
		d.merged = bounded(slices.Concat(d.lines...))
	}
	return d.merged
}

// ancestorOf says what an invocation of the trigger concerns. w may be nil.
func (w *subscriber) ancestorOf(inv *fs.Invocation) fs.Ancestor {
	e := &inv.Event
	a := fs.Ancestor{ID: inv.ID, Trigger: inv.Trigger, Path: e.Path}
	switch {
	case e.Type == fs.EventFolder:
		a.Reach = fs.ReachSome
	case e.IsFolderArrival():
		a.Reach = fs.ReachUnit
	case e.Type != fs.EventArrive || w == nil || (!w.needsFolder && len(w.needs) == 0):
	case !w.matches(fs.EventReady, e.Path):
	case w.needsFolder:
		a.Path, a.Reach = dirOf(e.Path), fs.ReachUnit
	default:
		a.Reach = fs.ReachUnit
	}
	return a
}

// maxDescent bounds a descent, in bytes. An ancestor counts as its texts and ancestorOverhead.
const (
	maxDescent       = 2048
	ancestorOverhead = 12
)

// bounded replaces the files of a long descent by their folders, the deepest first, until it fits.
// A unit then waits for more events than it must, and never for fewer.
func bounded(line []fs.Ancestor) []fs.Ancestor {
	for {
		size, deepest := 0, 0
		for _, a := range line {
			size += len(a.Trigger) + len(a.Path) + ancestorOverhead
			deepest = max(deepest, depthOf(a.Path))
		}
		if size <= maxDescent {
			return line
		}

		var shorter []fs.Ancestor
		seen := make(map[fs.Ancestor]int) // without their IDs
		for _, a := range line {
			id := a.ID
			switch {
			case a.Path == "":
				a.Trigger = ""
			case depthOf(a.Path) == deepest:
				a = fs.Ancestor{Path: dirOf(a.Path), Reach: fs.ReachSome}
			}

			a.ID = 0
			at, known := seen[a]
			if !known {
				at, seen[a], a.ID = len(shorter), len(shorter), id
				shorter = append(shorter, a)
			}
			shorter[at].ID = min(shorter[at].ID, id)
		}
		line = shorter
	}
}

// depthOf counts the names in a path.
func depthOf(p string) (n int) {
	for ; len(p) > 1; p = dirOf(p) {
		n++
	}
	return n
}

// bequeath makes the successor of an arrival that is dropped count as begun with that arrival. A
// call that has waited for the one then waits for the other.
func (q *txQueue) bequeath(dropped *fs.Invocation, successor fs.InvocationID) error {
	var heir fs.Invocation
	key := key1(nil, tagInvocation, successor)
	if found, err := load(q.v, key, heir.Decode); !found || err != nil || began(&heir) <= began(dropped) {
		return err
	}

	own := slices.DeleteFunc(heir.Descent, func(a fs.Ancestor) bool { return a == fs.Ancestor{ID: a.ID} })
	heir.Descent = append([]fs.Ancestor{{ID: began(dropped)}}, own...)
	q.set(key, heir.Append(nil))
	return nil
}

// began returns the first invocation of the work that an invocation continues.
func began(inv *fs.Invocation) fs.InvocationID {
	id := inv.ID
	for _, a := range inv.Descent {
		id = min(id, a.ID)
	}
	return id
}
