package state

import (
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// The expansion of a moved folder (event_folders.go) reports the names that are older than the
// move's Tx and still in place. A function's Tx may change other names below a folder that it
// moves. It reports their part in the move itself, as if each of its steps had been expanded at
// once: when a name leaves, and at its end for the names that it had put there before the move.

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
func (ev *txEvents) emitFolderMoved(dir *inode, before string) error {
	if !ev.wants(fs.EventFolder) {
		return nil
	}
	now, err := ev.tree.path(dir)
	if err != nil {
		return err
	}
	e := event{typ: fs.EventFolder, n: dir, path: now, oldPath: before}
	if err := ev.addEvent(e); err != nil {
		return err
	}
	if isSilent(now) || !ev.revised() {
		return nil
	}
	if ev.carried.moves == nil {
		ev.carried = carried{moves: map[fs.Ino][]folderMove{}, steps: map[nameIn]int{}}
	}
	ev.carried.moves[dir.Ino] = append(ev.carried.moves[dir.Ino], folderMove{&e, len(ev.tree.changedNames())})
	return ev.locate(&e)
}

// stepOf returns the step at which the Tx last changed a name, or 0 if it has not.
func (ev *txEvents) stepOf(at nameIn) int {
	c := &ev.carried
	for ; c.indexed < len(ev.tree.changedNames()); c.indexed++ {
		changed := &ev.tree.changedNames()[c.indexed]
		c.steps[nameIn{changed.Parent, changed.Name}] = c.indexed + 1
	}
	return c.steps[at]
}

// skipArrivals returns a folder event with only renames if the Tx has moved the folder on. A folder
// is expanded at its last path, where its files arrive with the last move.
func (ev *txEvents) skipArrivals(w *subscriber, e *event) (*event, error) {
	now, err := ev.tree.path(e.n)
	movedOn := now != "" && now != e.path
	if err != nil || !movedOn || !w.followsFolder(&event{path: now, oldPath: e.oldPath}) || !ev.revised() {
		return e, err
	}
	renames := *e // other triggers share e
	renames.since = math.MaxUint64
	return &renames, nil
}

// movesOf returns how the Tx's moves of folders have changed the path of n's name at, oldest first.
func (ev *txEvents) movesOf(at nameIn, n *inode, stepOf func(nameIn) int) ([]folderMove, error) {
	if ev.carried.moves == nil {
		return nil, nil
	}
	var moves []folderMove
	var between []*inode // the folders from at.dir down to the name
	rest := at.name
	inPlaceSince := stepOf(at)
	for at.dir != fs.RootIno && len(between) < maxDepth {
		dir, err := ev.tree.inode(at.dir)
		if err != nil {
			return nil, err
		}
		between = slices.Insert(between, 0, dir)
		for _, m := range ev.carried.moves[dir.Ino] {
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
func (ev *txEvents) emitCarried(at nameIn, n *inode) ([]folderMove, error) {
	moves, err := ev.movesOf(at, n, ev.stepOf)
	for _, m := range moves {
		e := *m.event
		for _, e.typ = range typesOfCarried(n) {
			ev.list = append(ev.list, e)
		}
	}
	return moves, err
}

// emitLeaving records the moves that have carried a name. Call it before the name is removed,
// replaced or renamed.
func (ev *txEvents) emitLeaving(dir *inode, name string, n *inode) error {
	moves, err := ev.emitCarried(nameIn{dir.Ino, name}, n)
	if len(moves) > 0 && n.IsDir() { // the names in it no longer lead up to these moves
		ev.carried.moves[n.Ino] = append(ev.carried.moves[n.Ino], moves...)
	}
	return err
}

// finishCarried completes the events of a Tx that has moved folders.
func (ev *txEvents) finishCarried() error {
	if ev.carried.moves == nil {
		return nil
	}
	if err := ev.pairArrivals(); err != nil || !ev.isNumbered() {
		return err
	}
	for i, changed := range ev.tree.changedNames() {
		at := nameIn{changed.Parent, changed.Name}
		if ev.stepOf(at) != i+1 {
			continue
		}
		e, ok, err := ev.tree.entry(at.dir, at.name)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		n, err := ev.tree.inode(e.Ino)
		if err != nil {
			return dangling(err, e.Ino)
		}
		if _, err := ev.emitCarried(at, n); err != nil {
			return err
		}
	}
	return nil
}

// pairArrivals finds the files that the Tx has written at a path at which they also arrive with
// their folder. Both arrivals would show the same content, so a trigger gets one.
func (ev *txEvents) pairArrivals() error {
	stepOf := ev.stepOf
	if !ev.isNumbered() {
		stepOf = func(nameIn) int { return 0 } // the expansion reports all names
	}
	for i := range ev.list {
		e := &ev.list[i]
		if e.typ != fs.EventArrive || e.via != nil || e.oldPath != "" || e.n.Nlink == 0 {
			continue
		}
		moves, err := ev.movesOf(nameIn{e.n.Parent, e.n.Name}, e.n, stepOf)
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
func (ev *txEvents) pairReplacements() {
	if ev.carried.moves == nil {
		return
	}
	later := map[string]*event{}
	for i := range slices.Backward(ev.list) {
		switch e := &ev.list[i]; {
		case e.typ != fs.EventArrive:
		case e.n.Nlink > 0:
			later[e.path] = e
		case e.via != nil:
			e.standIn = later[e.path]
		}
	}
}
