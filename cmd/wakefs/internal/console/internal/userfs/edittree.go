package userfs

import (
	"context"
	"maps"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// editBatch is the number of entries that one Tx edits.
const editBatch = 128

// Skipped is what an edit of a tree has left as it was, at least in part.
type Skipped struct {
	Closed Exposed // the user may not change these
	Linked Exposed // these also have a name outside the tree
}

// A treeEntry is a file or folder of a tree that is being edited.
type treeEntry struct {
	Entry
	parent *treeEntry // nil for the top
	// before and after are for the edit to fill in, if the edits of the entries below need them.
	before, after guarded
	// isLeft is set by an edit that the user may not make, or only in part.
	isLeft bool
}

// A treeEdit edits a path and the files and folders below it, each folder before its entries.
type treeEdit struct {
	*FS
	// change is editOne or editDecided. It is called for each folder whose entries are edited.
	change  func(context.Context, string, inodeEdit) (fs.Attr, error)
	edit    func(*op, *treeEntry) error
	skipped *Skipped
	linked  map[fs.Ino][]*treeEntry // the names so far of the files that have several
}

func (t *treeEdit) run(ctx context.Context, p string) error {
	var top *treeEntry
	_, err := t.change(ctx, p, func(o *op, a *fs.Attr) error {
		top = &treeEntry{Entry: Entry{p, *a}}
		return t.edit(o, top)
	})
	if err != nil {
		return err
	}
	if top.isLeft {
		t.skipped.Closed.add(p)
	}
	if !top.Attr.IsDir() {
		return nil
	}

	t.linked = map[fs.Ino][]*treeEntry{}
	err = t.editBelow(ctx, top)
	if err == nil {
		err = t.editLinked(ctx, p)
	}
	if err != nil {
		return fs.Errorf("", fs.KindOf(err), p, "only a part is changed, so try again: %v", err)
	}
	return nil
}

func (t *treeEdit) editBelow(ctx context.Context, dir *treeEntry) error {
	for after, more := "", true; more; {
		var page []fs.Dirent
		var entries []*treeEntry
		var err error
		page, more, err = t.List(ctx, dir.Path, after, editBatch)
		if err == nil && len(page) > 0 {
			after = page[len(page)-1].Name
			entries, err = t.editPage(ctx, dir, page)
		}
		switch {
		case IsDenied(err):
			if !dir.isLeft {
				t.skipped.Closed.add(dir.Path + "/…")
			}
			return nil
		case fs.KindOf(err) == fs.KindNotFound: // it has just been deleted
			return nil
		case err != nil:
			return err
		}

		for _, e := range entries {
			if e.isLeft {
				t.skipped.Closed.add(e.Path)
			}
			if hasSeveralNames(&e.Attr) {
				t.linked[e.Attr.Ino] = append(t.linked[e.Attr.Ino], e)
			}
			if !e.Attr.IsDir() {
				continue
			}
			if err := t.editBelow(ctx, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// editPage edits entries of a folder in one Tx, except for the files with several names.
func (t *treeEdit) editPage(ctx context.Context, dir *treeEntry, page []fs.Dirent) (entries []*treeEntry, err error) {
	_, err = t.change(ctx, dir.Path, func(o *op, parent *fs.Attr) error {
		entries = nil
		return o.eachOf(parent.Ino, page, func(name string, a *fs.Attr) error {
			e := &treeEntry{Entry: Entry{path.Join(dir.Path, name), *a}, parent: dir}
			entries = append(entries, e)
			if hasSeveralNames(a) {
				return nil
			}
			return t.editEntry(o, e)
		})
	})
	return entries, err
}

// eachOf calls visit for those entries of a listing that still are files or folders.
func (o *op) eachOf(dir fs.Ino, page []fs.Dirent, visit func(name string, a *fs.Attr) error) error {
	for _, e := range page {
		a, err := o.spec.Lookup(o.ctx, dir, e.Name)
		if err == nil && (a.IsDir() || a.IsRegular()) {
			err = visit(e.Name, &a)
		}
		if err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
	}
	return nil
}

func (t *treeEdit) editEntry(o *op, e *treeEntry) error {
	err := t.edit(o, e)
	if fs.KindOf(err) == fs.KindPermission {
		e.isLeft = true
		return nil
	}
	return err
}

// editLinked edits the files with several names, if all of those are in the tree.
func (t *treeEdit) editLinked(ctx context.Context, top string) error {
	for batch := range slices.Chunk(slices.Sorted(maps.Keys(t.linked)), editBatch) {
		var skipped Skipped
		_, err := t.change(ctx, top, func(o *op, _ *fs.Attr) error {
			skipped = *t.skipped
			for _, ino := range batch {
				e := *t.linked[ino][0]
				isInside, err := o.hasOnlyNames(&e.Attr, t.linked[ino])
				if err == nil && isInside {
					err = t.editEntry(o, &e)
				}
				switch {
				case err != nil:
					return err
				case !isInside:
					skipped.Linked.add(e.Path)
				case e.isLeft:
					skipped.Closed.add(e.Path)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		*t.skipped = skipped
	}
	return nil
}

// hasOnlyNames reports whether a file still has the given names, and no other. It updates a.
func (o *op) hasOnlyNames(a *fs.Attr, names []*treeEntry) (bool, error) {
	for _, e := range names {
		now, err := o.resolve(e.Path)
		if err != nil || now.Ino != a.Ino || int(now.Nlink) != len(names) {
			return false, unlessOutOfReach(err)
		}
		*a = now
	}
	return true, nil
}
