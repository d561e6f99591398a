package state

import (
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A folder that is moved changes the paths of all files in it, which may be millions, while a Tx is to be short. A trigger that
// wants to know of them gets one invocation of type EventFolder, which no script ever sees: Unfold replaces it by the events of some of its
// entries, an invocation like it for each folder among them, and one for the entries that are left. So it is done exactly once,
// in parts, and goes on where it was after a restart.

// folder tells whether the trigger may wait for an event of a file below one of the paths.
func (w *waiter) folder(paths ...string) bool {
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

// uncovers tells whether an exception of one of the trigger's rules was for the old path, and none is for the new one.
func (w *waiter) uncovers(types fs.EventType, e *event) bool {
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

// mayBeBelow tells whether a glob may match something below a path.
func mayBeBelow(list []glob, path string) bool {
	for i := range list {
		if isBelow(list[i].dir, path) || isBelow(path, list[i].dir) {
			return true
		}
	}
	return false
}

// isBelow tells whether a path is dir or below it.
func isBelow(p, dir string) bool {
	dir = strings.TrimSuffix(dir, "/")
	return strings.HasPrefix(p, dir) && (len(p) == len(dir) || p[len(dir)] == '/')
}

func (t *txn) unfold(op *fs.Unfold) error {
	inv, err := t.waiting(op.ID, 0)
	if err != nil {
		return err
	}
	if inv.Event.Type != fs.EventFolder || op.Entries == 0 {
		return invalid("invocation %d is not of a folder", op.ID)
	}
	t.delist(tagInvocation, &inv)
	s, err := t.stat(inv.Trigger)
	if err != nil || s == nil {
		return err
	}
	s.Queued--
	s.Backlog--
	for i := range t.m.triggers.list {
		if w := &t.m.triggers.list[i]; w.name == inv.Trigger {
			return t.unfoldFor(w, &inv.Event, int(op.Entries))
		}
	}
	return nil
}

// unfoldFor makes a trigger's events of some entries of a folder that was moved.
func (t *txn) unfoldFor(w *waiter, of *fs.Event, limit int) error {
	dir, err := t.inode(of.Ino)
	if err == fs.KindNotFound {
		return nil
	}
	if err != nil {
		return err
	}
	now, err := t.path(dir)
	if err != nil || now == "" { // it was removed
		return err
	}
	list, err := names(t.v, dir.Ino, of.After, limit)
	if err != nil {
		return err
	}
	for i := range list {
		n, err := t.inode(list[i].Attr.Ino)
		if err != nil {
			return dangling(err, list[i].Attr.Ino)
		}
		if n.Btime > of.Time { // it was made there
			continue
		}
		e := event{moved: of, n: n, path: below(now, list[i].Name)}
		if of.OldPath != "" { // else the folder has come into the trigger's sight
			e.oldPath = below(of.OldPath, list[i].Name)
		}
		if err := t.locate(&e); err != nil {
			return err
		}
		for _, e.typ = range [...]fs.EventType{fs.EventRename, fs.EventArrive, fs.EventFolder} {
			if e.typ == fs.EventArrive && !n.IsRegular() || e.typ == fs.EventFolder && !n.IsDir() {
				continue
			}
			if err := t.offer(w, &e); err != nil {
				return err
			}
		}
	}
	if len(list) == limit {
		e := event{typ: fs.EventFolder, moved: of, n: dir, path: now, oldPath: of.OldPath, after: list[limit-1].Name}
		return t.enqueue(w, &e)
	}
	return nil
}
