package state

import (
	"reflect"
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
// they had arrived before it closed (event_closed.go). That is needed because cp -a and tar keep a
// folder private while they fill it.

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
		return slices.ContainsFunc(p.globs, func(g glob) bool { return Within(g.dir, path) })
	})
}

// locate records the folders on an event's paths if a restricted trigger may subscribe to it. It
// must be called when the event happens, because the Tx may later move or remove them.
func (ev *txEvents) locate(e *event) (err error) {
	for i := range ev.triggers.list {
		w := &ev.triggers.list[i]
		if !w.restricted || !w.near(0, e.path) && !w.near(0, e.oldPath) && !w.mayBeMate(e.path) {
			continue
		}
		if e.folders, err = ev.foldersOf(e.path); err == nil && e.moved == nil {
			e.oldFolders, err = ev.foldersOf(e.oldPath)
		}
		return err
	}
	return nil
}

// foldersOf returns the folders on a path, root first, or nil if one of them does not exist.
func (ev *txEvents) foldersOf(path string) ([]*inode, error) {
	if !strings.HasPrefix(path, "/") {
		return nil, nil
	}
	dir, err := ev.tree.inode(fs.RootIno)
	if err != nil {
		return nil, err
	}
	folders := []*inode{dir}
	names := strings.Split(path[1:], "/")
	for _, name := range names[:len(names)-1] {
		e, ok, err := ev.tree.entry(dir.Ino, name)
		if err != nil || !ok || e.Type != fs.ModeDir {
			return nil, err
		}
		if dir, err = ev.tree.inode(e.Ino); err != nil {
			return nil, dangling(err, e.Ino)
		}
		folders = append(folders, dir)
	}
	return folders, nil
}

// permits reports whether the trigger's owner has the given access to a folder.
func (ev *txEvents) permits(w *subscriber, dir *fs.Attr, mask uint32) (bool, error) {
	err := Access(ev.v, dir, &w.owner, mask)
	if fs.KindOf(err) == fs.KindAccess {
		return false, nil
	}
	return err == nil, err
}

// sees reports whether the trigger's owner can find path, whose folders are given.
func (ev *txEvents) sees(w *subscriber, path string, folders []*inode) (bool, error) {
	end := 0 // end of the current name in path
	for _, dir := range folders {
		name, _, _ := strings.Cut(path[end+1:], "/")
		end += 1 + len(name)
		mask := uint32(MayExec | MayRead)
		if w.spells(path[:end]) {
			mask = MayExec
		}
		if ok, err := ev.permits(w, &dir.Attr, mask); !ok {
			return false, err
		}
	}
	return len(folders) > 0, nil
}

// seenBy returns a located event as the trigger may see it, or nil if it is hidden.
func (ev *txEvents) seenBy(w *subscriber, e *event) (*event, error) {
	if e.before != nil {
		return ev.openedFor(w, e)
	}
	if !w.restricted {
		return e, nil
	}
	here, err := ev.sees(w, e.path, e.folders)
	if err != nil {
		return nil, err
	}
	there := here // for an entry of a moved folder, the old path was checked at the move
	if e.oldPath != "" && e.moved == nil {
		if there, err = ev.sees(w, e.oldPath, e.oldFolders); err != nil {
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
func (ev *txEvents) emitOpened(dir *inode) error {
	if !slices.ContainsFunc(ev.triggers.list, func(w subscriber) bool { return w.restricted }) {
		return nil
	}
	stored, err := getInode(ev.v, dir.Ino) // the old record: inodes are written at the end of the Tx
	if fs.KindOf(err) == fs.KindNotFound {
		return nil // created in this Tx; its final permissions apply to the events in it
	}
	if err != nil {
		return err
	}
	p, err := ev.tree.path(dir)
	if err != nil || p == "" {
		return err
	}
	if slices.ContainsFunc(ev.list, func(e event) bool { return e.n == dir && e.before != nil }) {
		return nil
	}
	return ev.addEvent(event{typ: fs.EventFolder, n: dir, path: p, before: &stored.Attr})
}

// openedFor returns a folder's event if the change made the folder accessible to the trigger's
// owner. It keeps the folder's mark up to date; see event_closed.go.
func (ev *txEvents) openedFor(w *subscriber, e *event) (*event, error) {
	was, err := ev.wasOpen(w, e.before)
	if err != nil {
		return nil, err
	}
	is, err := ev.permits(w, &e.n.Attr, MayExec|MayRead)
	if err != nil || was == is {
		return nil, err
	}
	if was {
		return nil, ev.markClosed(w, e)
	}
	opened := *e
	if opened.since, err = ev.takeMark(w, e.n); err != nil {
		return nil, err
	}
	visible, err := ev.sees(w, e.path, e.folders)
	if err != nil {
		return nil, err
	}
	if visible {
		return &opened, nil
	}
	// Its files arrive when the folders above it open. Without a mark that is all of them, which
	// an expansion concludes from a name that is new.
	if opened.since == 0 {
		if opened.since, err = namedBy(ev.v, nameIn{e.n.Parent, e.n.Name}); err != nil {
			return nil, err
		}
	}
	return nil, ev.lowerMarks(w, e.folders, opened.since)
}

// wasOpen reports whether the trigger's owner could list and enter a folder before the Tx.
func (ev *txEvents) wasOpen(w *subscriber, before *fs.Attr) (bool, error) {
	err := Access(ev.v.Base(), before, &w.owner, MayExec|MayRead)
	if err != nil && fs.KindOf(err) != fs.KindAccess {
		return false, err
	}
	was := err == nil
	byNewACL, err := ev.permits(w, before, MayExec|MayRead)
	if err != nil || was != byNewACL && !ev.revised() {
		return byNewACL, err
	}
	return was, nil
}

// mayKnow reports whether a trigger may receive an event for the file that is now at path.
func (ev *txEvents) mayKnow(tr *fs.Trigger, path string) (bool, error) {
	// Compiling the globs takes half a millisecond, and a Tx may ask for hundreds of files.
	if !reflect.DeepEqual(tr, ev.asked.trigger) {
		ev.asked = compiled{new(*tr), new(subscriberOf(tr))}
	}

	w := ev.asked.subscriber
	if !w.restricted || path == "" {
		return true, nil
	}
	folders, err := ev.foldersOf(path)
	if err != nil {
		return false, err
	}
	return ev.sees(w, path, folders)
}

// compiled is a registration with its subscriber. Unlike the matcher's, it may be from this Tx.
type compiled struct {
	trigger    *fs.Trigger
	subscriber *subscriber
}
