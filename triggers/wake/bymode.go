package wake

import (
	"errors"
	"io/fs"
)

// byMode is the deriver for a Host that has none, such as a test's wrapper. It knows the modes of
// the sources, and nothing of ACLs or of the directories above them.
type byMode struct{ c *Context }

func (m byMode) CreateResult(path string, from []string) (f HostFile, err error) {
	model, err := m.model(path, from)
	if err != nil {
		return nil, err
	}
	if old, err := m.c.host.Stat(path, false); err == nil && !old.Mode.IsDir() {
		if err := m.c.host.Remove(path); err != nil {
			return nil, err
		}
	}
	err = m.c.withParents(path, func() (err error) {
		f, _, err = m.c.host.Open(path, OpenWrite|OpenCreate|OpenTrunc, 0o644)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := m.apply(path, model); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (m byMode) RestrictResult(path string, from []string) error {
	model, err := m.model(path, from)
	if err != nil {
		return err
	}
	a, err := m.c.host.Stat(path, true)
	switch {
	case err != nil:
		return err
	case a.Mode.IsDir(): // its readers may enter it
		model.Mode |= model.Mode&0o444>>2 | a.Mode&(fs.ModeSetgid|fs.ModeSticky)
	case a.Nlink > 1 && a.UID != model.UID:
		return fs.ErrPermission
	}
	return m.apply(path, model)
}

// model returns the owner, group and mode for the result at path.
func (m byMode) model(path string, from []string) (*Attr, error) {
	var model *Attr
	for _, source := range from {
		a, err := m.c.host.Stat(source, true)
		if source == path && isNotExist(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if model == nil {
			model = &Attr{UID: a.UID, GID: a.GID, Mode: 0o666}
		}
		if a.UID != model.UID && a.Mode&0o044 != 0o044 {
			model.UID = 0
		}
		if a.GID != model.GID {
			a.Mode = forAnyGroup(a.Mode)
		}
		model.Mode &= a.Mode | 0o600
	}
	if model == nil {
		return nil, fs.ErrInvalid
	}
	return model, nil
}

// forAnyGroup leaves the group and the others only the permissions that both have.
func forAnyGroup(mode fs.FileMode) fs.FileMode {
	both := mode & (mode >> 3) & 0o007
	return mode&^0o077 | both<<3 | both
}

func (m byMode) apply(path string, model *Attr) error {
	err := m.c.host.SetAttr(path, Change{UID: &model.UID, GID: &model.GID})
	if errors.Is(err, fs.ErrPermission) { // only root can give a file away
		model.Mode = forAnyGroup(model.Mode)
	} else if err != nil {
		return err
	}
	return m.c.host.SetAttr(path, Change{Mode: &model.Mode})
}
