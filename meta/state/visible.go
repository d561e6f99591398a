package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A restricted trigger (fs.EventRestricted) gets an event only if its owner could have found the
// file: the owner may search every folder on the path, and may either list it or has written the
// next name into a glob. To such a trigger, a file that moves out of sight is removed, one that
// moves into sight is created, and the files of a folder arrive when the folder is opened to its
// owner. The last is needed because cp -a and tar keep a folder closed while they fill it.

// near reports whether a rule for all of the types may match the path or something below it.
func (w *waiter) near(types fs.EventType, path string) bool {
	return path != "" && slices.ContainsFunc(w.on, func(p pattern) bool {
		return p.types&types == types && mayBeBelow(p.globs, path)
	})
}

// spells reports whether one of the trigger's globs begins with the path, without wildcards.
func (w *waiter) spells(path string) bool {
	return slices.ContainsFunc(w.on, func(p pattern) bool {
		return slices.ContainsFunc(p.globs, func(g glob) bool { return isBelow(g.dir, path) })
	})
}

// locate records the folders of an event's paths, if a restricted trigger may wait for it. It is
// called when the event happens: the Tx may go on to move or remove them.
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

// foldersOf returns the folders on a path, the root first; nil if one of them does not exist.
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

// permits reports whether a folder grants the trigger's owner the access.
func (t *txn) permits(w *waiter, dir *fs.Attr, mask uint32) (bool, error) {
	err := Access(t.v, dir, &w.owner, mask)
	if fs.KindOf(err) == fs.KindAccess {
		return false, nil
	}
	return err == nil, err
}

// sees reports whether the trigger's owner can find a path that leads through the folders.
func (t *txn) sees(w *waiter, path string, folders []*inode) (bool, error) {
	end := 0 // of the name in dir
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

// seenBy returns a located event as the trigger may know it; nil if it may not.
func (t *txn) seenBy(w *waiter, e *event) (*event, error) {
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
	there := here // the old path of a part of a moved folder was checked when the folder moved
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

// announceOpened notes that the permissions of a folder may have changed.
func (t *txn) announceOpened(dir *inode) error {
	if !slices.ContainsFunc(t.m.triggers.list, func(w waiter) bool { return w.restricted }) {
		return nil
	}
	stored, err := getInode(t.v, dir.Ino) // inodes are written when the Tx ends
	if fs.KindOf(err) == fs.KindNotFound {
		return nil // the Tx has made it, and the events in it are judged by its final permissions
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
	return t.happened(event{typ: fs.EventFolder, n: dir, path: p, before: &stored.Attr})
}

// openedFor returns the event of a folder if its change has opened it to the trigger's owner.
func (t *txn) openedFor(w *waiter, e *event) (*event, error) {
	if was, err := t.permits(w, e.before, MayExec|MayRead); was || err != nil {
		return nil, err
	}
	if is, err := t.permits(w, &e.n.Attr, MayExec|MayRead); !is {
		return nil, err
	}
	if ok, err := t.sees(w, e.path, e.folders); !ok {
		return nil, err
	}
	return e, nil
}

// mayKnow reports whether a trigger may be given an event of a file that has the path now.
func (t *txn) mayKnow(tr *fs.Trigger, path string) (bool, error) {
	w := waiterOf(tr)
	if !w.restricted || path == "" {
		return true, nil
	}
	folders, err := t.foldersOf(path)
	if err != nil {
		return false, err
	}
	return t.sees(&w, path, folders)
}
