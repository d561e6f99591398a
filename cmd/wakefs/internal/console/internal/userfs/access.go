package userfs

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// This file predicts what the metadata service will allow, so that pages offer only that. Nothing
// here grants access.

const protectedFlags = fs.Immutable | fs.AppendOnly

func (u *FS) permits(ctx context.Context, a *fs.Attr, mask uint32) (bool, error) {
	if u.Cred.UID == 0 {
		return true, nil
	}
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	list, err := acl.Read(ctx, u.Files.Meta(), a, acl.Access)
	return list.Permits(a, &u.Cred, mask), err
}

// MayEdit reports whether the user may add entries to a folder.
func (u *FS) MayEdit(ctx context.Context, dir *fs.Attr) (bool, error) {
	if dir.Ino.IsPast() || dir.Flags&fs.Immutable != 0 {
		return false, nil
	}
	return u.permits(ctx, dir, PermWrite|PermSearch)
}

// MayWrite reports whether the user may give a file new content.
func (u *FS) MayWrite(ctx context.Context, a *fs.Attr) (bool, error) {
	if !a.IsRegular() || a.Ino.IsPast() || a.Flags&protectedFlags != 0 {
		return false, nil
	}
	return u.permits(ctx, a, PermRead|PermWrite)
}

// MayRemove reports whether the user may remove or rename an entry of a folder for which MayEdit is
// true.
func (u *FS) MayRemove(dir, a *fs.Attr) bool {
	if (dir.Flags|a.Flags)&protectedFlags != 0 {
		return false
	}
	uid := u.Cred.UID
	return dir.Mode&fs.ModeSticky == 0 || uid == 0 || uid == a.UID || uid == dir.UID
}

// MightRead is false if the attributes alone show that the user may not read a file or folder.
func (u *FS) MightRead(a *fs.Attr) bool {
	mayHaveEntry := a.HasXattr && a.Mode&0o040 != 0 // the mask of an ACL
	return u.Cred.UID == 0 || mayHaveEntry || acl.List(nil).Permits(a, &u.Cred, PermRead)
}
