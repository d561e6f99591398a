package waketest

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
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

// Host is an in-memory wake.Host. It behaves as a cluster does for a function owned by root: it
// checks no permissions. All files initially belong to user 1000, whose symbolic links count as the
// function's own; use [Host.Lchown] to make links of other users. A Host is safe for concurrent
// use.
type Host struct {
	// Serve handles the script's HTTP requests; if it is nil, they are refused. Secrets holds the
	// values for Context.Secret. Set both before the handler runs.
	Serve   func(r wake.Request) (wake.Response, error)
	Secrets map[string]string
	// Run stands in for the programs that the script runs; if it is nil, they are refused. It can
	// use the command's streams and change the World's files, and returns the program's exit code.
	Run func(cmd *wake.Cmd) (exitCode int)
	// Accept is the server for each connection that the script dials; if it is nil, they are refused.
	// It runs in a goroutine, and hangs up by returning. The script's Close waits for that.
	Accept func(p *Peer)

	now func() time.Time

	mu      sync.Mutex // guards the tree below root and lastIno
	root    *node
	lastIno uint64
}

var (
	_ wake.Host     = (*Host)(nil)
	_ wake.Outbound = (*Host)(nil)
	_ wake.Commands = (*Host)(nil)
	_ wake.Dialer   = (*Host)(nil)
)

// RunCommand implements wake.Commands by calling Run.
func (h *Host) RunCommand(cmd *wake.Cmd) (wake.Exit, error) {
	if h.Run == nil {
		return wake.Exit{}, fmt.Errorf("a test runs no programs; set waketest.Host.Run: %w", fs.ErrPermission)
	}
	return wake.Exit{Code: h.Run(cmd)}, nil
}

// HTTP implements wake.Outbound by calling Serve.
func (h *Host) HTTP(_ context.Context, r wake.Request) (wake.Response, error) {
	if h.Serve == nil {
		return wake.Response{}, fmt.Errorf("%s %s: no HTTP handler; set waketest.Host.Serve: %w",
			r.Method, r.URL, fs.ErrPermission)
	}
	return h.Serve(r)
}

// Secret implements wake.Outbound.
func (h *Host) Secret(name string) (string, error) {
	if v, ok := h.Secrets[name]; ok {
		return v, nil
	}
	return "", fmt.Errorf("secret %s is not set; add it to waketest.Host.Secrets: %w", name, fs.ErrNotExist)
}

// node is one inode; hard links share it.
type node struct {
	attr     wake.Attr
	data     []byte           // of a regular file
	target   string           // of a symbolic link
	children map[string]*node // of a directory
	xattrs   map[string][]byte
	acl      acl.List // of a result whose mode cannot say who may use it; otherwise nil
}

// NewHost returns a Host that holds the given files, a map from absolute paths to contents. A path
// that ends in a slash is a directory. now supplies file timestamps; if it is nil, they are all
// [Time].
func NewHost(files map[string]string, now func() time.Time) *Host {
	if now == nil {
		now = func() time.Time { return Time }
	}
	h := &Host{now: now}
	h.root = h.newNode(fs.ModeDir | 0o755)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		h.put(name, files[name])
	}
	return h
}

// put creates a file or directory with its parents, for NewHost.
func (h *Host) put(name, data string) {
	dir := h.root
	parts := strings.Split(strings.Trim(path.Clean("/"+name), "/"), "/")
	for i, part := range parts {
		if part == "" {
			return
		}
		child := dir.children[part]
		if child == nil {
			mode := fs.ModeDir | 0o755
			if i == len(parts)-1 && !strings.HasSuffix(name, "/") {
				mode = 0o644
			}
			child = h.newNode(mode)
			h.add(dir, part, child)
		}
		dir = child
	}
	dir.data = []byte(data)
	dir.attr.Size = int64(len(data))
}

func (h *Host) newNode(mode fs.FileMode) *node {
	h.lastIno++
	now := h.now()
	n := &node{attr: wake.Attr{
		Mode: mode, Ino: h.lastIno, UID: owner, GID: owner,
		ModTime: now, AccessTime: now, ChangeTime: now,
	}}
	if mode.IsDir() {
		n.children = map[string]*node{}
	}
	return n
}

func (h *Host) add(dir *node, name string, n *node) {
	dir.children[name] = n
	n.attr.Nlink++
	h.changed(n)
	h.touch(dir)
}

func (h *Host) drop(dir *node, name string) {
	n := dir.children[name]
	n.attr.Nlink--
	h.changed(n)
	delete(dir.children, name)
	h.touch(dir)
}

// touch records a change to n's contents, and changed records any change to n.
func (h *Host) touch(n *node) {
	n.attr.ModTime = h.now()
	h.changed(n)
	n.attr.DataVersion = n.attr.Version
}

func (h *Host) changed(n *node) {
	n.attr.Version++
	n.attr.ChangeTime = h.now()
}

// info returns the attributes of n as a function sees them under the given name.
func (n *node) info(name string) wake.Attr {
	a := n.attr
	a.Name = name
	if a.Mode.IsDir() {
		a.Nlink, a.Size = 2, dirSize
		for _, child := range n.children {
			if child.attr.Mode.IsDir() {
				a.Nlink++
			}
		}
	}
	return a
}

// find resolves a path that must exist.
func (h *Host) find(name string, follow bool) (*node, error) {
	_, _, n, err := h.walk(name, follow)
	if err == nil && n == nil {
		err = fs.ErrNotExist
	}
	return n, err
}

// place resolves a path that must not exist yet.
func (h *Host) place(name string) (dir *node, last string, err error) {
	dir, last, n, err := h.walk(name, false)
	if err == nil && n != nil {
		err = fs.ErrExist
	}
	return dir, last, err
}

// Stat implements wake.Host.
func (h *Host) Stat(name string, follow bool) (wake.Attr, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, err := h.find(name, follow)
	if err != nil {
		return wake.Attr{}, err
	}
	return n.info(path.Base(name)), nil
}

// ReadDir implements wake.Host.
func (h *Host) ReadDir(name, after string, limit int) ([]wake.Attr, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, err := h.find(name, true)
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
func (h *Host) Mkdir(name string, perm fs.FileMode) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	dir, last, err := h.place(name)
	if err == nil {
		h.add(dir, last, h.newNode(fs.ModeDir|perm.Perm()))
	}
	return err
}

// Remove implements wake.Host.
func (h *Host) Remove(name string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	dir, last, n, err := h.walk(name, false)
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
	h.drop(dir, last)
	return nil
}

// Rename implements wake.Host.
func (h *Host) Rename(oldPath, newPath string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	fromDir, fromName, n, err := h.walk(oldPath, false)
	if err == nil && n == nil {
		err = fs.ErrNotExist
	}
	if err != nil {
		return err
	}
	toDir, toName, old, err := h.walk(newPath, false)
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
		h.drop(toDir, toName)
	}
	h.add(toDir, toName, n)
	h.drop(fromDir, fromName)
	return nil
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
func (h *Host) Symlink(target, name string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	dir, last, err := h.place(name)
	switch {
	case err != nil:
		return err
	case target == "":
		return fs.ErrNotExist
	case len(target) > maxTarget:
		return wake.ErrNameTooLong
	}
	n := h.newNode(fs.ModeSymlink | 0o777)
	n.target, n.attr.Size = target, int64(len(target))
	h.add(dir, last, n)
	return nil
}

// Readlink implements wake.Host.
func (h *Host) Readlink(name string) (string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, err := h.find(name, false)
	if err != nil {
		return "", err
	}
	if n.attr.Mode&fs.ModeSymlink == 0 {
		return "", fs.ErrInvalid
	}
	return n.target, nil
}

// Link implements wake.Host.
func (h *Host) Link(oldPath, newPath string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, err := h.find(oldPath, false)
	if err != nil {
		return err
	}
	if n.attr.Mode.IsDir() {
		return fs.ErrPermission
	}
	dir, last, err := h.place(newPath)
	if err == nil {
		h.add(dir, last, n)
	}
	return err
}

// SetAttr implements wake.Host.
func (h *Host) SetAttr(name string, ch wake.Change) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, err := h.find(name, true)
	if err != nil {
		return err
	}
	if ch.Size != nil {
		switch {
		case n.attr.Mode.IsDir():
			return wake.ErrIsDir
		case *ch.Size < 0:
			return fs.ErrInvalid
		case *ch.Size > maxFile:
			return wake.ErrFileTooLarge
		}
		n.resize(*ch.Size)
		h.touch(n)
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
	h.changed(n)
	return nil
}

// GetXattr implements wake.Host.
func (h *Host) GetXattr(name, attr string) ([]byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, err := h.find(name, true)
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
func (h *Host) SetXattr(name, attr string, value []byte, flag wake.XattrFlag) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, err := h.find(name, true)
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
	h.changed(n)
	return nil
}

// ListXattr implements wake.Host.
func (h *Host) ListXattr(name string) ([]string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, err := h.find(name, true)
	if err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(n.xattrs)), nil
}

// RemoveXattr implements wake.Host.
func (h *Host) RemoveXattr(name, attr string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, err := h.find(name, true)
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
	h.changed(n)
	return nil
}

// Open implements wake.Host.
func (h *Host) Open(name string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	dir, last, n, err := h.walk(name, true)
	if _, _, link, no := h.walk(name, false); no == nil && link != nil &&
		flag&(wake.OpenCreate|wake.OpenExcl) == wake.OpenCreate|wake.OpenExcl {
		err = fs.ErrExist // including a dangling symbolic link
	}
	switch {
	case err != nil:
		return nil, wake.Attr{}, err
	case n == nil && flag&wake.OpenCreate == 0:
		return nil, wake.Attr{}, fs.ErrNotExist
	case n == nil:
		n = h.newNode(perm.Perm())
		h.add(dir, last, n)
	case n.attr.Mode.IsDir():
		return nil, wake.Attr{}, wake.ErrIsDir
	case !n.attr.Mode.IsRegular():
		return nil, wake.Attr{}, fs.ErrInvalid
	case flag&wake.OpenTrunc != 0:
		n.resize(0)
		h.touch(n)
	}
	return &file{h: h, n: n, flag: flag}, n.info(path.Base(name)), nil
}

// maxFile is the maximum file size in bytes. It is low because files are held in memory.
const maxFile = 1 << 30

func (n *node) resize(size int64) {
	if size <= int64(len(n.data)) {
		n.data = n.data[:size:size]
	} else {
		n.data = append(n.data, make([]byte, size-int64(len(n.data)))...)
	}
	n.attr.Size = size
}

type file struct {
	h    *Host
	n    *node
	flag wake.OpenFlag
	// written makes Close increase the version: in a cluster, writes become visible only then.
	written bool
}

func (f *file) ReadAt(p []byte, off int64) (int, error) {
	f.h.mu.Lock()
	defer f.h.mu.Unlock()
	if f.flag&wake.OpenRead == 0 {
		return 0, fs.ErrPermission
	}
	if off < 0 {
		return 0, fs.ErrInvalid
	}
	if off >= int64(len(f.n.data)) {
		return 0, io.EOF
	}
	n := copy(p, f.n.data[off:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	f.h.mu.Lock()
	defer f.h.mu.Unlock()
	switch {
	case f.flag&wake.OpenWrite == 0:
		return 0, fs.ErrPermission
	case off < 0:
		return 0, fs.ErrInvalid
	case off+int64(len(p)) > maxFile:
		return 0, wake.ErrFileTooLarge
	}
	if end := off + int64(len(p)); end > int64(len(f.n.data)) {
		f.n.resize(end)
	}
	copy(f.n.data[off:], p)
	f.n.attr.ModTime, f.written = f.h.now(), true
	return len(p), nil
}

func (f *file) Close() error {
	f.h.mu.Lock()
	defer f.h.mu.Unlock()
	if f.written {
		f.h.changed(f.n)
		f.n.attr.DataVersion = f.n.attr.Version
	}
	return nil
}
