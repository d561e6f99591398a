package command

import (
	"io/fs"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// Mknod makes a socket or a named pipe in the program's state, where GnuPG looks for its agent. The
// kernel connects the ends. The Host never has the name, which ends with the program.
func (v *view) Mknod(_ <-chan struct{}, in *fuse.MknodIn, name string, out *fuse.EntryOut) fuse.Status {
	dir, kind := v.node(in.NodeId), in.Mode&unix.S_IFMT
	isOwnFolder := dir.isLayered() || v.layers.InState(dir.path())
	if !isOwnFolder || (kind != unix.S_IFSOCK && kind != unix.S_IFIFO) {
		return fuse.ENOSYS
	}
	if err := v.countOp(); err != nil {
		return v.status(err)
	}

	n := v.add(dir, name, v.emptyDir())
	n.attr.Mode, n.attr.Nlink = fs.FileMode(in.Mode&^in.Umask).Perm(), 1
	n.mountPoint, n.special = true, kind
	v.fillEntry(n, out)
	return fuse.OK
}
