package model

import (
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// An inode is a file of wakefs that the world has or had.
type inode struct {
	last      *entry
	lastIn    tree   // the newest tree that has it
	successor *inode // has replaced it, as when an editor saves
	implied   bool   // an upload has made this folder
	// fd keeps its twin, so that the kernel can judge its last permissions after it is deleted.
	fd      int
	twinIno uint64
}

// lastSuccessor follows the saves of a file for as long as its owner stays the same.
func (n *inode) lastSuccessor() *inode {
	for n.successor != nil && n.successor.last.uid == n.last.uid {
		n = n.successor
	}
	return n
}

// keep makes a file the inode's twin.
func (n *inode) keep(name string, ino uint64) error {
	if n.twinIno == ino {
		return nil
	}
	err := n.close()
	if err != nil {
		return err
	}
	n.fd, err = unix.Open(name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err == nil {
		n.twinIno = ino
	}
	return err
}

func (n *inode) close() error {
	if n.twinIno == 0 {
		return nil
	}
	n.twinIno = 0
	return unix.Close(n.fd)
}

// permits asks the kernel about the calling thread.
func (n *inode) permits(mask uint32) bool {
	return unix.Faccessat2(n.fd, "", mask, unix.AT_EMPTY_PATH|unix.AT_EACCESS) == nil
}

// askKernel notes who can read each entry of the tree, and keeps the inodes of its twin.
func (w *world) askKernel(twin tree) error {
	for p, e := range w.tree {
		if w.inodes[e.ino] == nil {
			w.inodes[e.ino] = &inode{}
		}
		n := w.inodes[e.ino]
		n.last = e
		n.lastIn = w.tree
		n.successor = nil
		err := n.keep(filepath.Join(w.twin, p), twin[p].ino)
		if err != nil {
			return err
		}
	}
	for _, u := range users {
		err := u.do(func() error {
			for p, e := range w.tree {
				if w.permitsNow(w.tree, p) {
					e.readers = append(e.readers, u)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// permitsNow reports whether the calling thread could read a path of a tree, if that file and its
// folders had their latest permissions.
func (w *world) permitsNow(t tree, p string) bool {
	closed := func(dir string) bool { return !w.inodes[t[dir].ino].permits(unix.X_OK) }
	return w.inodes[t[p].ino].permits(unix.R_OK) && !slices.ContainsFunc(above(p), closed)
}
