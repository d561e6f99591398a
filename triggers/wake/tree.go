package wake

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// dirPage is the number of directory entries that one request fetches.
const dirPage = 1000

func isNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// withParents runs do. If that fails because p's parent directories are missing, it creates them
// and runs do again.
func (c *Context) withParents(p string, do func() error) error {
	err := do()
	if !isNotExist(err) || p == "/" {
		return err
	}
	if err := c.MkdirAll(path.Dir(p)); err != nil {
		return err
	}
	return do()
}

// MkdirAll creates a directory and its missing parents, as Mkdir does. It returns nil if the
// directory already exists.
func (c *Context) MkdirAll(name string) error {
	return c.onPath("mkdir", name, func(p string) error { return c.mkdirAll(p, false) })
}

// mkdirAll passes forResult to [Host.MakeDir].
func (c *Context) mkdirAll(p string, forResult bool) error {
	if p == "/" {
		return nil
	}
	err := c.host.MakeDir(p, forResult)
	if isNotExist(err) {
		c.ops.Add(1)
		if err := c.mkdirAll(path.Dir(p), forResult); err != nil {
			return err
		}
		c.ops.Add(1)
		err = c.host.MakeDir(p, forResult)
	}
	if errors.Is(err, fs.ErrExist) {
		c.ops.Add(1)
		a, serr := c.host.Stat(p, true)
		if serr != nil {
			return serr
		}
		if !a.Mode.IsDir() {
			return ErrNotDir
		}
		return nil
	}
	return err
}

// ReadDir returns the entries of a directory, sorted by name. An entry for a symbolic link
// describes the link itself.
func (c *Context) ReadDir(name string) ([]FileInfo, error) { return ioFS{c: c}.list(name) }

// list is ReadDir, but leaves out the pages that have no name with the directory's prefix.
func (f ioFS) list(name string) ([]FileInfo, error) {
	return f.c.fromPath("readdir", name, func(p string) (all []FileInfo, _ error) {
		prefix, after := f.prefixes[p], ""
		if end := len(prefix) - 1; end >= 0 {
			after = prefix[:end] + string([]byte{prefix[end] - 1, 0xff})
		}
		for ; ; f.c.ops.Add(1) {
			page, err := f.c.host.ReadDir(p, after, dirPage)
			if err != nil || len(page) == 0 {
				return all, err
			}
			for _, a := range page {
				all = append(all, FileInfo{a})
			}
			last := page[len(page)-1].Name
			if last <= after { // a host whose pages do not advance would make this loop forever
				return nil, ErrIO
			}
			if len(page) < dirPage || last > prefix && !strings.HasPrefix(last, prefix) {
				return all, nil
			}
			after = last
		}
	})
}

// RemoveAll removes a file, or a directory and everything in it. It returns nil if name does not
// exist.
func (c *Context) RemoveAll(name string) error { return c.onPath("remove", name, c.removeAll) }

func (c *Context) removeAll(p string) error {
	err := c.host.Remove(p)
	if err == nil || isNotExist(err) {
		return nil
	}
	if !errors.Is(err, ErrNotEmpty) {
		return err
	}
	entries, err := c.ReadDir(p)
	if err != nil {
		return err
	}
	for _, e := range entries {
		c.ops.Add(1)
		if err := c.removeAll(path.Join(p, e.Name())); err != nil {
			return err
		}
	}
	c.ops.Add(1)
	return c.host.Remove(p)
}

// Glob returns the sorted paths of all files and directories that match pattern. The syntax is that
// of path.Match, with two additions: ** matches any number of directories, and {a,b} matches a or
// b.
func (c *Context) Glob(pattern string) ([]string, error) {
	p, err := clean(pattern)
	if err != nil {
		return nil, pathErr("glob", pattern, err)
	}
	rel := strings.TrimPrefix(p, "/")
	if rel == "" {
		return []string{"/"}, nil
	}
	dir, rest := doublestar.SplitPattern(p)
	fixed := strings.IndexAny(rest+"*", "*?[{\\\uFFFD") // the last matches any invalid UTF-8
	found, err := doublestar.Glob(ioFS{c, map[string]string{dir: rest[:fixed]}}, rel, doublestar.WithFailOnIOErrors(), doublestar.WithNoFollow())
	if err != nil {
		return nil, pathErr("glob", pattern, err)
	}
	for i, name := range found {
		found[i] = path.Join("/", name)
	}
	slices.Sort(found)
	return slices.Compact(found), nil
}

// Walk calls visit for root and for everything below it, with absolute paths. It visits a directory
// before its entries, and entries in name order. It does not follow symbolic links.
//
// visit can return fs.SkipDir to skip a directory, or fs.SkipAll to stop. Any other error stops the
// walk and is returned.
func (c *Context) Walk(root string, visit func(name string, info FileInfo) error) error {
	return fs.WalkDir(walkFS{ioFS{c: c}}, path.Clean(root), func(name string, entry fs.DirEntry, err error) error {
		if entry != nil && isNotExist(err) {
			return nil // visit removed it
		}
		if err != nil {
			return err
		}
		info, _ := entry.Info() // it never fails
		return visit(name, info.(FileInfo))
	})
}

// walkFS gives fs.WalkDir absolute paths, which need not be UTF-8, and follows no link at its root.
type walkFS struct{ ioFS }

func (f walkFS) Stat(name string) (fs.FileInfo, error)      { return f.c.Lstat(name) }
func (f walkFS) ReadDir(name string) ([]fs.DirEntry, error) { return asEntries(f.c.ReadDir(name)) }

// FS returns the filesystem as an fs.FS, for packages that accept one. As io/fs requires, its paths
// have no leading slash.
func (c *Context) FS() fs.FS { return ioFS{c: c} }

type ioFS struct {
	c        *Context
	prefixes map[string]string // by directory: what the names begin with that a Glob can match
}

var (
	_ fs.ReadDirFS  = ioFS{}
	_ fs.StatFS     = ioFS{}
	_ fs.ReadFileFS = ioFS{}
)

// atAbsolute calls do with the absolute path for a name of package io/fs.
func atAbsolute[T any](op, name string, do func(p string) (T, error)) (none T, _ error) {
	if !fs.ValidPath(name) {
		return none, pathErr(op, name, fs.ErrInvalid)
	}
	return do(path.Join("/", name))
}

func (f ioFS) Stat(name string) (fs.FileInfo, error)  { return atAbsolute("stat", name, f.c.Stat) }
func (f ioFS) Lstat(name string) (fs.FileInfo, error) { return atAbsolute("stat", name, f.c.Lstat) }
func (f ioFS) ReadLink(name string) (string, error) {
	return atAbsolute("readlink", name, f.c.Readlink)
}
func (f ioFS) ReadFile(name string) ([]byte, error) { return atAbsolute("read", name, f.c.ReadFile) }

func (f ioFS) Open(name string) (fs.File, error) {
	file, err := atAbsolute("open", name, f.c.Open)
	if errors.Is(err, ErrIsDir) {
		info, err := atAbsolute("open", name, f.c.Stat)
		if err != nil {
			return nil, err
		}
		entries, err := f.ReadDir(name)
		if err != nil {
			return nil, err
		}
		return &ioDir{name, info, entries}, nil
	}
	if err != nil {
		return nil, err
	}
	return file, nil
}

func (f ioFS) ReadDir(name string) ([]fs.DirEntry, error) {
	return asEntries(atAbsolute("readdir", name, f.list))
}

func asEntries(infos []FileInfo, err error) ([]fs.DirEntry, error) {
	entries := make([]fs.DirEntry, len(infos))
	for i, info := range infos {
		entries[i] = info
	}
	return entries, err
}

// ioDir is an open directory of an ioFS.
type ioDir struct {
	name string
	info FileInfo
	rest []fs.DirEntry // not yet read
}

var _ fs.ReadDirFile = (*ioDir)(nil)

func (d *ioDir) Stat() (fs.FileInfo, error) { return d.info, nil }
func (d *ioDir) Close() error               { return nil }
func (d *ioDir) Read([]byte) (int, error)   { return 0, pathErr("read", d.name, ErrIsDir) }

func (d *ioDir) ReadDir(n int) ([]fs.DirEntry, error) {
	if n <= 0 {
		n = len(d.rest)
	} else if len(d.rest) == 0 {
		return nil, io.EOF
	}
	n = min(n, len(d.rest))
	page := d.rest[:n]
	d.rest = d.rest[n:]
	return page, nil
}
