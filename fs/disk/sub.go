package disk

import (
	"io"
	"path"
)

// Sub returns the subtree of fsys at dir, which must exist.
func Sub(fsys FS, dir string) FS { return sub{fsys, dir} }

type sub struct {
	FS
	dir string
}

func (s sub) path(op, name string) (string, error) {
	c, err := clean(op, name)
	return path.Join(s.dir, c), err
}

// OpenFile implements FS.
func (s sub) OpenFile(name string, flag Flag) (File, error) {
	p, err := s.path("open", name)
	if err != nil {
		return nil, err
	}
	return s.FS.OpenFile(p, flag)
}

// two resolves both names and calls f.
func (s sub) two(op, oldname, newname string, f func(string, string) error) error {
	from, err := s.path(op, oldname)
	if err != nil {
		return err
	}
	to, err := s.path(op, newname)
	if err != nil {
		return err
	}
	return f(from, to)
}

// Rename implements FS.
func (s sub) Rename(oldname, newname string) error {
	return s.two("rename", oldname, newname, s.FS.Rename)
}

// Link implements FS.
func (s sub) Link(oldname, newname string) error { return s.two("link", oldname, newname, s.FS.Link) }

func (s sub) one(op, name string, f func(string) error) error {
	p, err := s.path(op, name)
	if err != nil {
		return err
	}
	return f(p)
}

// Remove implements FS.
func (s sub) Remove(name string) error { return s.one("remove", name, s.FS.Remove) }

// MkdirAll implements FS.
func (s sub) MkdirAll(name string) error { return s.one("mkdir", name, s.FS.MkdirAll) }

// SyncDir implements FS.
func (s sub) SyncDir(name string) error { return s.one("sync directory", name, s.FS.SyncDir) }

// ReadDir implements FS.
func (s sub) ReadDir(name string) ([]Info, error) {
	p, err := s.path("list", name)
	if err != nil {
		return nil, err
	}
	return s.FS.ReadDir(p)
}

// Stat implements FS.
func (s sub) Stat(name string) (Info, error) {
	p, err := s.path("stat", name)
	if err != nil {
		return Info{}, err
	}
	return s.FS.Stat(p)
}

// Lock implements FS.
func (s sub) Lock(name string) (io.Closer, error) {
	p, err := s.path("lock", name)
	if err != nil {
		return nil, err
	}
	return s.FS.Lock(p)
}
