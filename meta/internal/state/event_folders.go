package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Moving a folder changes the paths of all files in it, possibly millions, but a Tx must be short.
// A trigger that subscribes to those files therefore gets one invocation of type EventFolder, which
// scripts never see. Unfold replaces it with the events for a batch of entries, a similar
// invocation for each subfolder among them, and one for the remaining entries. The expansion is
// thus incremental, happens exactly once, and resumes after a restart.
//
// The leader lets no other Tx change the folder meanwhile (event_guard.go). If Txs are numbered,
// the expansion leaves out the names that the move's own Tx has written (event_carried.go), and
// those that a leader of release 0.4.0 admitted before this release took over.

// watchesBelow reports whether a rule for folder events may match a file below one of the paths.
func (w *subscriber) watchesBelow(paths ...string) bool {
	for i := range w.on {
		if w.on[i].types&fs.EventFolder == 0 {
			continue
		}
		for _, p := range paths {
			if p != "" && mayBeBelow(w.on[i].globs, p) {
				return true
			}
		}
	}
	return false
}

// followsFolder reports whether all rules that an expansion serves at the event's path also get
// the files of any other folder that is moved there.
func (w *subscriber) followsFolder(e *event) bool {
	served := fs.EventUncovered
	if e.oldPath == "" {
		served = fs.EventArrive
	}
	return w.watchesBelow(e.path) && !slices.ContainsFunc(w.on, func(p pattern) bool {
		return p.types&served != 0 && p.types&fs.EventFolder == 0 && mayBeBelow(p.globs, e.path)
	})
}

// uncovers reports whether a move took the event's file or folder out of a rule's exclusions: the
// old path is excluded and the new one is not.
func (w *subscriber) uncovers(types fs.EventType, e *event) bool {
	for i := range w.on {
		p := &w.on[i]
		if p.types&types != types || anyMatches(p.not, e.path) || !anyMatches(p.not, e.oldPath) {
			continue
		}
		if e.typ != fs.EventFolder && anyMatches(p.globs, e.path) || e.typ == fs.EventFolder && mayBeBelow(p.globs, e.path) {
			return true
		}
	}
	return false
}

// mayBeBelow reports whether one of the globs could match something below path.
func mayBeBelow(list []glob, path string) bool {
	for i := range list {
		if Within(list[i].dir, path) || Within(path, list[i].dir) {
			return true
		}
	}
	return false
}

func (ev *txEvents) unfold(op *fs.Unfold) error {
	inv, err := ev.queue.pending(op.ID, 0)
	if err != nil {
		return err
	}
	if inv.Event.Type != fs.EventFolder || op.Entries == 0 {
		return invalid("invocation %d is not a folder event", op.ID)
	}
	ev.follows(&inv)
	ev.queue.deleteInvocation(tagInvocation, &inv)
	s, err := ev.queue.stat(inv.Trigger)
	if err != nil || s == nil {
		return err
	}
	s.Queued--
	s.Backlog--
	if (inv.Event.Since != 0 || inv.Event.Until != 0) && !ev.revised() {
		inv.Event.Since = 0
		inv.Event.Until = 0
	}
	for i := range ev.triggers.list {
		if w := &ev.triggers.list[i]; w.name == inv.Trigger {
			return ev.unfoldFor(w, &inv.Event, int(op.Entries))
		}
	}
	return nil
}

// unfoldFor queues a trigger's events for up to limit entries of a moved folder.
func (ev *txEvents) unfoldFor(w *subscriber, of *fs.Event, limit int) error {
	dir, err := ev.tree.inode(of.Ino)
	if err == fs.KindNotFound {
		return nil
	}
	if err != nil {
		return err
	}
	now, err := ev.tree.path(dir)
	if err != nil || now == "" { // it was removed
		return err
	}
	rest := event{typ: fs.EventFolder, moved: of, n: dir, path: now, oldPath: of.OldPath, since: of.Since}
	if err := ev.locate(&rest); err != nil {
		return err
	}
	if err := ev.lowerMarks(w, rest.withItself(), of.Since); err != nil {
		return err
	}
	list, err := names(ev.v, dir.Ino, of.After, limit)
	if err != nil {
		return err
	}
	for i := range list {
		if err := ev.unfoldEntry(w, &rest, &list[i]); err != nil {
			return err
		}
	}
	if len(list) == limit {
		rest.after = list[limit-1].Name
		return ev.enqueue(w, &rest)
	}
	return nil
}

// unfoldEntry queues a trigger's events for one entry of a moved folder.
func (ev *txEvents) unfoldEntry(w *subscriber, folder *event, entry *fs.Dirent) error {
	n, err := ev.tree.inode(entry.Attr.Ino)
	if err != nil {
		return dangling(err, entry.Attr.Ino)
	}
	of := folder.moved
	e := event{moved: of, n: n, path: below(folder.path, entry.Name)}
	if of.OldPath != "" { // otherwise the folder has become visible to the trigger
		e.oldPath = below(of.OldPath, entry.Name)
	}
	named, err := namedBy(ev.v, nameIn{folder.n.Ino, entry.Name})
	if err != nil {
		return err
	}
	if named < folder.since { // otherwise all that is below the name is new here
		e.since = folder.since
	}
	types := ev.typesOwed(w, &e, named)
	if len(types) == 0 {
		return nil
	}
	if err := ev.locate(&e); err != nil {
		return err
	}
	for _, e.typ = range types {
		if err := ev.offer(w, &e); err != nil {
			return err
		}
	}
	return nil
}

// typesOwed returns the types of the events that an expansion has for an entry, which the Tx named
// has written.
func (ev *txEvents) typesOwed(w *subscriber, e *event, named fs.TxNum) []fs.EventType {
	of, n := e.moved, e.n
	switch {
	case of.Until == 0 && n.Btime > of.Time && !ev.revised(): // created later, by the clocks
		return nil
	case of.Until != 0 && named >= of.Until:
		// The name has events of its own. Those of a folder do not always extend to its contents.
		byTheMove := named == of.Until && of.OldPath != "" // see event_carried.go
		if n.IsDir() && !byTheMove && !w.followsFolder(e) {
			return []fs.EventType{fs.EventFolder}
		}
		return nil
	case !n.IsDir() && n.born < e.since:
		return []fs.EventType{fs.EventRename}
	}
	return typesOfCarried(n)
}

// typesOfCarried returns the types of the events for an inode that has moved with its folder.
func typesOfCarried(n *inode) []fs.EventType {
	switch {
	case n.IsRegular():
		return []fs.EventType{fs.EventRename, fs.EventArrive}
	case n.IsDir():
		return []fs.EventType{fs.EventRename, fs.EventFolder}
	}
	return []fs.EventType{fs.EventRename}
}

// namedBy returns the Tx that wrote an entry, or 0 if that is not known.
func namedBy(r kv.Reader, at nameIn) (fs.TxNum, error) {
	key := keyName(nil, tagEntry, at.dir, at.name)
	value, ok, err := r.Get(key)
	if err != nil {
		return 0, storage(err)
	}
	if !ok {
		return 0, nil
	}
	return bornOf(r, key, value)
}
