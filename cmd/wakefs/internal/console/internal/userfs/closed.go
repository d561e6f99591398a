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
// What another user has given to her counts if it is closed to herself.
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
		mayBeClosed := e.Attr.IsRegular() && (hasFolder || !u.Controls(&e.Attr))
		if !e.Attr.IsDir() && !mayBeClosed {
			return nil
		}
		list, err := u.listOf(ctx, &e.Attr)
		if err != nil {
			return unlessOutOfReach(err)
		}
		excludes := func(cred fs.Cred) bool { return !list.Permits(&e.Attr, &cred, PermRead) }
		entry := &guarded{e.Attr, list}
		lacksReader := (e.Attr.IsDir() || hasFolder) && slices.ContainsFunc(readers, excludes)
		if excludes(c.cred) && (lacksReader || !u.mayOpen(e.Path, entry)) {
			decides, err := u.decidesWithin(ctx, e.Path, entry)
			if decides {
				closed.add(e.Path)
			}
			if decides || err != nil {
				return unlessOutOfReach(err)
			}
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
