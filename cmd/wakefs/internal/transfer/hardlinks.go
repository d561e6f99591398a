package transfer

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// This file preserves hard links. A file is copied under the first of its names that the walk
// finds, and the other names are linked to the copy afterwards.

// fileID identifies a local file.
type fileID struct{ dev, ino uint64 }

// dentry is a name in a wakefs directory.
type dentry struct {
	dir  fs.Ino
	name string
}

// pendingLink is a hard link to create once the file is copied.
type pendingLink struct {
	src       string // a local path
	first, as dentry
	existing  fs.Ino // the inode that has the name now, or 0
}

// deferLink reports whether the file was already seen under another name, and if so queues a hard
// link.
func (p *put) deferLink(src string, st *unix.Stat_t, as dentry, existing fs.Ino) bool {
	if st.Nlink < 2 {
		return false
	}
	id := fileID{st.Dev, st.Ino}
	first, ok := p.into[id]
	if !ok {
		p.into[id] = as
		return false
	}
	p.names = append(p.names, pendingLink{src, first, as, existing})
	return true
}

// link creates a hard link to a copied file.
func (p *put) link(n pendingLink) error {
	a, err := p.Client.Lookup(p.ctx, n.first.dir, n.first.name)
	if err != nil {
		return fmt.Errorf("it is a hard link to %s, which was not copied: %w", n.first.name, err)
	}
	if a.Ino == n.existing {
		p.Same.Add(1)
		return nil
	}
	var ops []fs.Op
	if n.existing != 0 {
		ops = append(ops, &fs.Unlink{Parent: n.as.dir, Name: n.as.name})
	}
	ops = append(ops, &fs.Link{Ino: a.Ino, Parent: n.as.dir, Name: n.as.name})
	if _, err = p.Client.Meta().Propose(p.ctx, &fs.Tx{Cred: p.Cred, Check: true, Ops: ops}, fs.Accepted); err == nil {
		p.copied(0)
	}
	return err
}

// links creates all queued hard links and waits until they are durable.
func (p *put) links() error {
	if len(p.names) == 0 {
		return nil
	}
	for _, n := range p.names {
		p.do(p.ctx, n.src, func() error { return p.link(n) })
	}
	p.busy.Wait()
	return p.Client.Meta().Sync(p.ctx)
}

// deferLink reports whether the file was already seen under another name, and if so queues a hard
// link.
func (g *get) deferLink(a fs.Attr, dst string) bool {
	if a.Nlink < 2 {
		return false
	}
	first, ok := g.out[a.Ino]
	if !ok {
		g.out[a.Ino] = dst
		return false
	}
	g.names = append(g.names, func() { g.fail(g.ctx, dst, g.hardLink(a, first, dst)) })
	return true
}

// hardLink links dst to a copied file, or copies the file again if the link cannot be created
// there.
func (g *get) hardLink(a fs.Attr, first, dst string) error {
	was, err := os.Lstat(first)
	if err != nil {
		return fmt.Errorf("it is a hard link to a file that was not copied: %w", err)
	}
	if now, err := os.Lstat(dst); err == nil {
		if os.SameFile(was, now) {
			g.Same.Add(1)
			return nil
		}
		if err := os.Remove(dst); err != nil {
			return err
		}
	}
	err = os.Link(first, dst)
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EMLINK) ||
		errors.Is(err, unix.EXDEV) {
		return g.file(a, dst)
	}
	if err == nil {
		g.copied(0)
	}
	return err
}
