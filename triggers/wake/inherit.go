package wake

import (
	"errors"
	"io/fs"
	"path"
)

// WriteFileFrom is WriteFile for what is made of other files, which must be there: whoever may not read them may not read the
// result. It gets the owner, the group and the permissions to read and write of its source, as do the results of all helpers
// that have a source. Of several sources it gets the owner and the group of the first, and the permissions that all of them
// give; it is root's if that owner may not read them all.
//
// The folders of a source count too, unless the result is also in them: the result of a file with
// mode 0644 in a folder with mode 0700 has mode 0600.
//
// A result replaces its name and never writes through it: if a symbolic link or a file with other
// names is there, the result is a new file and the other file stays as it is.
//
// A file that is kept up to date and still holds what was made of earlier ones, such as a table, is its own first source:
//
//	c.WriteFileFrom(table, data, table, e.Path)
//
// Only root gives files away: the results of another owner's function stay theirs, and then nobody gets to read them whom
// a source does not name by its group or as everybody.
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

// CreateFrom is Create for what is made of other files, as with WriteFileFrom.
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

// Inherit gives a file that is there already what CreateFrom gives a new one. It does not give
// away a file that has other names: that is fs.ErrPermission.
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
	"the file has other names and would get another owner; write it anew with WriteFileFrom",
	fs.ErrPermission,
}

// prepare returns the model for a result, and removes what must not be written through at its name.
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
	// A function that may write the file but not its folder can only narrow the permissions.
	if err := c.Remove(name); !errors.Is(err, fs.ErrPermission) {
		return model, err
	}
	return model, nil
}

// exposes reports whether a user who may not read a result could have opened the old file. Such a
// descriptor would outlast a change of owner and mode.
func exposes(old, model Attr) bool {
	if model.Mode&0o044 == 0o044 {
		return false
	}
	return old.UID != model.UID || old.Mode.Perm()&0o044&^modeFor(old.GID, model) != 0
}

// guarder is what a Host may have to tell what restricts access to a file.
type guarder interface {
	// Guards returns the attributes of source, following symbolic links, and then those of the
	// folders that restrict access to it and that result, which need not exist, is not in.
	Guards(source, result string) ([]Attr, error)
}

// source returns the owner, group and permissions that keep as many users from a result as a source
// and its folders keep from the source.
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
			a.UID = 0 // the owner of a folder above may be unable to enter this one
		}
		a = behind(a, folder)
	}
	return a, nil
}

// behind takes from a file's permissions those of the users who may not enter a folder above it.
// If that is the file's owner, the file counts as the folder owner's, or else as root's.
func behind(a, folder Attr) Attr {
	group, others := folder.Mode&0o010 != 0, folder.Mode&0o001 != 0
	if !group && !others && folder.UID != a.UID {
		a.UID = 0
		if a.Mode&0o044 == 0o044 {
			a.UID = folder.UID
		}
	}
	if folder.GID != a.GID { // either class of the file has users of both classes of the folder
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

// unwritten reports whether an error of looking at a result says that there is no earlier one:
// nothing has its name, or only a symbolic link that is not followed.
func (c *Context) unwritten(name string, err error) bool {
	if !errors.Is(err, fs.ErrPermission) {
		return isNotExist(err)
	}
	info, err := c.Lstat(name)
	return err == nil && info.Type() == fs.ModeSymlink
}

// model returns the owner, group and permissions for what is made of some files. The file itself may be one that is not
// there yet.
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

var errNoSource = &contextError{"made of no file that is there", fs.ErrInvalid}

// modeFor returns the permissions of a file for one of a group: another group may do what everybody may.
func modeFor(gid uint32, a Attr) fs.FileMode {
	mode := a.Mode.Perm()&0o666 | 0o600
	if gid != a.GID {
		everybody := mode & (mode >> 3) & 0o007
		mode = mode&^0o077 | everybody<<3 | everybody
	}
	return mode
}

// inherit changes what is different in a, the attributes of the file at name.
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
	if mode := modeFor(a.GID, model); a.Mode.Perm() != mode {
		return c.Chmod(name, mode)
	}
	return nil
}
