package state

import (
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// Moving a folder changes the paths of all files in it, possibly millions, but a Tx must be short.
// A trigger that subscribes to those files therefore gets one invocation of type EventFolder, which
// scripts never see. Unfold replaces it with the events for a batch of entries, a similar
// invocation for each subfolder among them, and one for the remaining entries. The expansion is
// thus incremental, happens exactly once, and resumes after a restart.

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
		if isBelow(list[i].dir, path) || isBelow(path, list[i].dir) {
			return true
		}
	}
	return false
}

// isBelow reports whether p is dir or lies below it.
func isBelow(p, dir string) bool {
	dir = strings.TrimSuffix(dir, "/")
	return strings.HasPrefix(p, dir) && (len(p) == len(dir) || p[len(dir)] == '/')
}

func (t *txn) unfold(op *fs.Unfold) error {
	inv, err := t.pending(op.ID, 0)
	if err != nil {
		return err
	}
	if inv.Event.Type != fs.EventFolder || op.Entries == 0 {
		return invalid("invocation %d is not a folder event", op.ID)
	}
	t.deleteInvocation(tagInvocation, &inv)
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

// unfoldFor queues a trigger's events for up to limit entries of a moved folder.
func (t *txn) unfoldFor(w *subscriber, of *fs.Event, limit int) error {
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
		if n.Btime > of.Time { // created after the move
			continue
		}
		e := event{moved: of, n: n, path: below(now, list[i].Name)}
		if of.OldPath != "" { // otherwise the folder has become visible to the trigger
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
