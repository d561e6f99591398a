package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A restricted trigger (fs.EventRestricted) gets an event only if its owner could have found the
// file. For every folder on the path, the owner needs search permission, and either read permission
// or a glob that spells out the next name.
//
// To such a trigger, a file that moves out of view is removed, and one that moves into view is
// created. The files in a folder arrive when the folder becomes accessible to the owner, unless
// they had arrived before it closed (closed.go). That is needed because cp -a and tar keep a folder
// private while they fill it.

// near reports whether a rule that includes all of types could match the path or something below
// it.
func (w *subscriber) near(types fs.EventType, path string) bool {
	return path != "" && slices.ContainsFunc(w.on, func(p pattern) bool {
		return p.types&types == types && mayBeBelow(p.globs, path)
	})
}

// spells reports whether one of the trigger's globs starts with the literal path.
func (w *subscriber) spells(path string) bool {
	return slices.ContainsFunc(w.on, func(p pattern) bool {
		return slices.ContainsFunc(p.globs, func(g glob) bool { return isBelow(g.dir, path) })
	})
}

// locate records the folders on an event's paths if a restricted trigger may subscribe to it. It
// must be called when the event happens, because the Tx may later move or remove them.
func (t *txn) locate(e *event) (err error) {
	for i := range t.m.triggers.list {
		w := &t.m.triggers.list[i]
		if !w.restricted || !w.near(0, e.path) && !w.near(0, e.oldPath) {
			continue
		}
		if e.folders, err = t.foldersOf(e.path); err == nil && e.moved == nil {
			e.oldFolders, err = t.foldersOf(e.oldPath)
		}
		return err
	}
	return nil
}

// foldersOf returns the folders on a path, root first, or nil if one of them does not exist.
func (t *txn) foldersOf(path string) ([]*inode, error) {
	if !strings.HasPrefix(path, "/") {
		return nil, nil
	}
	dir, err := t.inode(fs.RootIno)
	if err != nil {
		return nil, err
	}
	folders := []*inode{dir}
	names := strings.Split(path[1:], "/")
	for _, name := range names[:len(names)-1] {
		e, ok, err := t.entry(dir.Ino, name)
		if err != nil || !ok || e.Type != fs.ModeDir {
			return nil, err
		}
		if dir, err = t.inode(e.Ino); err != nil {
			return nil, dangling(err, e.Ino)
		}
		folders = append(folders, dir)
	}
	return folders, nil
}

// permits reports whether the trigger's owner has the given access to a folder.
func (t *txn) permits(w *subscriber, dir *fs.Attr, mask uint32) (bool, error) {
	err := Access(t.v, dir, &w.owner, mask)
	if fs.KindOf(err) == fs.KindAccess {
		return false, nil
	}
	return err == nil, err
}

// sees reports whether the trigger's owner can find path, whose folders are given.
func (t *txn) sees(w *subscriber, path string, folders []*inode) (bool, error) {
	end := 0 // end of the current name in path
	for _, dir := range folders {
		name, _, _ := strings.Cut(path[end+1:], "/")
		end += 1 + len(name)
		mask := uint32(MayExec | MayRead)
		if w.spells(path[:end]) {
			mask = MayExec
		}
		if ok, err := t.permits(w, &dir.Attr, mask); !ok {
			return false, err
		}
	}
	return len(folders) > 0, nil
}

// seenBy returns a located event as the trigger may see it, or nil if it is hidden.
func (t *txn) seenBy(w *subscriber, e *event) (*event, error) {
	if e.before != nil {
		return t.openedFor(w, e)
	}
	if !w.restricted {
		return e, nil
	}
	here, err := t.sees(w, e.path, e.folders)
	if err != nil {
		return nil, err
	}
	there := here // for an entry of a moved folder, the old path was checked at the move
	if e.oldPath != "" && e.moved == nil {
		if there, err = t.sees(w, e.oldPath, e.oldFolders); err != nil {
			return nil, err
		}
	}
	switch {
	case here && there:
		return e, nil
	case here && e.typ == fs.EventRename:
		return &event{typ: fs.EventCreate, n: e.n, path: e.path}, nil
	case here:
		return &event{typ: e.typ, n: e.n, path: e.path}, nil
	case there && e.typ == fs.EventRename:
		return &event{typ: fs.EventRemove, n: e.n, path: e.oldPath}, nil
	}
	return nil, nil
}

// emitOpened records that a folder's permissions may have changed.
func (t *txn) emitOpened(dir *inode) error {
	if !slices.ContainsFunc(t.m.triggers.list, func(w subscriber) bool { return w.restricted }) {
		return nil
	}
	stored, err := getInode(t.v, dir.Ino) // the old record: inodes are written at the end of the Tx
	if fs.KindOf(err) == fs.KindNotFound {
		return nil // created in this Tx; its final permissions apply to the events in it
	}
	if err != nil {
		return err
	}
	p, err := t.path(dir)
	if err != nil || p == "" {
		return err
	}
	if slices.ContainsFunc(t.events, func(e event) bool { return e.n == dir && e.before != nil }) {
		return nil
	}
	return t.addEvent(event{typ: fs.EventFolder, n: dir, path: p, before: &stored.Attr})
}

// openedFor returns a folder's event if the change made the folder accessible to the trigger's
// owner. It keeps the folder's mark up to date; see closed.go.
func (t *txn) openedFor(w *subscriber, e *event) (*event, error) {
	was, err := t.wasOpen(w, e.before)
	if err != nil {
		return nil, err
	}
	is, err := t.permits(w, &e.n.Attr, MayExec|MayRead)
	if err != nil || was == is {
		return nil, err
	}
	if was {
		return nil, t.markClosed(w, e)
	}
	opened := *e
	if opened.since, err = t.takeMark(w, e.n); err != nil {
		return nil, err
	}
	visible, err := t.sees(w, e.path, e.folders)
	if err != nil {
		return nil, err
	}
	if visible {
		return &opened, nil
	}
	// Its files arrive when the folders above it open. Without a mark that is all of them, which
	// an expansion concludes from a name that is new.
	if opened.since == 0 {
		if opened.since, err = namedBy(t.v, nameIn{e.n.Parent, e.n.Name}); err != nil {
			return nil, err
		}
	}
	return nil, t.lowerMarks(w, e.folders, opened.since)
}

// wasOpen reports whether the trigger's owner could list and enter a folder before the Tx.
func (t *txn) wasOpen(w *subscriber, before *fs.Attr) (bool, error) {
	err := Access(t.v.Base(), before, &w.owner, MayExec|MayRead)
	if err != nil && fs.KindOf(err) != fs.KindAccess {
		return false, err
	}
	was := err == nil
	byNewACL, err := t.permits(w, before, MayExec|MayRead)
	if err != nil || was != byNewACL && !t.revised() {
		return byNewACL, err
	}
	return was, nil
}

// mayKnow reports whether a trigger may receive an event for the file that is now at path.
func (t *txn) mayKnow(tr *fs.Trigger, path string) (bool, error) {
	w := subscriberOf(tr)
	if !w.restricted || path == "" {
		return true, nil
	}
	folders, err := t.foldersOf(path)
	if err != nil {
		return false, err
	}
	return t.sees(&w, path, folders)
}
