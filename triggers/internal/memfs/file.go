package memfs

import (
	"io"
	"io/fs"
	"maps"
	"path"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Content holds the bytes of one regular file. It has no size: what was never stored reads as
// zeros. Its methods are called by one goroutine at a time, and keep no buffer.
type Content interface {
	// Load fills p with the bytes from off on.
	Load(p []byte, off int64) error
	// Store writes p at off.
	Store(p []byte, off int64) error
	// Cut frees the bytes from size on.
	Cut(size int64) error
}

// Open implements wake.Host.
func (t *FS) Open(name string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	dir, last, n, err := t.walk(name, true)
	if _, _, link, no := t.walk(name, false); no == nil && link != nil &&
		flag&(wake.OpenCreate|wake.OpenExcl) == wake.OpenCreate|wake.OpenExcl {
		err = fs.ErrExist // including a dangling symbolic link
	}
	switch {
	case err != nil:
		return nil, wake.Attr{}, err
	case n == nil && flag&wake.OpenCreate == 0:
		return nil, wake.Attr{}, fs.ErrNotExist
	case n == nil:
		n = t.newNode(perm.Perm())
		t.add(dir, last, n)
	case n.attr.Mode.IsDir():
		return nil, wake.Attr{}, wake.ErrIsDir
	case !n.attr.Mode.IsRegular():
		return nil, wake.Attr{}, fs.ErrInvalid
	case flag&wake.OpenTrunc != 0 && n.attr.Nlink > 1: // its other names keep the content
		if err := t.drop(dir, last); err != nil {
			return nil, wake.Attr{}, err
		}
		old := n
		n = t.newNode(old.attr.Mode.Perm())
		n.attr.UID, n.attr.GID, n.acl, n.xattrs = old.attr.UID, old.attr.GID, old.acl, maps.Clone(old.xattrs)
		t.add(dir, last, n)
	case flag&wake.OpenTrunc != 0:
		if err := n.resize(0); err != nil {
			return nil, wake.Attr{}, err
		}
		t.touch(n)
	}
	n.opens++
	return &File{t: t, n: n, flag: flag}, n.info(path.Base(name)), nil
}

func (n *node) resize(size int64) error {
	if size < n.attr.Size {
		if err := n.content.Cut(size); err != nil {
			return err
		}
	}
	n.attr.Size = size
	return nil
}

// A File is an open file of an FS.
type File struct {
	t    *FS
	n    *node
	flag wake.OpenFlag
	// written makes Close increase the version: in a cluster, writes become visible only then.
	written bool
}

// ReadAt implements wake.HostFile.
func (f *File) ReadAt(p []byte, off int64) (int, error) {
	f.t.mu.Lock()
	defer f.t.mu.Unlock()
	if f.flag&wake.OpenRead == 0 {
		return 0, fs.ErrPermission
	}
	if off < 0 {
		return 0, fs.ErrInvalid
	}
	if off >= f.n.attr.Size {
		return 0, io.EOF
	}

	n := int(min(int64(len(p)), f.n.attr.Size-off))
	if err := f.n.content.Load(p[:n], off); err != nil {
		return 0, err
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt implements wake.HostFile.
func (f *File) WriteAt(p []byte, off int64) (int, error) {
	f.t.mu.Lock()
	defer f.t.mu.Unlock()
	switch {
	case f.flag&wake.OpenWrite == 0:
		return 0, fs.ErrPermission
	case off < 0:
		return 0, fs.ErrInvalid
	case off > f.t.o.MaxFile-int64(len(p)):
		return 0, wake.ErrFileTooLarge
	}

	// The size grows first, so that the part of a failed write is freed with the rest.
	f.n.attr.Size = max(f.n.attr.Size, off+int64(len(p)))
	if err := f.n.content.Store(p, off); err != nil {
		return 0, err
	}
	f.n.attr.ModTime, f.written = f.t.o.Now(), true
	return len(p), nil
}

// Truncate changes the size of the file, even if it has no name any more.
func (f *File) Truncate(size int64) error {
	f.t.mu.Lock()
	defer f.t.mu.Unlock()
	switch {
	case f.flag&wake.OpenWrite == 0:
		return fs.ErrPermission
	case size > f.t.o.MaxFile:
		return wake.ErrFileTooLarge
	}
	f.written = true
	return f.n.resize(size)
}

// Close implements wake.HostFile.
func (f *File) Close() error {
	f.t.mu.Lock()
	defer f.t.mu.Unlock()
	if f.written {
		f.t.changed(f.n)
		f.n.attr.DataVersion = f.n.attr.Version
	}

	f.n.opens--
	return f.n.freeIfUnused()
}
