package command

import (
	"io/fs"
	"maps"
	"slices"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// A transient file is one that no commit can have: a socket, a named pipe, or a symbolic link that
// may lead out of its folder. Only the view has its name, which ends with the program. The kernel
// connects the ends, and follows a link within the sandbox.

// Mknod makes a socket or a named pipe in a container's volume, or in the program's state, where
// GnuPG looks for its agent.
func (v *view) Mknod(_ <-chan struct{}, in *fuse.MknodIn, name string, out *fuse.EntryOut) fuse.Status {
	dir, kind := v.node(in.NodeId), in.Mode&unix.S_IFMT
	isAllowed := dir.isLayered() || v.layers.InState(dir.path()) || v.hasTransients(dir)
	if !isAllowed || (kind != unix.S_IFSOCK && kind != unix.S_IFIFO) {
		return fuse.ENOSYS
	}
	return v.addTransient(&in.InHeader, name, kind|in.Mode&^in.Umask, "", out)
}

// hasTransients reports whether a directory is in a volume of a container.
func (v *view) hasTransients(dir *node) bool { return v.typed.isInImage() && dir.visible }

// addTransient takes a mode with the type bits, and the target of a link.
func (v *view) addTransient(h *fuse.InHeader, name string, mode uint32, target string, out *fuse.EntryOut) fuse.Status {
	if err := v.countOp(); err != nil {
		return v.status(err)
	}

	n := v.add(v.node(h.NodeId), name, v.emptyDir())
	n.attr.Mode, n.attr.Nlink, n.attr.Size = fs.FileMode(mode).Perm(), 1, int64(len(target))
	n.mountPoint, n.special, n.target = true, mode&unix.S_IFMT, target
	v.noteMaker(n, h)
	v.fillEntry(n, out)
	return fuse.OK
}

// isTransient may be called for nil.
func (n *node) isTransient() bool { return n != nil && n.special != 0 }

// holdsTransient reports whether a directory is not empty, although the Host may find it so. n may
// be nil.
func (n *node) holdsTransient() bool {
	return n != nil && slices.ContainsFunc(slices.Collect(maps.Values(n.children)), (*node).isTransient)
}

// renameTransient gives a transient file another name, in place of the file that has that.
func (v *view) renameTransient(in *fuse.RenameIn, oldName, newName string) fuse.Status {
	from, to := v.node(in.NodeId), v.node(in.Newdir)
	if !v.hasTransients(to) {
		return fuse.EACCES
	}
	if to.children[newName] != nil {
		if status := v.Unlink(nil, &fuse.InHeader{NodeId: in.Newdir}, newName); !status.Ok() {
			return status
		}
	}

	n := from.children[oldName]
	from.unlink(oldName)
	to.link(newName, n)
	return fuse.OK
}

// replaceTransient renames a file of the Host to the name of a transient one.
func (v *view) replaceTransient(in *fuse.RenameIn, oldName, newName string) fuse.Status {
	to := v.node(in.Newdir)
	old := to.children[newName]
	to.unlink(newName)

	status := v.Rename(nil, in, oldName, newName)
	if !status.Ok() && to.children[newName] == nil {
		to.link(newName, old)
	}
	return status
}

// leftLinks returns the transient links that still have a name.
func (v *view) leftLinks() (paths []string) {
	for _, n := range v.nodes[1:] {
		if n.special == unix.S_IFLNK && n.path() != "" {
			paths = append(paths, n.path())
		}
	}
	return paths
}
