package userfs

import (
	"context"
	"path"
	"reflect"

	"github.com/wakefs/wakefs/fs"
)

// A snapshot also has the files that still exist. A restoration leaves those that are unchanged,
// and replaces the others if the user has agreed to that.

// Changed returns the present files that have other content than the choices in a snapshot have at
// their paths. KindTooBig for more than MaxTree.
func (u *FS) Changed(ctx context.Context, choices []Choice) (changed []Entry, err error) {
	var descend func(k Kept, now *fs.Attr) error
	descend = func(k Kept, now *fs.Attr) error {
		if k.Attr.IsRegular() && now.IsRegular() {
			same, err := u.isUnchanged(ctx, &k.Attr, now)
			if !same {
				changed = append(changed, Entry{k.Former, *now})
			}
			return err
		}
		if len(changed) > MaxTree {
			return tooManyToRestore(k.Former)
		}
		if !k.Attr.IsDir() || !now.IsDir() {
			return nil
		}

		list, err := u.keptIn(ctx, k, Always)
		if err != nil {
			return unlessUnseen(err) // RestoreAll reports it
		}
		var names []string
		for _, child := range list {
			names = append(names, path.Base(child.Former))
		}
		present, err := u.Attrs(ctx, k.Former, names)
		for i := 0; i < len(list) && err == nil; i++ {
			err = descend(list[i], new(present[names[i]]))
		}
		return unlessUnseen(err)
	}

	for _, c := range choices {
		if InTrash(c.Path) {
			continue
		}
		now, err := u.Stat(ctx, c.Former)
		if err == nil {
			err = descend(c.Kept, &now)
		}
		if unlessUnseen(err) != nil {
			return nil, err
		}
	}
	return changed, nil
}

// isUnchanged reports whether a present file is one of the past with the same content, or a
// restored copy that still shares all of its data.
func (u *FS) isUnchanged(ctx context.Context, then, now *fs.Attr) (bool, error) {
	if then.Btime == now.Btime && then.DataVersion == now.DataVersion {
		return true, nil
	}
	if then.Size != now.Size || then.Mtime != now.Mtime {
		return false, nil
	}

	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	const step = 256 << 20 // bytes whose extents one request asks for
	for off := int64(0); off < then.Size; off += step {
		_, had, err := u.Files.Meta().Extents(ctx, then.Ino, off, step)
		if err != nil {
			return false, unlessUnseen(err)
		}
		_, has, err := u.Files.Meta().Extents(ctx, now.Ino, off, step)
		if err != nil || !reflect.DeepEqual(had, has) {
			return false, unlessUnseen(err)
		}
		if len(had) == 0 { // the holes of a sparse file could take for ever
			return false, nil
		}
	}
	return true, nil
}

// restoreOver handles a file of a snapshot whose name is taken. It returns taken, which says so,
// unless it has kept or replaced the present file.
func (u *FS) restoreOver(ctx context.Context, k Kept, taken error, r *Restoration) error {
	now, err := u.Stat(ctx, k.Former)
	if err != nil || InTrash(k.Path) || !k.Attr.IsRegular() || !now.IsRegular() {
		return taken
	}
	same, err := u.isUnchanged(ctx, &k.Attr, &now)
	switch {
	case err != nil:
		return err
	case same:
		r.Unchanged++
		return nil
	case !u.Replacing[now.Ino]:
		return taken
	}

	err = u.commit(ctx, fs.Accepted, func(o *op) error { return o.restoreFile(k.Path, k.Former, true) })
	if err == nil {
		r.Replaced++
		r.add(&k.Attr)
	}
	return err
}
