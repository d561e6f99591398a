package userfs

import (
	"context"
	"errors"
	"path"
	"slices"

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
		a, err = o.resolve(p)
		if err != nil {
			return err
		}
		list, err = accessList(o.ctx, o.spec, &a)
		return err
	})
	return a, list, at(p, err)
}

// listOf is accessList for an inode that comes from a listing.
func (u *FS) listOf(ctx context.Context, a *fs.Attr) (acl.List, error) {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	return accessList(ctx, u.Files.Meta(), a)
}

// Controls reports whether the user may change an inode's permissions.
func (u *FS) Controls(a *fs.Attr) bool { return u.Cred.UID == 0 || u.Cred.UID == a.UID }

// An inodeEdit changes the owner or the permissions of one inode.
type inodeEdit func(*op, *fs.Attr) error

// editACL returns the edit that replaces an access ACL.
func editACL(f func(acl.List) acl.List) inodeEdit {
	return func(o *op, a *fs.Attr) error {
		list, err := accessList(o.ctx, o.spec, a)
		if err != nil {
			return err
		}
		edited := f(list)
		if slices.Equal(edited, list) {
			return nil
		}
		return o.setACL(a, acl.Access, edited)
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
		page, more, err := u.editPage(ctx, dir, after, edit, skipped)
		switch {
		case fs.KindOf(err) == fs.KindAccess:
			skipped.Add(dir + "/…")
			return nil
		case fs.KindOf(err) == fs.KindNotFound: // it has just been deleted
			return nil
		case err != nil:
			return err
		}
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

// editPage edits the next entries of a folder in one Tx, and returns them.
func (u *FS) editPage(
	ctx context.Context, dir, after string, edit inodeEdit, skipped *Skipped,
) (page []fs.Dirent, more bool, err error) {
	page, more, err = u.List(ctx, dir, after, editBatch)
	if err != nil || len(page) == 0 {
		return nil, false, err
	}
	var left []string
	err = u.change(ctx, func(o *op) (err error) {
		left, err = o.editEntries(dir, page, edit)
		return err
	})
	if err != nil {
		return nil, false, err
	}
	skipped.Add(left...)
	return page, more, nil
}

func (o *op) editEntries(dir string, page []fs.Dirent, edit inodeEdit) (skipped []string, err error) {
	parent, err := o.resolve(dir)
	if err != nil {
		return skipped, err
	}
	for _, e := range page {
		err := o.editEntry(parent.Ino, e.Name, edit)
		if kind := fs.KindOf(err); kind == fs.KindPermission {
			skipped = append(skipped, path.Join(dir, e.Name))
		} else if err != nil && kind != fs.KindNotFound {
			return skipped, err
		}
	}
	return skipped, nil
}

func (o *op) editEntry(dir fs.Ino, name string, edit inodeEdit) error {
	a, err := o.spec.Lookup(o.ctx, dir, name)
	if err != nil {
		return err
	}
	if !a.IsDir() && !a.IsRegular() {
		return nil
	}
	return edit(o, &a)
}

// SetPermissions sets what the owner, the group and other users may do. Unlike with chmod, the
// group's bits are not the mask of an ACL, so the users whom that names keep what they have.
// It also sets the sticky bit, unless that is nil. A closed folder with a passage is sealed anew.
func (u *FS) SetPermissions(ctx context.Context, p string, mode uint32, sticky *bool) error {
	setClasses := editACL(func(list acl.List) acl.List {
		for _, e := range acl.FromMode(mode) {
			list = list.With(e)
		}
		return list
	})
	var seal *acl.Seal
	_, err := u.editOne(ctx, p, func(o *op, a *fs.Attr) (err error) {
		if err := o.passOnOther(a, uint16(mode&7)); err != nil {
			return err
		}
		if err := setClasses(o, a); err != nil {
			return err
		}
		if sticky != nil {
			if err := o.setSticky(a, *sticky); err != nil {
				return err
			}
		}
		if a.IsDir() {
			seal, err = o.sealOf(a)
		}
		return err
	})
	if err != nil || seal == nil {
		return err
	}
	_, err = u.seal(ctx, p)
	if IsDenied(err) { // the owner has just closed the folder to herself
		return nil
	}
	return err
}

// passOnOther copies the new permissions of "everybody else" to a folder's default ACL, without the
// right to write, as the umask would. If they do not change, it opens nothing.
func (o *op) passOnOther(dir *fs.Attr, perm uint16) error {
	inherited, err := acl.Read(o.ctx, o.spec, dir, acl.Default)
	if err != nil || inherited == nil {
		return err
	}
	other := acl.Entry{Tag: acl.Other, Perm: perm &^ PermWrite}
	if perm == uint16(dir.Mode&7) {
		other.Perm = perm & uint16(inherited.Mode()&7)
	}
	// The owner may have read what others make there only as everybody does.
	if inherited.Mode()&PermRead != 0 && other.Perm&PermRead == 0 {
		inherited = withOwner(inherited, dir.UID)
	}
	return o.setACL(dir, acl.Default, inherited.With(other))
}

func (o *op) setSticky(a *fs.Attr, sticky bool) error {
	set := &fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: a.Mode &^ fs.ModeSticky}
	if sticky {
		set.Mode |= fs.ModeSticky
	}
	_, err := o.propose(set)
	return err
}

// Chown sets the group, and the owner unless that is nil. If below is set, it is like editTree. The
// new owner takes the place of p's old owner in the ACLs.
func (u *FS) Chown(ctx context.Context, p string, uid *uint32, gid uint32, below bool) (Skipped, error) {
	top, err := u.Stat(ctx, p)
	if err != nil {
		return Skipped{}, err
	}
	edit := func(o *op, a *fs.Attr) error {
		set := &fs.SetAttr{Ino: a.Ino, Set: fs.SetGID, GID: gid}
		if uid != nil {
			set.Set |= fs.SetUID
			set.UID = *uid
		}
		if _, err := o.propose(set); err != nil {
			return err
		}
		if uid == nil || *uid == top.UID {
			return nil
		}
		return o.replaceOwner(a, top.UID, *uid)
	}
	if below {
		return u.editTree(ctx, p, edit)
	}
	_, err = u.editOne(ctx, p, edit)
	return Skipped{}, err
}

// replaceOwner removes the entries that a former owner has got from default ACLs, and gives the new
// owner hers.
func (o *op) replaceOwner(a *fs.Attr, former, owner uint32) error {
	if err := o.revoke(a, acl.Entry{Tag: acl.NamedUser, ID: former}); err != nil {
		return err
	}
	inherited, err := acl.Read(o.ctx, o.spec, a, acl.Default)
	if err != nil || inherited == nil {
		return err
	}
	return o.setACL(a, acl.Default, withOwner(inherited, owner))
}
