package userfs

import (
	"context"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/glob"
)

// The owner of a folder decides who may use what is in it, whoever has uploaded that. POSIX gives
// her no such right, so this file checks it, and the change is then made with root's rights.
//
// Of what she may not read, she decides only about what its owner has put into her share himself.
// Otherwise a user could move a colleague's private file into his own folder, and share it from
// there. The metadata records who has put it there; see fs.GivenToXattr.

// wayTo resolves a path for the user, also in a speculation of root. It returns the root, the
// folders on the way, and the path's own inode.
func (o *op) wayTo(p string) ([]guarded, error) {
	var way []guarded
	_, resolveErr := o.follow(p, func(a fs.Attr) { way = append(way, guarded{attr: a}) })
	for i := range way {
		g := &way[i]
		list, err := accessList(o.ctx, o.spec, &g.attr)
		if err != nil {
			return nil, err
		}
		g.list = list
		isSearched := g.attr.IsDir() && (i < len(way)-1 || resolveErr != nil)
		if isSearched && o.Cred.UID != 0 && !g.permits(&o.Cred, PermSearch) {
			return nil, at(p, fs.KindAccess)
		}
	}
	return way, resolveErr
}

// ownsFolderAbove reports whether a user owns a folder, other than the root, above the end of a
// way.
func ownsFolderAbove(uid uint32, way []guarded) bool {
	return len(way) > 2 && slices.ContainsFunc(way[1:len(way)-1], func(dir guarded) bool { return dir.attr.UID == uid })
}

// mayOpen reports whether the user controls an entry, or may read one that is not a script.
func (u *FS) mayOpen(p string, entry *guarded) bool {
	needed := uint32(PermRead)
	if entry.attr.IsDir() {
		needed |= PermSearch
	}
	return u.Controls(&entry.attr) || entry.permits(&u.Cred, needed) && !glob.Within(p, fs.ScriptDir)
}

// decidesWithin reports whether the user decides about an entry below one of her folders.
func (u *FS) decidesWithin(ctx context.Context, p string, entry *guarded) (bool, error) {
	if mayOpen := u.mayOpen(p, entry); mayOpen || glob.Within(p, fs.ScriptDir) {
		return mayOpen, nil
	}
	uid, err := u.GivenTo(ctx, entry.attr.Ino)
	return err == nil && uid == u.Cred.UID, at(p, err)
}

// GivenTo returns the value of fs.GivenToXattr, or 0.
func (u *FS) GivenTo(ctx context.Context, ino fs.Ino) (uid uint32, err error) {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	value, err := u.Files.Meta().GetXattr(ctx, ino, fs.GivenToXattr)
	if fs.KindOf(err) == fs.KindNoAttr {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}

	d := fs.Decoder{B: value}
	uid = d.Uint32()
	return uid, d.Err
}

func hasSeveralNames(a *fs.Attr) bool { return !a.IsDir() && a.Nlink > 1 }

// decided resolves a file or folder about whose shares the user decides.
func (o *op) decided(p string) (fs.Attr, error) {
	way, err := o.wayTo(p)
	if err != nil {
		return fs.Attr{}, err
	}
	entry := &way[len(way)-1]
	a := entry.attr
	decides := o.Controls(&a)
	if !decides && ownsFolderAbove(o.Cred.UID, way) && !hasSeveralNames(&a) {
		if decides, err = o.decidesWithin(o.ctx, p, entry); err != nil {
			return a, err
		}
	}
	return a, o.checkEditable(p, &a, decides)
}

// Decides reports whether the user may share a path, and end its shares.
func (u *FS) Decides(ctx context.Context, p string) (bool, error) {
	err := u.checkDecides(ctx, p)
	if kind := fs.KindOf(err); IsDenied(err) || kind == fs.KindInvalid || kind == fs.KindReadOnly {
		return false, nil
	}
	return err == nil, err
}

func (u *FS) checkDecides(ctx context.Context, p string) error {
	return at(p, u.view(ctx, func(o *op) error {
		_, err := o.decided(p)
		return err
	}))
}

// editDecided is editOne for a path about which the user decides. The edit may change any inode,
// so it must keep to that path and its entries.
func (u *FS) editDecided(ctx context.Context, p string, edit inodeEdit) (fs.Attr, error) {
	return u.editAsRoot(ctx, p, (*op).decided, edit)
}

// editAsRoot makes an edit with root's rights, if resolve finds that the user may make it.
func (u *FS) editAsRoot(
	ctx context.Context, p string, resolve func(*op, string) (fs.Attr, error), edit inodeEdit,
) (a fs.Attr, err error) {
	root := *u
	root.Cred = fs.Cred{}
	err = root.change(ctx, func(o *op) (err error) {
		o.FS = u
		if a, err = resolve(o, p); err != nil {
			return err
		}
		o.finish = func(tx *fs.Tx) error { // history records the user
			tx.Cred = u.Cred
			tx.Cred.Process = fs.UnknownProcess
			tx.Check = false
			return nil
		}
		return edit(o, &a)
	})
	return a, at(p, err)
}

// checkNotAbove returns an error if a user would close a path to the owner of a folder above it.
func (u *FS) checkNotAbove(ctx context.Context, p string, c Colleague) error {
	if u.Cred.UID == 0 || u.Cred.UID == c.cred.UID {
		return nil
	}
	return u.view(ctx, func(o *op) error {
		way, err := o.wayTo(p)
		if err == nil && ownsFolderAbove(c.cred.UID, way) {
			return fs.Errorf("", fs.KindPermission, p, "the owner of a folder keeps access to what is in it; "+
				"move this out of %s first", path.Dir(p))
		}
		return err
	})
}

// isAdministrators reports whether a user ID owns what administrators create.
func (u *FS) isAdministrators(uid uint32) bool { return uid == 0 || uid == u.Owner.UID }
