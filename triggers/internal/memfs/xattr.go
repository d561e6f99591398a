package memfs

import (
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// GetXattr implements wake.Host.
func (t *FS) GetXattr(name, attr string) ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.find(name, true)
	if err != nil {
		return nil, err
	}
	v, ok := n.xattrs[attr]
	if !ok {
		return nil, wake.ErrNoXattr
	}
	return slices.Clone(v), nil
}

// checkXattr validates the name and value of an extended attribute.
func checkXattr(name string, value []byte) error {
	space, rest, _ := strings.Cut(name, ".")
	switch {
	case len(name) > maxName:
		return wake.ErrNameTooLong
	case space != "user" && space != "trusted" && space != "security":
		return wake.ErrNotSupported
	case rest == "":
		return fs.ErrInvalid
	case len(value) > maxXattr:
		return wake.ErrFileTooLarge
	}
	return nil
}

// SetXattr implements wake.Host.
func (t *FS) SetXattr(name, attr string, value []byte, flag wake.XattrFlag) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.find(name, true)
	if err != nil {
		return err
	}
	if err := checkXattr(attr, value); err != nil {
		return err
	}
	_, ok := n.xattrs[attr]
	switch {
	case ok && flag == wake.XattrCreate:
		return fs.ErrExist
	case !ok && flag == wake.XattrReplace:
		return wake.ErrNoXattr
	}
	if n.xattrs == nil {
		n.xattrs = map[string][]byte{}
	}
	n.xattrs[attr] = slices.Clone(value)
	t.changed(n)
	return nil
}

// ListXattr implements wake.Host.
func (t *FS) ListXattr(name string) ([]string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.find(name, true)
	if err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(n.xattrs)), nil
}

// RemoveXattr implements wake.Host.
func (t *FS) RemoveXattr(name, attr string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.find(name, true)
	if err != nil {
		return err
	}
	if err := checkXattr(attr, nil); err != nil {
		return err
	}
	if _, ok := n.xattrs[attr]; !ok {
		return wake.ErrNoXattr
	}
	delete(n.xattrs, attr)
	t.changed(n)
	return nil
}
