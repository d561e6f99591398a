package userfs

import (
	"context"
	"errors"
	"path"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// accessList returns an inode's ACL, or the one that its mode stands for.
func accessList(ctx context.Context, from acl.Source, a *fs.Attr) (acl.List, error) {
	list, err := acl.Read(ctx, from, a, acl.Access)
	if list == nil {
		list = acl.FromMode(a.Mode)
	}
	return list, err
}

// Permissions returns the attributes and the ACL of a path.
func (u *FS) Permissions(ctx context.Context, p string) (a fs.Attr, list acl.List, err error) {
	err = u.view(ctx, func(o *op) (err error) {
		if a, err = o.resolve(p); err == nil {
			list, err = accessList(o.ctx, o.spec, &a)
		}
		return err
	})
	return a, list, at(p, err)
}

// Controls reports whether the user may change an inode's permissions.
func (u *FS) Controls(a *fs.Attr) bool { return u.Cred.UID == 0 || u.Cred.UID == a.UID }

// An inodeEdit changes the owner or the permissions of one inode.
type inodeEdit func(*op, *fs.Attr) error

// editACL returns the edit that replaces an access ACL.
func editACL(f func(acl.List) acl.List) inodeEdit {
	return func(o *op, a *fs.Attr) error {
		list, err := accessList(o.ctx, o.spec, a)
		if err == nil {
			err = o.setACL(a, acl.Access, f(list))
		}
		return err
	}
}

// setACL also updates a, for further edits.
func (o *op) setACL(a *fs.Attr, name string, list acl.List) error {
	_, err := o.propose(&fs.SetXattr{Ino: a.Ino, Name: name, Value: list.Bytes()})
	a.HasXattr = true
	if name == acl.Access {
		a.Mode = a.Mode&^0o777 | list.Mode()
	}
	return err
}

var errSpecial = errors.New("it is neither a file nor a folder; use a mount")

// controlled resolves a file or folder whose permissions the user may change.
func (o *op) controlled(p string) (fs.Attr, error) {
	a, err := o.resolve(p)
	switch {
	case err != nil:
		return a, err
	case !a.IsDir() && !a.IsRegular():
		return a, fs.E("", fs.KindInvalid, p, errSpecial)
	case !o.Controls(&a):
		return a, fs.Errorf("", fs.KindPermission, p, "ask its owner or an administrator")
	}
	return a, o.writable(p, a.IsDir())
}

func (u *FS) editOne(ctx context.Context, p string, edit inodeEdit) (a fs.Attr, err error) {
	err = u.change(ctx, func(o *op) (err error) {
		if a, err = o.controlled(p); err != nil {
			return err
		}
		return edit(o, &a)
	})
	return a, at(p, err)
}

// Skipped is what an edit has left as it is, because the user may not change it.
type Skipped struct {
	Count int
	Paths []string // the first few
}

// Add adds paths.
func (s *Skipped) Add(paths ...string) {
	const named = 3
	s.Count += len(paths)
	s.Paths = append(s.Paths, paths[:min(len(paths), named-len(s.Paths))]...)
}

// editBatch is the number of entries that one Tx edits.
const editBatch = 128

// editTree edits a path and the files and folders below it. It leaves out those that the user may
// not change or list.
func (u *FS) editTree(ctx context.Context, p string, edit inodeEdit) (skipped Skipped, err error) {
	a, err := u.editOne(ctx, p, edit)
	if err != nil || !a.IsDir() {
		return skipped, err
	}
	if err := u.editBelow(ctx, p, edit, &skipped); err != nil {
		return skipped, fs.Errorf("", fs.KindOf(err), p, "only a part is changed, so try again: %v", err)
	}
	return skipped, nil
}

func (u *FS) editBelow(ctx context.Context, dir string, edit inodeEdit, skipped *Skipped) error {
	for after := ""; ; {
		page, more, err := u.List(ctx, dir, after, editBatch)
		var left []string
		if err == nil && len(page) > 0 {
			err = u.change(ctx, func(o *op) (err error) {
				left, err = o.editEntries(dir, page, edit)
				return err
			})
		}
		switch {
		case fs.KindOf(err) == fs.KindAccess:
			skipped.Add(dir + "/…")
			return nil
		case fs.KindOf(err) == fs.KindNotFound: // it has just been deleted
			return nil
		case err != nil:
			return err
		}
		skipped.Add(left...)
		for _, e := range page {
			after = e.Name
			if !e.Attr.IsDir() {
				continue
			}
			if err := u.editBelow(ctx, path.Join(dir, e.Name), edit, skipped); err != nil {
				return err
			}
		}
		if !more {
			return nil
		}
	}
}

func (o *op) editEntries(dir string, page []fs.Dirent, edit inodeEdit) (skipped []string, err error) {
	parent, err := o.resolve(dir)
	if err != nil {
		return skipped, err
	}
	for _, e := range page {
		a, err := o.spec.Lookup(o.ctx, parent.Ino, e.Name)
		if err == nil && (a.IsDir() || a.IsRegular()) {
			err = edit(o, &a)
		}
		if kind := fs.KindOf(err); kind == fs.KindPermission {
			skipped = append(skipped, path.Join(dir, e.Name))
		} else if err != nil && kind != fs.KindNotFound {
			return skipped, err
		}
	}
	return skipped, nil
}

// SetPermissions sets what the owner, the group and other users may do. Unlike with chmod, the
// group's bits are not the mask of an ACL, so the users whom that names keep what they have.
// It also sets the sticky bit, unless that is nil.
func (u *FS) SetPermissions(ctx context.Context, p string, mode uint32, sticky *bool) error {
	setClasses := editACL(func(list acl.List) acl.List {
		for _, e := range acl.FromMode(mode) {
			list = list.With(e)
		}
		return list
	})
	_, err := u.editOne(ctx, p, func(o *op, a *fs.Attr) error {
		if err := setClasses(o, a); err != nil || sticky == nil {
			return err
		}
		set := &fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: a.Mode &^ fs.ModeSticky}
		if *sticky {
			set.Mode |= fs.ModeSticky
		}
		_, err := o.propose(set)
		return err
	})
	return err
}

// Chown sets the group, and the owner unless that is nil. If below is set, it is like editTree.
func (u *FS) Chown(ctx context.Context, p string, uid *uint32, gid uint32, below bool) (skipped Skipped, err error) {
	edit := func(o *op, a *fs.Attr) error {
		set := &fs.SetAttr{Ino: a.Ino, Set: fs.SetGID, GID: gid}
		if uid != nil {
			set.Set |= fs.SetUID
			set.UID = *uid
		}
		_, err := o.propose(set)
		return err
	}
	if below {
		return u.editTree(ctx, p, edit)
	}
	_, err = u.editOne(ctx, p, edit)
	return skipped, err
}
