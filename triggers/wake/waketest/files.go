package waketest

import (
	"io/fs"
	"math"
	"path"
	"slices"

	"github.com/wakefs/wakefs/triggers/internal/wholefile"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Stat implements wake.Host.
func (h *Host) Stat(name string, follow bool) (wake.Attr, error) { return h.files.Stat(name, follow) }

// ReadDir implements wake.Host.
func (h *Host) ReadDir(name, after string, limit int) ([]wake.Attr, error) {
	return h.files.ReadDir(name, after, limit)
}

// Open implements wake.Host.
func (h *Host) Open(name string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error) {
	f, a, err := h.files.Open(name, flag, perm)
	if err != nil {
		return nil, a, err
	}
	return f, a, h.noteOpen(name, flag, &a)
}

// Mkdir implements wake.Host.
func (h *Host) Mkdir(name string, perm fs.FileMode) error { return h.files.Mkdir(name, perm) }

// Remove implements wake.Host.
func (h *Host) Remove(name string) error { return h.files.Remove(name) }

// Rename implements wake.Host.
func (h *Host) Rename(oldPath, newPath string) error {
	return h.guard(oldPath, newPath, h.files.Rename)
}

// Symlink implements wake.Host.
func (h *Host) Symlink(target, name string) error { return h.files.Symlink(target, name) }

// Readlink implements wake.Host.
func (h *Host) Readlink(name string) (string, error) { return h.files.Readlink(name) }

// Link implements wake.Host.
func (h *Host) Link(oldPath, newPath string) error { return h.guard(oldPath, newPath, h.files.Link) }

// SetAttr implements wake.Host.
func (h *Host) SetAttr(name string, ch wake.Change) error { return h.files.SetAttr(name, ch) }

// GetXattr implements wake.Host.
func (h *Host) GetXattr(name, attr string) ([]byte, error) { return h.files.GetXattr(name, attr) }

// SetXattr implements wake.Host.
func (h *Host) SetXattr(name, attr string, value []byte, flag wake.XattrFlag) error {
	return h.files.SetXattr(name, attr, value, flag)
}

// ListXattr implements wake.Host.
func (h *Host) ListXattr(name string) ([]string, error) { return h.files.ListXattr(name) }

// RemoveXattr implements wake.Host.
func (h *Host) RemoveXattr(name, attr string) error { return h.files.RemoveXattr(name, attr) }

// Lchown sets the owner and group of a file without following a symbolic link. A test can use it to
// create another user's link, which a function follows only to that user's files.
func (h *Host) Lchown(name string, uid, gid uint32) error { return h.files.Lchown(name, uid, gid) }

// Guards returns the attributes of source, followed by those of its parent directories that do not
// contain result. A result of that source is for the users who pass all of them.
func (h *Host) Guards(source, result string) ([]wake.Attr, error) {
	return h.files.Guards(source, result)
}

// CreateResult serves [wake.Context.CreateFrom]. Tests do not call it.
func (h *Host) CreateResult(name string, from []string) (wake.HostFile, error) {
	f, err := h.files.CreateResult(name, from)
	if err != nil {
		return nil, err
	}
	return f, h.noteNamed(name)
}

// MoveGuarded serves [wake.Job.Done] and [wake.Job.Failed]. Tests do not call it.
func (h *Host) MoveGuarded(old, name string) error { return h.files.MoveGuarded(old, name) }

// RestrictResult serves [wake.Context.Inherit]. Tests do not call it.
func (h *Host) RestrictResult(name string, from []string) error {
	if err := h.files.RestrictResult(name, from); err != nil {
		return err
	}
	return h.noteNamed(name)
}

// ReadWhole implements wake.Host.
func (h *Host) ReadWhole(name string) ([]byte, bool, error) { return wholefile.Read(h.Open, name) }

// WriteWhole implements wake.Host.
func (h *Host) WriteWhole(name string, data []byte, perm fs.FileMode) error {
	return wholefile.Write(h.Open, name, data, perm)
}

// Share implements wake.Host. Files in memory share no data.
func (h *Host) Share(_, _ wake.HostFile, _ int64) (int64, error) { return 0, wake.ErrNotSupported }

// MakeDir implements wake.Host. There are no default ACLs in a test.
func (h *Host) MakeDir(name string, _ bool) error { return h.files.Mkdir(name, 0o755) }

// Made implements wake.Host. A test has no transaction, so every file counts as made by the call.
func (h *Host) Made(dir, pattern string) (bool, error) {
	entries, err := h.files.ReadDir(dir, "", math.MaxInt)
	return slices.ContainsFunc(entries, func(entry wake.Attr) bool {
		matches, _ := path.Match(pattern, entry.Name) // a malformed pattern matches nothing
		return matches
	}), err
}

// Unit implements wake.Host. A test reads no directives, so no file goes with another.
func (h *Host) Unit(file string, _ []string) (own, sources []string, err error) {
	return nil, []string{file}, nil
}

// content is a memfs.Content in the test's memory.
type content struct{ data []byte }

func (c *content) Load(p []byte, off int64) error {
	n := copy(p, c.data[min(off, int64(len(c.data))):])
	clear(p[n:])
	return nil
}

func (c *content) Store(p []byte, off int64) error {
	if missing := off + int64(len(p)) - int64(len(c.data)); missing > 0 {
		c.data = append(c.data, make([]byte, missing)...)
	}
	copy(c.data[off:], p)
	return nil
}

func (c *content) Cut(size int64) error {
	c.data = c.data[:min(size, int64(len(c.data)))]
	return nil
}
