package state

import (
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A unit is what one call handles: a file with its mates (unit_mates.go), or a folder that has gone
// quiet (unit_quiet.go). One rule serves both: a change to a part is an arrival of the unit's head,
// which is the file that the rule matches, or the folder. That arrival is an ordinary one, so it
// restarts the settle time, supersedes the head's earlier arrivals, and outlasts a leader.
//
// A trigger's own changes concern none of its units. A file that has nearly woken a trigger is
// recorded for a person (unit_strays.go).

// A unitHead identifies a head that has arrived in this Tx.
type unitHead struct {
	trigger, path string
	borrowed      bool // it has the pass or the lane of another event
}

// offerAsPart applies a located event to the trigger's units and strays.
func (ev *txEvents) offerAsPart(w *subscriber, e *event) error {
	if !w.hasUnits || e.typ&(fs.EventArrive|fs.EventRemove) == 0 {
		return nil
	}
	if !w.near(fs.EventArrive, e.path) && !w.near(fs.EventArrive, e.oldPath) && !w.mayBeMate(e.path) {
		return nil
	}
	if err := ev.forgetStrays(w, e); err != nil || !e.n.IsRegular() {
		return err
	}
	if ev.isOwn(w) {
		return ev.recordWithheldPart(w, e, verdictOwn)
	}

	ev.part = e.n.Ino // an arrival of its head has the same descent
	defer func() { ev.part = 0 }()
	if err := orElse(ev.disturbSteps(w, e.oldPath), ev.prolongFolder(w, e.oldPath)); err != nil {
		return err
	}
	seen, err := ev.seenBy(w, e)
	if err != nil || seen == nil {
		return err
	}
	if err := ev.disturbSteps(w, e.path); err != nil {
		return err
	}
	if e.typ == fs.EventRemove {
		return ev.prolongFolder(w, e.path)
	}
	if err := orElse(ev.noteDeliveredPart(w, e), ev.stirFolder(w, e.path)); err != nil {
		return err
	}

	ev.noteNearMiss(w, e.path)
	return ev.offerAsMate(w, e)
}

// isOwn reports whether the Tx is a call of the trigger or its redo, or expands a folder that one
// has moved.
func (ev *txEvents) isOwn(w *subscriber) bool {
	chain := ev.tx.Chain
	return len(chain) > 0 && chain[len(chain)-1] == w.name || ev.undo.redoesCallOf(w.name)
}

// arriveAsUnit queues an arrival of the head at a path, once in a Tx, if it exists and the trigger
// may see it.
func (ev *txEvents) arriveAsUnit(w *subscriber, p string) error { return ev.arriveLike(w, p, nil, 0) }

// arriveLike is arriveAsUnit with event.like and event.settlesFrom.
func (ev *txEvents) arriveLike(w *subscriber, p string, like *fs.Event, settlesFrom int64) error {
	// An arrival that only prolongs a job's must not stand for a new part.
	head := unitHead{w.name, p, like != nil && (like.Pass != 0 || like.FromJob)}
	if ev.heads[head] || ev.heads[unitHead{w.name, p, false}] {
		return nil
	}

	n, folders, err := ev.find(p)
	if err != nil || n == nil {
		return err
	}
	if !n.IsDir() && !w.matches(fs.EventReady, p) { // a file has taken the name of the folder
		return nil
	}
	e, err := ev.seenBy(w, &event{typ: fs.EventArrive, n: n, path: p, folders: folders})
	if err != nil || e == nil || !ev.revised() {
		return err
	}

	if ev.heads == nil {
		ev.heads = make(map[unitHead]bool)
	}
	ev.heads[head] = true
	e.like, e.settlesFrom = like, settlesFrom
	return orElse(ev.noteReturnedPart(w, n), ev.enqueue(w, e))
}

// find returns the inode at a path, or nil, and the folders on that path.
func (ev *txEvents) find(p string) (n *inode, folders []*inode, err error) {
	folders, err = ev.foldersOf(p)
	if err != nil || len(folders) == 0 {
		return nil, nil, err
	}

	at := folders[len(folders)-1]
	if p == "/" {
		return at, nil, nil
	}
	e, ok, err := ev.tree.entry(at.Ino, baseOf(p))
	if err != nil || !ok {
		return nil, nil, err
	}
	n, err = ev.tree.inode(e.Ino)
	return n, folders, dangling(err, e.Ino)
}

// noteSuccess updates the notes about the unit of an invocation whose call commits. done is the
// number of the trigger's invocations that have succeeded.
func (ev *txEvents) noteSuccess(inv *fs.Invocation, done uint64) error {
	w := ev.triggers.named(inv.Trigger)
	if w == nil || !w.hasUnits || inv.Event.Type != fs.EventArrive {
		return nil
	}

	p := inv.Event.Path
	if err := ev.dropStray(w, p); err != nil {
		return err
	}
	if inv.Event.IsFolderArrival() {
		return ev.noteHandled(w, p, inv.Event.Ino, done)
	}
	if !w.needsFolder {
		return nil
	}

	if err := ev.eachLate(w, dirOf(p), ev.dropStray); err != nil {
		return err
	}
	return ev.noteHandled(w, dirOf(p), 0, done)
}

func dirOf(path string) string { return path[:max(1, strings.LastIndexByte(path, '/'))] }

func baseOf(path string) string { return path[strings.LastIndexByte(path, '/')+1:] }
