package transfer

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// A file with several names (hard links) is copied by the first that is met. Its copy gets the others when it is there.

// number is a local file's.
type number struct{ dev, ino uint64 }

// place is a name in a directory of the file system.
type place struct {
	dir  fs.Ino
	name string
}

// alias is another name that a copied file is to get.
type alias struct {
	src       string // a local path
	first, as place
	there     fs.Ino // what has the name now, or 0
}

// again tells whether a file was met before by another name, and notes this one then.
func (p *put) again(src string, st *unix.Stat_t, as place, there fs.Ino) bool {
	if st.Nlink < 2 {
		return false
	}
	id := number{st.Dev, st.Ino}
	first, ok := p.into[id]
	if !ok {
		p.into[id] = as
		return false
	}
	p.names = append(p.names, alias{src, first, as, there})
	return true
}

// link gives a copied file another name.
func (p *put) link(n alias) error {
	a, err := p.Client.Lookup(p.ctx, n.first.dir, n.first.name)
	if err != nil {
		return fmt.Errorf("its other name, %s, was not copied: %w", n.first.name, err)
	}
	if a.Ino == n.there {
		p.Same.Add(1)
		return nil
	}
	var ops []fs.Op
	if n.there != 0 {
		ops = append(ops, &fs.Unlink{Parent: n.as.dir, Name: n.as.name})
	}
	ops = append(ops, &fs.Link{Ino: a.Ino, Parent: n.as.dir, Name: n.as.name})
	if _, err = p.Client.Meta().Propose(p.ctx, &fs.Tx{Cred: p.Cred, Check: true, Ops: ops}, fs.Accepted); err == nil {
		p.copied(0)
	}
	return err
}

// links gives copied files their other names, durably.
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

// again tells whether a file was met before by another name, and notes this one then.
func (g *get) again(a fs.Attr, dst string) bool {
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

// hardLink gives a copied file another name, or copies it again where files have only one.
func (g *get) hardLink(a fs.Attr, first, dst string) error {
	was, err := os.Lstat(first)
	if err != nil {
		return fmt.Errorf("its other name was not copied: %w", err)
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
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EMLINK) || errors.Is(err, unix.EXDEV) {
		return g.file(a, dst)
	}
	if err == nil {
		g.copied(0)
	}
	return err
}
