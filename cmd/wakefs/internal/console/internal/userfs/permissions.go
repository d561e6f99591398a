package userfs

import (
	"context"
	"errors"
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
	if err != nil {
		return a, err
	}
	return a, o.checkEditable(p, &a, o.Controls(&a))
}

func (o *op) checkEditable(p string, a *fs.Attr, isAllowed bool) error {
	switch {
	case !a.IsDir() && !a.IsRegular():
		return fs.E("", fs.KindInvalid, p, errSpecial)
	case !isAllowed:
		return fs.Errorf("", fs.KindPermission, p, "ask its owner or an administrator")
	}
	return o.writable(p, a.IsDir())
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

// Chown sets the group, and the owner unless that is nil. If below is set, it edits the tree. The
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
	if !below {
		_, err = u.editOne(ctx, p, edit)
		return Skipped{}, err
	}
	t := &treeEdit{FS: u, change: u.editOne, skipped: new(Skipped)}
	t.edit = func(o *op, e *treeEntry) error { return edit(o, &e.Attr) }
	err = t.run(ctx, p)
	return *t.skipped, err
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
