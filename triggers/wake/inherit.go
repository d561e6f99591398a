package wake

import (
	"errors"
	"io/fs"
	"path"
)

// WriteFileFrom is like WriteFile, for a result that is derived from the source files in from. It
// sets the result's owner and permissions so that a user who cannot read the sources cannot read
// the result. The sources must exist. All helpers that take a source, such as Copy and Thumbnail,
// follow the same rules:
//   - With one source, the result gets its owner, group, and read and write permissions.
//   - With several, it gets the owner and group of the first, and only the permissions that all of
//     them grant. If that owner cannot read them all, the result belongs to root.
//   - The parent directories of a source restrict the result too, unless they also contain the
//     result. A source with mode 0644 in a directory with mode 0700 gives a result with mode 0600.
//   - The result is never written through a link. If name is a symbolic link or has other hard
//     links, it is replaced with a new file, and the linked file is unchanged.
//   - Only root can change a file's owner. If the function belongs to another user, its results
//     belong to that user. They are then readable only by the group and other users that the
//     sources allow.
//
// A file that accumulates data from earlier sources, such as a table, should be its own first
// source. That source need not exist yet:
//
//	c.WriteFileFrom(table, data, table, e.Path)
//
// If that would make an index unreadable, skip private files, as the sample wordindex does.
//
// ACLs count as permissions. A result has no group permissions if its own ACL, or its directory's
// default ACL, names a reader whom the sources may not admit. If a directory admits only its owner
// and the source in it is another user's, the result belongs to the directory's owner if that user
// may read the source, and otherwise to root. All this protects a result's content. Its name is as
// public as the directory that it is in.
func (c *Context) WriteFileFrom(name string, data []byte, from ...string) error {
	model, err := c.prepare(name, from)
	if err != nil {
		return err
	}
	if err := c.WriteFile(name, data); err != nil {
		return err
	}
	return c.inheritFrom(name, model)
}

// CreateFrom is like Create, for a result that is derived from the source files in from. See
// [Context.WriteFileFrom] for the owner and permissions that the result gets.
func (c *Context) CreateFrom(name string, from ...string) (*Writer, error) {
	model, err := c.prepare(name, from)
	if err != nil {
		return nil, err
	}
	w, a, err := c.openWriter("create", name, OpenWrite|OpenCreate|OpenTrunc)
	if err != nil {
		return nil, err
	}
	if err := c.inherit(name, a, model); err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// Inherit gives an existing file the owner and permissions that CreateFrom would give a new one. A
// directory can also be entered by those who may read it. Inherit returns fs.ErrPermission instead
// of changing the owner of a file that has other hard links.
func (c *Context) Inherit(name string, from ...string) error {
	model, err := c.model(name, from)
	if err != nil {
		return err
	}
	return c.inheritFrom(name, model)
}

func (c *Context) inheritFrom(name string, model Attr) error {
	info, err := c.Stat(name)
	if err != nil {
		return err
	}
	if !info.IsDir() && info.Nlink() > 1 && info.UID() != model.UID {
		return pathErr("inherit", name, errOtherNames)
	}
	return c.inherit(name, info.attr, model)
}

var errOtherNames = &contextError{
	"cannot change the owner of a file with other hard links; replace it with WriteFileFrom",
	fs.ErrPermission,
}

// prepare returns the owner and permissions for a result, and removes whatever is at name if it is
// unsafe to write through.
func (c *Context) prepare(name string, from []string) (Attr, error) {
	model, err := c.model(name, from)
	if err != nil {
		return model, err
	}
	old, err := c.Lstat(name)
	switch {
	case isNotExist(err):
		return model, nil
	case err != nil:
		return model, pathErr("create", name, err)
	case old.IsDir():
		return model, nil // opening it fails
	case !old.Mode().IsRegular() || old.Nlink() > 1:
		return model, c.Remove(name)
	case !exposes(old.attr, model):
		return model, nil
	}
	// A function that can write the file but not its directory can only tighten the permissions.
	if err := c.Remove(name); !errors.Is(err, fs.ErrPermission) {
		return model, err
	}
	return model, nil
}

// exposes reports whether a user who must not read the result could have opened the old file. An
// open descriptor would survive a change of owner and mode.
func exposes(old, model Attr) bool {
	if model.Mode&0o044 == 0o044 {
		return false
	}
	return old.UID != model.UID || old.Mode.Perm()&0o044&^modeFor(old.GID, model) != 0
}

// guarder is an optional Host interface that reports what restricts access to a file.
type guarder interface {
	// Guards returns the attributes of source, following symbolic links. After them come those of
	// the directories that restrict access to source and do not contain result. result need not
	// exist.
	Guards(source, result string) ([]Attr, error)
}

// source returns an owner, group and permissions that restrict a result as much as the source and
// its parent directories restrict the source.
func (c *Context) source(name, result string) (Attr, error) {
	h, ok := c.host.(guarder)
	if !ok {
		info, err := c.Stat(name)
		return info.attr, err
	}
	p, err := c.begin("stat", name)
	if err != nil {
		return Attr{}, err
	}
	to, err := clean(result)
	if err != nil {
		return Attr{}, pathErr("create", result, err)
	}
	guards, err := h.Guards(p, to)
	if err != nil {
		return Attr{}, pathErr("stat", name, err)
	}
	a := guards[0]
	for _, folder := range guards[1:] {
		if a.UID != guards[0].UID && a.UID != folder.UID && folder.Mode&0o011 != 0o011 {
			a.UID = 0 // the owner of an ancestor may be unable to enter this directory
		}
		a = restrictByDir(a, folder)
	}
	return a, nil
}

// restrictByDir removes a file's permissions for the users who cannot enter a directory above it.
// If the file's owner cannot, the file is treated as belonging to the directory's owner, or else to
// root.
func restrictByDir(a, folder Attr) Attr {
	group, others := folder.Mode&0o010 != 0, folder.Mode&0o001 != 0
	if !group && !others && folder.UID != a.UID {
		a.UID = 0
		if a.Mode&0o044 == 0o044 {
			a.UID = folder.UID
		}
	}
	// each class of the file may have users from both classes of the directory
	if folder.GID != a.GID {
		group, others = group && others, group && others
	}
	if !group {
		a.Mode &^= 0o070
	}
	if !others {
		a.Mode &^= 0o007
	}
	return a
}

// unwritten reports whether err, from a lookup of name, means that there is no earlier result: name
// does not exist, or is a symbolic link that must not be followed.
func (c *Context) unwritten(name string, err error) bool {
	if !errors.Is(err, fs.ErrPermission) {
		return isNotExist(err)
	}
	info, err := c.Lstat(name)
	return err == nil && info.Type() == fs.ModeSymlink
}

// model returns the owner, group and permissions for a result derived from the given sources. The
// result itself may be among the sources, even if it does not exist yet.
func (c *Context) model(name string, from []string) (model Attr, err error) {
	err = pathErr("create", name, errNoSource)
	for _, source := range from {
		a, serr := c.source(source, name)
		if path.Clean(source) == path.Clean(name) && c.unwritten(name, serr) {
			continue
		}
		if serr != nil {
			return Attr{}, serr
		}
		if err != nil {
			model, err = a, nil
			continue
		}
		model.Mode &= modeFor(model.GID, a)
		if a.UID != model.UID && a.Mode&0o004 == 0 {
			model.UID = 0
		}
	}
	return model, err
}

var errNoSource = &contextError{"no source file exists", fs.ErrInvalid}

// modeFor adapts a's permissions to a file with group gid. If the groups differ, group and others
// both get only the permissions that a grants to everyone.
func modeFor(gid uint32, a Attr) fs.FileMode {
	mode := a.Mode.Perm()&0o666 | 0o600
	if gid != a.GID {
		everybody := mode & (mode >> 3) & 0o007
		mode = mode&^0o077 | everybody<<3 | everybody
	}
	return mode
}

// inherit applies model to the file at name. a has the file's current attributes; only those that
// differ are set.
func (c *Context) inherit(name string, a, model Attr) error {
	if a.UID != model.UID {
		err := c.Chown(name, model.UID, model.GID)
		if err == nil {
			a.GID = model.GID
		} else if !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	if a.GID != model.GID {
		err := c.setAttr("chown", name, Change{GID: &model.GID})
		if err == nil {
			a.GID = model.GID
		} else if !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	mode := modeFor(a.GID, model)
	if a.Mode.IsDir() { // its readers may enter it
		mode |= mode&0o444>>2 | a.Mode&(fs.ModeSetgid|fs.ModeSticky)
	}
	if a.Mode.Perm() != mode.Perm() {
		return c.Chmod(name, mode)
	}
	return nil
}
