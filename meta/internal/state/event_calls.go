package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// A function's changes appear at once, so nobody can have seen the names that it gave its new files
// on the way. Their events therefore describe only the outcome: a file that is written under a
// temporary name and renamed is created at its final name, and one that is removed again has no
// events. Inodes that existed before keep all of theirs.

// settleEvents rewrites the events of the inodes that a function's Tx has created.
func (ev *txEvents) settleEvents() error {
	if len(ev.tx.Chain) == 0 || !ev.takesNames() {
		return nil
	}
	// Files that existed before depend on the events of a new directory that moves with them.
	carriesOld := false
	for i := range ev.list {
		e := &ev.list[i]
		carriesOld = carriesOld || !e.n.made && e.typ != fs.EventRemove && e.typ != fs.EventAttrib
	}
	// Without numbered Txs, a folder event that stays announces the new files below it too.
	stays := func(e event) bool { return e.typ == fs.EventFolder && (carriesOld || !e.n.made) }
	if slices.ContainsFunc(ev.list, stays) && (ev.num == 0 || !ev.revised()) {
		ev.list = slices.DeleteFunc(ev.list, func(e event) bool { return e.n.made && e.n.Nlink == 0 })
		return nil
	}
	type key struct {
		n    *inode
		typ  fs.EventType
		path string
	}
	seen := map[key]bool{}
	// The events of new inodes come last: one may take a name that an old one has lost.
	var ofNew []event
	ev.list = slices.DeleteFunc(ev.list, func(e event) bool {
		rewrite := e.n.made && !(e.n.IsDir() && carriesOld && e.oldPath != "")
		if rewrite {
			ofNew = append(ofNew, e)
		}
		return rewrite
	})
	for _, e := range ofNew {
		if e.n.Nlink == 0 || e.via != nil || e.typ&(fs.EventRename|fs.EventRemove|fs.EventFolder) != 0 {
			continue
		}
		at, err := ev.finalPath(&e)
		if err != nil {
			return err
		}
		if k := (key{e.n, e.typ, at}); at != "" && !seen[k] {
			seen[k] = true
			if err := ev.addEvent(event{typ: e.typ, n: e.n, path: at}); err != nil {
				return err
			}
		}
	}
	return nil
}

// takesNames reports whether the Tx renames or removes anything.
func (ev *txEvents) takesNames() bool {
	for _, op := range ev.tx.Ops {
		switch op.(type) {
		case *fs.Rename, *fs.Unlink:
			return true
		}
	}
	return false
}

// finalPath returns the path of an event if its inode still has it, and otherwise the inode's path.
func (ev *txEvents) finalPath(e *event) (string, error) {
	if e.n.Nlink > 1 && !e.n.IsDir() {
		folders, err := ev.foldersOf(e.path)
		if err != nil {
			return "", err
		}
		if len(folders) > 0 {
			entry, ok, err := ev.tree.entry(folders[len(folders)-1].Ino, e.path[strings.LastIndexByte(e.path, '/')+1:])
			if err != nil || ok && entry.Ino == e.n.Ino {
				return e.path, err
			}
		}
	}
	return ev.tree.path(e.n)
}
