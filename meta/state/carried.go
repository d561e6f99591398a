package state

import (
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// The expansion of a moved folder (folders.go) reports the names that are older than the move's Tx
// and still in place. A function's Tx may change other names below a folder that it moves. It
// reports their part in the move itself, as if each of its steps had been expanded at once: when a
// name leaves, and at its end for the names that it had put there before the move.

// A folderMove is the event of a folder that the Tx has moved.
type folderMove struct {
	event *event
	step  int // the length of txn.entries at the time
}

// carried is what a Tx knows about the folders that it has moved.
type carried struct {
	moves map[fs.Ino][]folderMove // oldest first
	// steps has the last step at which each entry changed, for the first indexed of txn.entries.
	steps   map[nameIn]int
	indexed int
}

// emitFolderMoved records the event that stands for the contents of a moved folder.
func (t *txn) emitFolderMoved(dir *inode, before string) error {
	if !t.wants(fs.EventFolder) {
		return nil
	}
	now, err := t.path(dir)
	if err != nil {
		return err
	}
	e := event{typ: fs.EventFolder, n: dir, path: now, oldPath: before}
	if err := t.addEvent(e); err != nil {
		return err
	}
	if isSilent(now) || !t.revised() {
		return nil
	}
	if t.carried.moves == nil {
		t.carried = carried{moves: map[fs.Ino][]folderMove{}, steps: map[nameIn]int{}}
	}
	t.carried.moves[dir.Ino] = append(t.carried.moves[dir.Ino], folderMove{&e, len(t.entries)})
	return t.locate(&e)
}

// stepOf returns the step at which the Tx last changed a name, or 0 if it has not.
func (t *txn) stepOf(at nameIn) int {
	c := &t.carried
	for ; c.indexed < len(t.entries); c.indexed++ {
		changed := &t.entries[c.indexed]
		c.steps[nameIn{changed.Parent, changed.Name}] = c.indexed + 1
	}
	return c.steps[at]
}

// skipArrivals returns a folder event with only renames if the Tx has moved the folder on. A folder
// is expanded at its last path, where its files arrive with the last move.
func (t *txn) skipArrivals(w *subscriber, e *event) (*event, error) {
	now, err := t.path(e.n)
	movedOn := now != "" && now != e.path
	if err != nil || !movedOn || !w.followsFolder(&event{path: now, oldPath: e.oldPath}) || !t.revised() {
		return e, err
	}
	renames := *e // other triggers share e
	renames.since = math.MaxUint64
	return &renames, nil
}

// movesOf returns how the Tx's moves of folders have changed the path of n's name at, oldest first.
func (t *txn) movesOf(at nameIn, n *inode, stepOf func(nameIn) int) ([]folderMove, error) {
	if t.carried.moves == nil {
		return nil, nil
	}
	var moves []folderMove
	var between []*inode // the folders from at.dir down to the name
	rest := at.name
	inPlaceSince := stepOf(at)
	for at.dir != fs.RootIno && len(between) < maxDepth {
		dir, err := t.inode(at.dir)
		if err != nil {
			return nil, err
		}
		between = slices.Insert(between, 0, dir)
		for _, m := range t.carried.moves[dir.Ino] {
			if m.step < inPlaceSince {
				continue
			}
			e := &event{
				typ: fs.EventFolder, n: n, via: m.event,
				path: below(m.event.path, rest), oldPath: below(m.event.oldPath, rest),
			}
			if m.event.folders != nil {
				e.folders = slices.Concat(m.event.folders, between)
			}
			moves = append(moves, folderMove{e, m.step})
		}
		at = nameIn{dir.Parent, dir.Name}
		rest = dir.Name + "/" + rest
		inPlaceSince = max(inPlaceSince, stepOf(at))
	}
	return moves, nil
}

// emitCarried records the events that an expansion would have made for a name, and returns the
// moves that they are about.
func (t *txn) emitCarried(at nameIn, n *inode) ([]folderMove, error) {
	moves, err := t.movesOf(at, n, t.stepOf)
	for _, m := range moves {
		e := *m.event
		for _, e.typ = range typesOfCarried(n) {
			t.events = append(t.events, e)
		}
	}
	return moves, err
}

// emitLeaving records the moves that have carried a name. Call it before the name is removed,
// replaced or renamed.
func (t *txn) emitLeaving(dir *inode, name string, n *inode) error {
	moves, err := t.emitCarried(nameIn{dir.Ino, name}, n)
	if len(moves) > 0 && n.IsDir() { // the names in it no longer lead up to these moves
		t.carried.moves[n.Ino] = append(t.carried.moves[n.Ino], moves...)
	}
	return err
}

// finishCarried completes the events of a Tx that has moved folders.
func (t *txn) finishCarried() error {
	if t.carried.moves == nil {
		return nil
	}
	if err := t.pairArrivals(); err != nil || !t.isNumbered() {
		return err
	}
	for i, changed := range t.entries {
		at := nameIn{changed.Parent, changed.Name}
		if t.stepOf(at) != i+1 {
			continue
		}
		e, ok, err := t.entry(at.dir, at.name)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		n, err := t.inode(e.Ino)
		if err != nil {
			return dangling(err, e.Ino)
		}
		if _, err := t.emitCarried(at, n); err != nil {
			return err
		}
	}
	return nil
}

// pairArrivals finds the files that the Tx has written at a path at which they also arrive with
// their folder. Both arrivals would show the same content, so a trigger gets one.
func (t *txn) pairArrivals() error {
	stepOf := t.stepOf
	if !t.isNumbered() {
		stepOf = func(nameIn) int { return 0 } // the expansion reports all names
	}
	for i := range t.events {
		e := &t.events[i]
		if e.typ != fs.EventArrive || e.via != nil || e.oldPath != "" || e.n.Nlink == 0 {
			continue
		}
		moves, err := t.movesOf(nameIn{e.n.Parent, e.n.Name}, e.n, stepOf)
		if err != nil {
			return err
		}
		if last := len(moves) - 1; last >= 0 && moves[last].event.path == e.path {
			e.standIn = moves[last].event
			e.standIn.typ = fs.EventArrive
		}
	}
	return nil
}

// pairReplacements finds the files that have arrived with their folder, but whose path the Tx has
// then given to another file. A trigger gets only the arrival of that one.
func (t *txn) pairReplacements() {
	if t.carried.moves == nil {
		return
	}
	later := map[string]*event{}
	for i := range slices.Backward(t.events) {
		switch e := &t.events[i]; {
		case e.typ != fs.EventArrive:
		case e.n.Nlink > 0:
			later[e.path] = e
		case e.via != nil:
			e.standIn = later[e.path]
		}
	}
}
