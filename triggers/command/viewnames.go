package command

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/result"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// scriptDir is the directory of scripts. A program that could write there could deploy a function.
const scriptDir = "/triggers"

// mayChange guards every change to an existing file or directory.
func (n *node) mayChange() error {
	if !n.visible {
		return fs.ErrPermission
	}
	if n.program {
		return wake.ErrReadOnly
	}
	for _, e := range n.names {
		if script.Within(e.dir.below(e.name), scriptDir) {
			return wake.ErrReadOnly
		}
	}
	return nil
}

// mayName guards every new name, and returns its path. It creates the missing directories on the
// way, as the methods of wake.Context do.
func (v *view) mayName(dir *node, name string) (string, error) {
	p := dir.below(name)
	switch {
	case p == "":
		return "", fs.ErrNotExist
	case script.Within(p, scriptDir):
		return "", v.noteDenied(wake.ErrReadOnly, p)
	case v.layers.IsReserved(dir.path(), name):
		return "", fs.ErrPermission
	case !dir.visible && !v.scope.parents[dir.path()], v.isStrict() && !v.call.Host.MayLook(p):
		return "", v.refuse(p)
	}
	if err := v.countOp(); err != nil {
		return "", err
	}
	v.changes++
	if old := dir.children[name]; old != nil {
		return p, old.mayChange()
	}
	if err := v.makeWay(p); err != nil {
		return "", err
	}
	if !dir.visible && !v.scope.sees(dir.path(), name) {
		// It must not replace what it does not see.
		if _, err := v.call.Host.Stat(p, false); err == nil {
			return "", v.refuse(p)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	if dir.isLayered() {
		return p, v.layers.MakeUpper(dir.path())
	}
	return p, v.makeDir(dir)
}

// makeDir creates a directory in the Host if it is missing there.
func (v *view) makeDir(dir *node) error {
	if !dir.missing || len(dir.names) == 0 {
		return nil
	}
	if dir.standsFor != "" {
		dir.missing = false
		return v.context().MkdirAll(dir.standsFor)
	}
	if err := v.makeDir(dir.names[0].dir); err != nil {
		return err
	}
	if err := v.mkdirImplied(dir.path()); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	dir.missing = false
	return nil
}

// mkdirImplied creates a directory that the program takes for granted.
func (v *view) mkdirImplied(p string) error {
	return v.call.Host.MakeDir(p, len(v.from) > 0)
}

// newName calls create with the path of a new name, and replies with its node.
func (v *view) newName(h *fuse.InHeader, name string, out *fuse.EntryOut, create func(p string) error) fuse.Status {
	dir := h.NodeId
	p, err := v.mayName(v.node(dir), name)
	if err == nil {
		err = v.noteDenied(create(p), p)
	}
	if err != nil {
		return v.status(err)
	}
	a, err := v.call.Host.Stat(p, false)
	if err != nil {
		return v.status(err)
	}
	n := v.add(v.node(dir), name, a)
	n.visible, n.attr.Nlink = true, a.Nlink
	if !a.Mode.IsRegular() { // a new name of a file is a hard link
		n.created = true
		v.noteMaker(n, h)
	}
	v.guards.NoteNamed(n.fileID(), name, false)
	v.fillEntry(n, out)
	return fuse.OK
}

func (v *view) Mkdir(_ <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	status := v.newName(&in.InHeader, name, out, func(p string) error {
		perm, restore := v.useUmask(in.Mode, in.Umask)
		defer restore()
		return v.call.Host.Mkdir(p, perm)
	})
	if status.Ok() {
		v.noteMode(v.node(out.NodeId), fs.FileMode(in.Mode&^in.Umask))
	}
	return status
}

// Symlink creates only links that stay within what the program sees. They belong to the function's
// owner, so functions would follow them anywhere.
func (v *view) Symlink(_ <-chan struct{}, h *fuse.InHeader, target, name string, out *fuse.EntryOut) fuse.Status {
	mayLeadOut := path.IsAbs(target) || slices.Contains(strings.Split(target, "/"), "..")
	if mayLeadOut && v.hasTransients(v.node(h.NodeId)) {
		return v.addTransient(h, name, unix.S_IFLNK|0o777, target, out)
	}
	if mayLeadOut || !v.node(h.NodeId).visible {
		record(&v.misses.links, v.node(h.NodeId).below(name))
		v.noteRefused(v.node(h.NodeId).below(name))
		return fuse.EPERM
	}
	return v.newName(h, name, out, func(p string) error { return v.call.Host.Symlink(target, p) })
}

func (v *view) Link(_ <-chan struct{}, in *fuse.LinkIn, name string, out *fuse.EntryOut) fuse.Status {
	old := v.node(in.Oldnodeid)
	if old.mayChange() != nil || !old.attr.Mode.IsRegular() || old.path() == "" {
		return fuse.EPERM
	}
	if err := v.checkRead(old); err != nil {
		return v.status(err)
	}
	if old.lowerEntry() != nil || crossesWork(old.path(), v.node(in.NodeId).below(name)) {
		return fuse.EXDEV
	}
	return v.newName(&in.InHeader, name, out, func(p string) error {
		if old.created && len(v.from) > 0 { // a file with several names cannot change its owner
			if err := v.inherit(old); err != nil {
				return err
			}
		}
		return v.call.Host.Link(old.path(), p)
	})
}

// crossesWork reports whether just one of two paths is in the work folder.
func crossesWork(a, b string) bool {
	return script.Within(a, wake.WorkDir) != script.Within(b, wake.WorkDir)
}

// Readlink refuses a link that the Host would not follow, because the kernel is about to.
func (v *view) Readlink(_ <-chan struct{}, h *fuse.InHeader) ([]byte, fuse.Status) {
	n := v.node(h.NodeId)
	if n.mountPoint {
		v.usedMount = v.usedMount || n.target == "/"
		return []byte(n.target), fuse.OK
	}
	if n.path() == "" {
		return nil, fuse.ENOENT
	}
	if err := v.checkRead(n); err != nil {
		return nil, v.status(err)
	}
	if err := v.countOp(); err != nil {
		return nil, v.status(err)
	}
	if _, err := v.call.Host.Stat(n.path(), true); errors.Is(err, fs.ErrPermission) {
		return nil, fuse.EACCES
	}
	target, err := v.call.Host.Readlink(n.path())
	return []byte(target), v.status(err)
}

// mayRemove returns the node of a name that the program may remove or rename.
func (v *view) mayRemove(dir *node, name string) (*node, error) {
	n := dir.children[name]
	if n == nil {
		return nil, fs.ErrNotExist
	}
	if n.standsFor != "" {
		return nil, wake.ErrReadOnly
	}
	if err := n.mayChange(); err != nil {
		return nil, err
	}
	if err := v.countOp(); err != nil {
		return nil, err
	}
	v.changes++
	if err := v.holdSources(n); err != nil {
		return nil, err
	}
	if v.typed != nil {
		if err := v.copyUp(n); err != nil {
			return nil, err
		}
	}
	return n, v.makeDir(n)
}

func (v *view) Unlink(_ <-chan struct{}, h *fuse.InHeader, name string) fuse.Status {
	dir := v.node(h.NodeId)
	if dir.children[name].isTransient() {
		dir.remove(name)
		return fuse.OK
	}
	if v.typed.isInImage() && dir.children[name].holdsTransient() {
		return fuse.Status(unix.ENOTEMPTY)
	}

	n, err := v.mayRemove(dir, name)
	switch {
	case err != nil:
	case v.typed != nil && n.lowerEntry() != nil:
		if err = v.checkRead(n); err == nil {
			err = v.layers.RemoveLowerDir(dir.path(), name)
		}
	default:
		err = v.noteDenied(v.call.Host.Remove(dir.below(name)), dir.below(name))
	}
	if err != nil {
		return v.status(err)
	}

	v.noteRemoved(n, dir.below(name), true)
	dir.remove(name)
	return v.status(v.abort(v.layers.NoteGone(dir.path(), name)))
}

func (v *view) Rmdir(cancel <-chan struct{}, h *fuse.InHeader, name string) fuse.Status {
	return v.Unlink(cancel, h, name)
}

func (v *view) Rename(_ <-chan struct{}, in *fuse.RenameIn, oldName, newName string) fuse.Status {
	if in.Flags&^unix.RENAME_NOREPLACE != 0 { // the kernel has checked that one
		return fuse.EINVAL
	}
	from, to := v.node(in.NodeId), v.node(in.Newdir)
	switch {
	case crossesWork(from.below(oldName), to.below(newName)):
		return fuse.EXDEV
	case from.children[oldName].isTransient():
		return v.renameTransient(in, oldName, newName)
	case to.children[newName].isTransient():
		return v.replaceTransient(in, oldName, newName)
	case to.children[newName].holdsTransient():
		return fuse.Status(unix.ENOTEMPTY)
	}

	n, err := v.mayRemove(from, oldName)
	if err != nil {
		return v.status(err)
	}
	if err := v.checkRead(n); err != nil {
		return v.status(err)
	}
	// What leaves the state directory must be copied, so that all of it becomes a result. So must a
	// directory of a lower layer.
	leavesState := !n.created && v.layers.InState(n.path()) && !v.layers.InState(v.layers.Upper(to.path()))
	if leavesState || n.isLayered() {
		return fuse.EXDEV
	}
	if n.attr.Mode&fs.ModeSymlink != 0 && !to.visible { // it would lead to what is hidden there
		return fuse.EPERM
	}
	if old := to.children[newName]; old != nil {
		if old.attr.Mode.IsDir() && old.lowerEntry() != nil {
			return fuse.Status(unix.ENOTEMPTY)
		}
		if err := v.copyUp(old); err != nil {
			return v.status(err)
		}
	}
	p, err := v.mayName(to, newName)
	if err == nil {
		err = v.holdSources(to.children[newName])
	}
	if err == nil {
		err = v.call.Host.RenameItself(from.below(oldName), p)
		if errors.Is(err, result.ErrUnguarded) { // mv then makes a copy, which becomes a result
			return fuse.EXDEV
		}
		err = v.noteDenied(err, p, from.below(oldName))
	}
	if err != nil {
		return v.status(err)
	}

	if old := to.children[newName]; old != nil {
		err = v.abort(v.guards.Lift(old.fileID(), old.place()))
	}
	v.noteRemoved(n, from.below(oldName), false)
	v.guards.NoteNamed(n.fileID(), newName, !n.created && !v.layers.InState(n.path()))
	n.inResults = n.inResults || to.inResults
	from.unlink(oldName)
	to.remove(newName)
	to.link(newName, n)
	return v.status(errors.Join(err, v.abort(v.layers.NoteGone(from.path(), oldName))))
}

// A listing is an open directory. It holds one page of entries, so a large directory takes no more
// memory than a small one.
type listing struct {
	dir   *node
	page  []fuse.DirEntry
	first uint64          // the offset of the page
	local map[string]bool // the names on the first page
	after string          // the last name that the Host has listed
	done  bool            // the page is the last
}

// pageSize is how many entries are asked of the Host at once.
const pageSize = 1000

func (v *view) OpenDir(_ <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	if len(v.listings) >= maxOpen {
		return fuse.Status(unix.EMFILE)
	}
	if n := v.node(in.NodeId); v.guards.Of(n.fileID()).IsMissing() {
		return v.status(v.checkRead(n))
	}
	if err := v.enterFixed(v.node(in.NodeId)); err != nil {
		return v.status(err)
	}
	v.noteSightedList(in.Pid, v.node(in.NodeId))
	v.handles++
	v.listings[v.handles], out.Fh = &listing{dir: v.node(in.NodeId)}, v.handles
	return fuse.OK
}

func (v *view) ReleaseDir(in *fuse.ReleaseIn) { delete(v.listings, in.Fh) }

func (v *view) ReadDir(_ <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	l := v.listings[in.Fh]
	if l.local == nil || in.Offset == 0 || in.Offset < l.first {
		v.rewind(l)
	}
	for in.Offset >= l.first+uint64(len(l.page)) && !l.done {
		if err := v.nextPage(l); err != nil {
			return v.status(err)
		}
	}
	for at := in.Offset; at-l.first < uint64(len(l.page)); at++ {
		e := l.page[at-l.first]
		e.Off = at + 1
		if !out.AddDirEntry(e) {
			break
		}
	}
	return fuse.OK
}

// rewind makes the first page of a listing: the entries that the Host does not list. A directory
// that is only on the way to the scope has just the entries that are known already.
func (v *view) rewind(l *listing) {
	dir := l.dir
	for name := range v.scope.routes[dir.path()] {
		_, _ = v.find(dir, name) // what cannot be looked up is not listed
	}
	*l = listing{dir: dir, local: map[string]bool{}, done: !dir.visible || dir.path() == ""}
	if !dir.visible {
		record(&v.misses.listed, dir.path())
	}
	for _, name := range v.layers.LowerNames(dir.path()) {
		_, _ = v.find(dir, name)
	}
	if own := v.ownFilesIn(dir); own != "" {
		lower, _ := v.layers.ListLower(own)
		for name := range lower {
			_, _ = v.find(dir, name)
		}
	}
	v.findLinks(dir)
	l.page = []fuse.DirEntry{{Name: ".", Mode: unix.S_IFDIR}, {Name: "..", Mode: unix.S_IFDIR}}
	for _, name := range slices.Sorted(maps.Keys(dir.children)) {
		if n := dir.children[name]; l.done || n.missing || n.mountPoint || n.standsFor != "" || n.lowerEntry() != nil {
			l.page, l.local[name] = append(l.page, fuse.DirEntry{Name: name, Mode: n.fileType()}), true
		}
	}
}

func (v *view) nextPage(l *listing) error {
	if err := v.countOp(); err != nil {
		return err
	}
	v.noteRead(l.dir)
	p, mayLack := v.layers.Upper(l.dir.path()), l.dir.missing || l.dir.isLayered()
	attrs, err := v.call.Host.ReadDir(p, l.after, pageSize)
	if err != nil && !(mayLack && errors.Is(err, fs.ErrNotExist)) {
		return err
	}
	l.first, l.page, l.done = l.first+uint64(len(l.page)), l.page[:0], len(attrs) == 0
	for _, a := range attrs {
		l.after = a.Name
		if !l.local[a.Name] && !v.layers.IsReserved(l.dir.path(), a.Name) {
			l.page = append(l.page, fuse.DirEntry{Name: a.Name, Mode: fileType(a.Mode)})
		}
	}
	return nil
}
