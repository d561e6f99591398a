package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file gives a new invocation its fs.Invocation.Descent.

// descent is what a Tx knows of the events that it completes or expands.
type descent struct {
	lines   [][]fs.Ancestor // of each event: its own descent, and then the event
	byFile  map[fs.Ino]int  // indexes into lines; only for a batch
	first   fs.Ino          // the file of lines[0]
	sources fs.Sources
	merged  []fs.Ancestor // of all lines, once it was needed
	listed  *bool         // the result of mayHaveListed, likewise
}

// follows adds an event. w is its trigger, or nil.
func (d *descent) follows(w *subscriber, inv *fs.Invocation) {
	line := slices.Clip(inv.Descent)
	switch {
	case inv.Event.Type != fs.EventFolder:
		a := w.ancestorOf(inv)
		if a.Reach == fs.ReachFile {
			a.Source = w.sourceOf(inv)
		}
		line = append(line, a)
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
	if i, known := d.byFile[source]; known || len(d.lines) == 1 {
		return bounded(d.lines[i])
	}
	if d.merged == nil {
		d.merged = bounded(withoutSources(slices.Concat(d.lines...)))
	}
	return d.merged
}

// renews reports whether the Tx is a call for the same path as the call that has made a file.
func (d *descent) renews(m *matcher, made *fs.Origin) bool {
	maker := m.ancestorAt(made)
	return made.Path != "" && slices.ContainsFunc(d.lines, func(line []fs.Ancestor) bool {
		own := &line[len(line)-1]
		return own.Trigger == maker.Trigger && own.Path == maker.Path
	})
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
	ancestorOverhead = 24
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

func keyLetterAt(inv *fs.Invocation) []byte {
	return keyVersion(nil, tagLetterAt, inv.Trigger, inv.Event.Path)
}

// adopt gives a new invocation that no call has caused the descent of the failed or rejected event
// at its path. A unit that has waited for that event then waits for the correction, through all
// further stages.
func (q *txQueue) adopt(inv *fs.Invocation, s *stats) (err error) {
	if len(inv.Descent) > 0 || s.Dead+s.Rejected == 0 || !q.revised() {
		return nil
	}

	var id fs.InvocationID
	found, err := load(q.v, keyLetterAt(inv), func(d *fs.Decoder) { id = fs.InvocationID(d.Uint()) })
	if found && err == nil {
		var letter fs.Invocation
		_, err = load(q.v, key1(nil, tagLetter, id), letter.Decode)
		inv.Descent = withoutSources(letter.Descent)
	}
	if found || err != nil || s.Rejected == 0 {
		return err
	}

	last, err := s.sentAt(q.v, inv.Event.Path)
	if last == nil || last.end.verdict != verdictRejected {
		return err
	}
	var kept keptEvent
	_, err = load(q.v, key1(nil, tagKept, last.event), kept.decode)
	inv.Descent = withoutSources(kept.inv.Descent)
	return err
}

// adoptAgain is adopt for an event that a pass or an undo queues for the file n, which may be nil.
// If nothing has failed at its path, the file's origin gives the descent.
func (q *txQueue) adoptAgain(inv *fs.Invocation, s *stats, n *inode) error {
	err := q.adopt(inv, s)
	if err == nil && len(inv.Descent) == 0 && n != nil && q.revised() {
		inv.Descent, err = traceDescent(q.v, q.m, n)
	}
	return err
}

// traceDescent returns the descent of the file n, as far as the origins of existing files show it.
func traceDescent(r kv.Reader, m *matcher, n *inode) (line []fs.Ancestor, err error) {
	for err == nil && n.Origin.Path != "" && n.Origin.Ino != n.Ino && len(line) < fs.MaxChain {
		made := n.Origin
		line = slices.Insert(line, 0, m.ancestorAt(&made))
		n, err = getInode(r, made.Ino)
	}
	return bounded(line), unlessNotFound(err)
}

// ancestorAt says what the call that has made a file has concerned.
func (m *matcher) ancestorAt(made *fs.Origin) fs.Ancestor {
	arrival := fs.Invocation{ID: made.Invocation, Trigger: made.Trigger, Event: fs.Event{Type: fs.EventArrive, Path: made.Path}}
	return m.named(made.Trigger).ancestorOf(&arrival)
}

// began returns the first invocation of the work that an invocation continues.
func began(inv *fs.Invocation) fs.InvocationID {
	id := inv.ID
	for _, a := range inv.Descent {
		id = min(id, a.ID)
	}
	return id
}
