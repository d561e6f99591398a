// Package memfs has the files of a wake.Host, with names and attributes in memory. They are those
// of package waketest, and the work folder of a call on a node. It behaves as a cluster does for a
// function of root: it checks no permissions. Its user decides where the bytes of files are kept.
package memfs

import (
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Filesystem limits: the number of symbolic links in one path, and the length in bytes of a name, a
// link target and an extended attribute. dirSize is the size that every directory reports.
const (
	maxLinks  = 40
	maxName   = 255
	maxTarget = 4095
	maxXattr  = 64 << 10
	dirSize   = 4096
)

// nameOverhead is about how many bytes of memory a name and its inode take.
const nameOverhead = 1 << 10

// Options describe an FS.
type Options struct {
	UID, GID   uint32 // of new files; the symbolic links of this user count as the function's own
	Now        func() time.Time
	NewContent func() Content
	MaxFile    int64  // bytes
	InoBase    uint64 // inode numbers follow this one
}

// An FS is a file system. It is safe for concurrent use.
type FS struct {
	o        Options
	overhead atomic.Int64 // bytes

	mu      sync.Mutex // guards the tree below root and lastIno
	root    *node
	lastIno uint64
}

// node is one inode; hard links share it.
type node struct {
	attr     wake.Attr
	content  Content          // of a regular file
	opens    int              // of a regular file
	subdirs  uint32           // of a directory
	target   string           // of a symbolic link
	children map[string]*node // of a directory
	xattrs   map[string][]byte
	acl      acl.List // of a result whose mode cannot say who may use it; otherwise nil
}

// New returns an empty file system.
func New(o Options) *FS {
	t := &FS{o: o, lastIno: o.InoBase}
	t.root = t.newNode(fs.ModeDir | 0o755)
	return t
}

// Put creates a file with its parents, or a directory if name ends in a slash. Unlike a write, it
// leaves the file at its first version.
func (t *FS) Put(name, data string) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	n := t.root
	parts := strings.FieldsFunc(path.Clean("/"+name), func(r rune) bool { return r == '/' })
	for i, part := range parts {
		if !n.attr.Mode.IsDir() {
			return wake.ErrNotDir
		}
		if n.children[part] == nil {
			mode := fs.ModeDir | 0o755
			if i == len(parts)-1 && !strings.HasSuffix(name, "/") {
				mode = 0o644
			}
			t.add(n, part, t.newNode(mode))
		}
		n = n.children[part]
	}

	if n.content == nil {
		return nil
	}
	n.attr.Size = int64(len(data))
	return n.content.Store([]byte(data), 0)
}

// Overhead returns about how many bytes of memory the names and symbolic links take. It does not
// wait for other calls.
func (t *FS) Overhead() int64 { return t.overhead.Load() }

func (t *FS) newNode(mode fs.FileMode) *node {
	t.lastIno++
	now := t.o.Now()
	n := &node{attr: wake.Attr{
		Mode: mode, Ino: t.lastIno, UID: t.o.UID, GID: t.o.GID,
		ModTime: now, AccessTime: now, ChangeTime: now,
	}}
	if mode.IsDir() {
		n.children = map[string]*node{}
	}
	if mode.IsRegular() {
		n.content = t.o.NewContent()
	}
	return n
}

func (t *FS) add(dir *node, name string, n *node) {
	dir.children[name] = n
	n.attr.Nlink++
	if n.attr.Mode.IsDir() {
		dir.subdirs++
	}

	t.overhead.Add(nameOverhead + int64(len(n.target)))
	t.changed(n)
	t.touch(dir)
}

func (t *FS) drop(dir *node, name string) error {
	n := dir.children[name]
	delete(dir.children, name)
	n.attr.Nlink--
	if n.attr.Mode.IsDir() {
		dir.subdirs--
	}

	t.overhead.Add(-nameOverhead - int64(len(n.target)))
	t.changed(n)
	t.touch(dir)
	return n.freeIfUnused()
}

// freeIfUnused frees the content of a file that has no name and is not open.
func (n *node) freeIfUnused() error {
	if n.content == nil || n.attr.Nlink > 0 || n.opens > 0 {
		return nil
	}
	return n.resize(0)
}

// touch records a change to n's contents, and changed records any change to n.
func (t *FS) touch(n *node) {
	n.attr.ModTime = t.o.Now()
	t.changed(n)
	n.attr.DataVersion = n.attr.Version
}

func (t *FS) changed(n *node) {
	n.attr.Version++
	n.attr.ChangeTime = t.o.Now()
}

// info returns the attributes of n as a function sees them under the given name.
func (n *node) info(name string) wake.Attr {
	a := n.attr
	a.Name = name
	if a.Mode.IsDir() {
		a.Nlink, a.Size = 2+n.subdirs, dirSize
	}
	return a
}

// find resolves a path that must exist.
func (t *FS) find(name string, follow bool) (*node, error) {
	_, _, n, err := t.walk(name, follow)
	if err == nil && n == nil {
		err = fs.ErrNotExist
	}
	return n, err
}

// place resolves a path that must not exist yet.
func (t *FS) place(name string) (dir *node, last string, err error) {
	dir, last, n, err := t.walk(name, false)
	if err == nil && n != nil {
		err = fs.ErrExist
	}
	return dir, last, err
}

// Stat implements wake.Host.
func (t *FS) Stat(name string, follow bool) (wake.Attr, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.find(name, follow)
	if err != nil {
		return wake.Attr{}, err
	}
	return n.info(path.Base(name)), nil
}

// ReadDir implements wake.Host.
func (t *FS) ReadDir(name, after string, limit int) ([]wake.Attr, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.find(name, true)
	if err != nil {
		return nil, err
	}
	if !n.attr.Mode.IsDir() {
		return nil, wake.ErrNotDir
	}
	var page []wake.Attr
	for _, child := range slices.Sorted(maps.Keys(n.children)) {
		if child > after && len(page) < limit {
			page = append(page, n.children[child].info(child))
		}
	}
	return page, nil
}

// Mkdir implements wake.Host.
func (t *FS) Mkdir(name string, perm fs.FileMode) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	dir, last, err := t.place(name)
	if err == nil {
		t.add(dir, last, t.newNode(fs.ModeDir|perm.Perm()))
	}
	return err
}

// Remove implements wake.Host.
func (t *FS) Remove(name string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	dir, last, n, err := t.walk(name, false)
	switch {
	case err != nil:
		return err
	case n == nil:
		return fs.ErrNotExist
	case dir == nil:
		return fs.ErrInvalid
	case len(n.children) > 0:
		return wake.ErrNotEmpty
	}
	return t.drop(dir, last)
}

// Rename implements wake.Host.
func (t *FS) Rename(oldPath, newPath string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	fromDir, fromName, n, err := t.walk(oldPath, false)
	if err == nil && n == nil {
		err = fs.ErrNotExist
	}
	if err != nil {
		return err
	}
	toDir, toName, old, err := t.walk(newPath, false)
	switch {
	case err != nil:
		return err
	case fromDir == nil || toDir == nil || within(n, toDir):
		return fs.ErrInvalid
	case old == n:
		return nil
	case old == nil:
	case old.attr.Mode.IsDir() && !n.attr.Mode.IsDir():
		return wake.ErrIsDir
	case !old.attr.Mode.IsDir() && n.attr.Mode.IsDir():
		return wake.ErrNotDir
	case len(old.children) > 0:
		return wake.ErrNotEmpty
	}
	if old != nil {
		if err := t.drop(toDir, toName); err != nil {
			return err
		}
	}
	t.add(toDir, toName, n)
	return t.drop(fromDir, fromName)
}

// within reports whether dir is n or below it.
func within(n, dir *node) bool {
	if n == dir {
		return true
	}
	for _, child := range n.children {
		if within(child, dir) {
			return true
		}
	}
	return false
}

// Symlink implements wake.Host.
func (t *FS) Symlink(target, name string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	dir, last, err := t.place(name)
	switch {
	case err != nil:
		return err
	case target == "":
		return fs.ErrNotExist
	case len(target) > maxTarget:
		return wake.ErrNameTooLong
	}
	n := t.newNode(fs.ModeSymlink | 0o777)
	n.target, n.attr.Size = target, int64(len(target))
	t.add(dir, last, n)
	return nil
}

// Readlink implements wake.Host.
func (t *FS) Readlink(name string) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.find(name, false)
	if err != nil {
		return "", err
	}
	if n.attr.Mode&fs.ModeSymlink == 0 {
		return "", fs.ErrInvalid
	}
	return n.target, nil
}

// Link implements wake.Host.
func (t *FS) Link(oldPath, newPath string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.find(oldPath, false)
	if err != nil {
		return err
	}
	if n.attr.Mode.IsDir() {
		return fs.ErrPermission
	}
	dir, last, err := t.place(newPath)
	if err == nil {
		t.add(dir, last, n)
	}
	return err
}

// SetAttr implements wake.Host.
func (t *FS) SetAttr(name string, ch wake.Change) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, err := t.find(name, true)
	if err != nil {
		return err
	}
	if ch.Size != nil {
		switch {
		case n.attr.Mode.IsDir():
			return wake.ErrIsDir
		case *ch.Size < 0:
			return fs.ErrInvalid
		case *ch.Size > t.o.MaxFile:
			return wake.ErrFileTooLarge
		}
		if err := n.resize(*ch.Size); err != nil {
			return err
		}
		t.touch(n)
	}
	if ch.Mode != nil {
		n.attr.Mode = n.attr.Mode.Type() | *ch.Mode&(fs.ModePerm|fs.ModeSetuid|fs.ModeSetgid|fs.ModeSticky)
		if n.acl != nil {
			n.acl.Chmod(uint32(ch.Mode.Perm()))
		}
	}
	if (ch.UID != nil || ch.GID != nil) && !n.attr.Mode.IsDir() {
		n.attr.Mode &^= fs.ModeSetuid | fs.ModeSetgid
	}
	if ch.UID != nil {
		n.attr.UID = *ch.UID
	}
	if ch.GID != nil {
		n.attr.GID = *ch.GID
	}
	if ch.AccessTime != nil {
		n.attr.AccessTime = *ch.AccessTime
	}
	if ch.ModTime != nil {
		n.attr.ModTime = *ch.ModTime
	}
	t.changed(n)
	return nil
}
