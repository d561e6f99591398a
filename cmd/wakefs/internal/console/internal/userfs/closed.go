package userfs

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// ClosedBelow returns the folders below a path that are closed to some of its readers, and that
// Share would open to a colleague. Their owner may have forgotten that they are there. If the
// colleague has the folder already, it also returns the files that were taken out of that share.
func (u *FS) ClosedBelow(ctx context.Context, p string, c Colleague) (closed Exposed, err error) {
	a, list, err := u.Permissions(ctx, p)
	if err != nil || !a.IsDir() {
		return closed, err
	}
	var readers []fs.Cred
	for _, e := range list.Effective() {
		if e.Perm&PermRead == 0 {
			continue
		}
		switch {
		case e.Named():
			readers = append(readers, u.Colleague(e).cred)
		case e.Tag == acl.Other:
			readers = append(readers, fs.Cred{UID: nobody, GID: nobody})
		}
	}
	if len(readers) == 0 {
		return closed, nil
	}
	hasFolder := list.Permits(&a, &c.cred, PermRead)
	var visit func(Entry) error
	visit = func(e Entry) error {
		mayBeTakenOut := hasFolder && e.Attr.IsRegular()
		if !e.Attr.IsDir() && !mayBeTakenOut {
			return nil
		}
		list, err := u.listOf(ctx, &e.Attr)
		if err != nil {
			return unlessOutOfReach(err)
		}
		excludes := func(cred fs.Cred) bool { return !list.Permits(&e.Attr, &cred, PermRead) }
		if u.decidesWithin(e.Path, &guarded{e.Attr, list}) && excludes(c.cred) && slices.ContainsFunc(readers, excludes) {
			closed.add(e.Path)
			return nil
		}
		if !e.Attr.IsDir() {
			return nil
		}
		return unlessOutOfReach(u.Each(ctx, e, visit))
	}
	err = u.Each(ctx, Entry{p, a}, visit)
	return closed, unlessOutOfReach(err)
}

// unlessOutOfReach drops the error of an entry that is gone, or that the user may not look into.
func unlessOutOfReach(err error) error {
	if IsMissing(err) || IsDenied(err) {
		return nil
	}
	return err
}
