package userfs

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/client"
)

// Restore makes to a copy of a file in the past. The copy shares its data, and has its permissions
// and, if root makes it, its owner, but gives no right that has been taken away since. The same
// holds for the folders that are missing above it. A copy that replaces a file gets the owner and
// the permissions of that file instead, as an upload does.
func (u *FS) Restore(ctx context.Context, from, to string, replace bool) error {
	return u.change(ctx, func(o *op) error { return o.restoreFile(from, to, replace) })
}

func (o *op) restoreFile(from, to string, replace bool) error {
	old, err := o.readable(from)
	if err != nil {
		return err
	}
	if err := o.writable(to, false); err != nil {
		return err
	}
	if _, err := o.restoreFolder(path.Dir(from), path.Dir(to)); err != nil {
		return err
	}
	date := &fs.SetAttr{Set: fs.SetMtime, Mtime: old.Mtime}
	err = o.put(to, replace, func(ino fs.Ino, inherits bool) error {
		date.Ino = ino
		if err := o.clone(old.Ino, ino, old.Size); err != nil {
			return err
		}
		if inherits {
			return o.copyXattrs(old.Ino, ino, acl.Access)
		}
		return o.copyRights(Entry{from, old}, ino, to)
	})
	o.last = []fs.Op{date} // getting its name has set the time
	return at(to, err)
}

const ownerAll = 0o700

// restoreFolder resolves a folder, and creates it like one in the past if it is missing. A file may
// have been private only because its folder was.
func (o *op) restoreFolder(from, to string) (fs.Attr, error) {
	a, err := o.resolve(to)
	if fs.KindOf(err) != fs.KindNotFound || Present(from) == "/" {
		return a, err
	}
	return o.copyFolder(from, to)
}

// copyFolder is restoreFolder for a folder that is missing.
func (o *op) copyFolder(from, to string) (fs.Attr, error) {
	old, err := o.resolve(from)
	if err != nil {
		return fs.Attr{}, err
	}
	parent, err := o.restoreFolder(path.Dir(from), path.Dir(to))
	if err != nil {
		return fs.Attr{}, err
	}
	a, err := o.createFolder(parent.Ino, path.Base(to), ownerAll)
	if err != nil {
		return fs.Attr{}, at(to, err)
	}
	if err := o.noteSuccession(Entry{from, old}, a.Ino, to); err != nil {
		return fs.Attr{}, at(to, err)
	}
	old.Mode |= ownerAll // or nothing could be restored in it
	return a, at(to, o.copyRights(Entry{from, old}, a.Ino, to))
}

// clone makes the empty file dst share the data of src.
func (o *op) clone(src, dst fs.Ino, size int64) error {
	from, _, err := o.c.Open(o.ctx, nil, src, client.Read)
	if err != nil {
		return err
	}
	defer from.Release(o.ctx) // it cannot fail for a reader
	to, _, err := o.c.Open(o.ctx, &o.Cred, dst, client.Write)
	if err != nil {
		return err
	}
	return errors.Join(o.copyData(from, to, size), to.Release(o.ctx))
}

func (o *op) copyData(from, to *client.Handle, size int64) error {
	for off := int64(0); off < size; {
		n, err := client.CopyRange(o.ctx, from, off, to, off, size-off)
		if err != nil {
			return err
		}
		if n == 0 {
			return io.ErrUnexpectedEOF
		}
		off += n
	}
	return nil
}

// copyRights gives a new inode the owner, mode, mtime, ACLs and other extended attributes of
// an entry in the past, as far as the user may. p is the path that the inode has, or will get.
func (o *op) copyRights(original Entry, to fs.Ino, p string) error {
	if err := o.copyAttributes(&original.Attr, to); err != nil {
		return err
	}
	if o.Undoing {
		if err := o.keepFormerOwner(&original.Attr, to); err != nil {
			return err
		}
	}
	if err := o.sealRestored(to, p); err != nil {
		return err
	}
	return o.confine(original, to, p)
}

// copyAttributes is copyRights before anything is narrowed. The copy first loses the access ACL
// that it may have inherited from its folder.
func (o *op) copyAttributes(from *fs.Attr, to fs.Ino) error {
	_, err := o.propose(&fs.SetXattr{Ino: to, Name: acl.Access, Flags: fs.XattrRemove})
	if err != nil && fs.KindOf(err) != fs.KindNoAttr {
		return err
	}
	if err := o.copyXattrs(from.Ino, to); err != nil {
		return err
	}

	set := o.ownerAndTime(from, to)
	set.Set |= fs.SetMode
	set.Mode = from.Mode & fs.ModePerm
	if from.IsDir() {
		set.Mode |= from.Mode & (fs.ModeSticky | fs.ModeSetGID)
	}
	_, err = o.propose(set)
	return err
}

// keepFormerOwner names the owner of an entry in the ACL of a colleague's copy, if the owner could
// not read that.
func (o *op) keepFormerOwner(old *fs.Attr, restored fs.Ino) error {
	if old.UID == 0 || o.Controls(old) {
		return nil
	}
	a, err := o.spec.GetAttr(o.ctx, restored)
	if err != nil {
		return err
	}
	owner := o.Colleague(acl.Entry{Tag: acl.NamedUser, ID: old.UID})
	return editACL(func(list acl.List) acl.List {
		if list.Permits(&a, &owner.cred, PermRead) {
			return list
		}
		return list.With(owner.with(uint16(old.Mode >> 6 & permAll)))
	})(o, &a)
}

// copyXattrs copies the extended attributes that the user may set, but no capabilities.
func (o *op) copyXattrs(from, to fs.Ino, except ...string) error {
	names, err := o.spec.ListXattr(o.ctx, from)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == "security.capability" || slices.Contains(except, name) {
			continue
		}
		if err := o.copyXattr(from, to, name); err != nil && !IsDenied(err) {
			return err
		}
	}
	return nil
}

func (o *op) copyXattr(from, to fs.Ino, name string) error {
	value, err := o.spec.GetXattr(o.ctx, from, name)
	if err != nil {
		return err
	}
	_, err = o.propose(&fs.SetXattr{Ino: to, Name: name, Value: value})
	return err
}

// ownerAndTime returns the operation that gives a new inode the mtime of another, and its owner and
// group as far as the user may.
func (o *op) ownerAndTime(from *fs.Attr, to fs.Ino) *fs.SetAttr {
	set := &fs.SetAttr{Ino: to, Set: fs.SetMtime, Mtime: from.Mtime, UID: from.UID, GID: from.GID}
	if o.Cred.UID == 0 {
		set.Set |= fs.SetUID | fs.SetGID
	} else if o.Cred.Member(from.GID) {
		set.Set |= fs.SetGID
	}
	return set
}
