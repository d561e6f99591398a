package userfs

import (
	"context"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// Sharing is done with ACLs alone, so it holds on mounts and in S3 too. A colleague gets an entry
// on a folder, on all below it, and in the default ACLs. Each closed folder above it gets a
// passage; see passage.go.

// The permissions of an ACL entry.
const (
	PermRead   = 4
	PermWrite  = 2
	PermSearch = 1
	permAll    = PermRead | PermWrite | PermSearch
)

// Share lets a colleague read, or also change, a path and what is or will be made below it. way is
// from PassageTo.
func (u *FS) Share(ctx context.Context, p string, c Colleague, write bool, way Passage) (Skipped, error) {
	perm := uint16(PermRead)
	if write {
		perm |= PermWrite
	}
	var skipped Skipped
	if err := u.shareTree(ctx, p, &sharing{changes: []shareChange{{c, perm}}}, &skipped); err != nil {
		return skipped, err
	}
	return skipped, u.openPassage(ctx, way, c)
}

// grant adds a colleague's entry to the ACLs of one inode, in place of her passage. She may search
// or run what the owner may.
func (o *op) grant(a *fs.Attr, c Colleague, perm uint16) error {
	e := c.with(perm &^ PermSearch)
	if a.IsDir() || a.Mode&0o100 != 0 {
		e.Perm |= PermSearch
	}
	if !a.IsDir() {
		return editACL(func(list acl.List) acl.List { return list.With(e) })(o, a)
	}
	if err := o.shareNewEntries(a, e); err != nil {
		return err
	}
	return editACL(func(list acl.List) acl.List { return c.withoutPassages(list.With(e)) })(o, a)
}

// revoke removes an entry from the ACLs of one inode.
func (o *op) revoke(a *fs.Attr, e acl.Entry) error {
	for _, name := range []string{acl.Access, acl.Default} {
		list, err := acl.Read(o.ctx, o.spec, a, name)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(list, e.Same) {
			continue
		}
		if err := o.setACL(a, name, list.Without(e)); err != nil {
			return err
		}
	}
	return nil
}

// shareNewEntries adds an entry to a folder's default ACL, and one with which the folder's owner
// may use what the colleague makes.
func (o *op) shareNewEntries(dir *fs.Attr, e acl.Entry) error {
	inherited, err := acl.Read(o.ctx, o.spec, dir, acl.Default)
	if err != nil {
		return err
	}
	if inherited == nil {
		own, err := accessList(o.ctx, o.spec, dir)
		if err != nil {
			return err
		}
		inherited = firstDefault(own)
	}
	return o.setACL(dir, acl.Default, withOwner(inherited, dir.UID).With(e))
}

// firstDefault returns the default ACL for a folder that has none. A default ACL overrides each
// user's umask, so it must be as closed as the folder is. Those who may list the folder go on
// reading its new files.
func firstDefault(own acl.List) acl.List {
	inherited := acl.FromMode(ownerAll)
	for _, e := range own.Effective() {
		e.Perm &^= PermWrite
		isNamedReader := e.Named() && e.Perm&PermRead != 0
		if e.Tag == acl.OwningGroup || e.Tag == acl.Other || isNamedReader {
			inherited = inherited.With(e)
		}
	}
	return inherited
}

// withOwner returns a default ACL with which a folder's owner may use what others make there.
func withOwner(inherited acl.List, uid uint32) acl.List {
	if uid == 0 {
		return inherited
	}
	return inherited.With(acl.Entry{Tag: acl.NamedUser, ID: uid, Perm: permAll})
}

// Unshare removes a colleague's entries from a path and all below it, and the passages that then
// lead to nothing.
func (u *FS) Unshare(ctx context.Context, p string, c Colleague) (skipped Skipped, err error) {
	if err := u.checkNotAbove(ctx, p, c); err != nil {
		return skipped, err
	}
	s := &sharing{changes: []shareChange{{c, 0}}}
	s.also = func(o *op, a *fs.Attr) error {
		// An upload has the primary group of its sender. The page shows only the group of the top.
		if a.GID != s.top.before.attr.GID && a.Ino != s.top.Attr.Ino {
			if err := o.closeToOwningGroup(a, c.entry); err != nil {
				return err
			}
		}
		if !a.IsDir() {
			return nil
		}
		return editACL(c.withoutOwnPassage)(o, a)
	}
	if err := u.shareTree(ctx, p, s, &skipped); err != nil {
		return skipped, err
	}
	for dir := path.Dir(p); dir != "/"; dir = path.Dir(dir) {
		if err := u.closePassage(ctx, dir, c); err != nil {
			return skipped, err
		}
	}
	return skipped, nil
}

// Admits reports whether a colleague can reach a path, and read or search it.
func (u *FS) Admits(ctx context.Context, p string, c Colleague) (bool, error) {
	theirs := *u
	theirs.Cred = c.cred
	a, list, err := theirs.Permissions(ctx, p)
	if fs.KindOf(err) == fs.KindAccess {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return list.Permits(&a, &c.cred, PermRead) || list.Permits(&a, &c.cred, PermSearch), nil
}

// MkdirClosed creates a folder that only its owner may use, whatever the folder above passes on.
func (u *FS) MkdirClosed(ctx context.Context, p string) error {
	if err := u.writable(p, true); err != nil {
		return err
	}
	return u.change(ctx, func(o *op) error {
		parent, err := o.mkdirAll(path.Dir(p))
		if err != nil {
			return err
		}
		a, err := o.create(parent.Ino, path.Base(p), fs.ModeDir|ownerAll)
		if fs.KindOf(err) == fs.KindExists {
			return nameTaken(p)
		}
		if err != nil {
			return at(p, err)
		}
		if err := o.setACL(&a, acl.Access, acl.FromMode(ownerAll)); err != nil {
			return at(p, err)
		}
		return at(p, o.setACL(&a, acl.Default, acl.FromMode(ownerAll)))
	})
}
