package host

import (
	"context"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Every operation of a call walks its path from the root, and on another node than the leader each
// name is a round trip. A cache answers two kinds of request itself:
//
//   - Those about inodes that the call has made. Nothing else can see or change them.
//   - Lookups of directories. Their names are preconditions of the call, but their modes and owners
//     are not. So they are kept only for a moment, and results never get their permissions from
//     them; see Host.presentTrail.
//
// The size, times and link count that a lookup returns for a directory may be outdated.

// directoryAge is how long a call uses what it knows of a directory that it has not made.
const directoryAge = 100 * time.Millisecond

// maxFiles is how many of its own files a call remembers the attributes of.
const maxFiles = 4096

// A dentry is a name in a directory. The zero value stands for the root.
type dentry struct {
	dir  fs.Ino
	name string
}

// A cache is a transaction that remembers what it has returned.
type cache struct {
	fs.Speculation
	uid uint32 // of the call

	dirs    map[dentry]fs.Attr // that the call has not made
	dirsAge time.Time

	made     map[fs.Ino]fs.Attr
	files    []fs.Ino          // those in made that are no directories, oldest first
	names    map[dentry]fs.Ino // of inodes that the call has made
	complete map[fs.Ino]bool   // directories whose entries are all in names
}

func newCache(spec fs.Speculation, uid uint32) *cache {
	return &cache{
		Speculation: spec, uid: uid, dirs: map[dentry]fs.Attr{},
		made: map[fs.Ino]fs.Attr{}, names: map[dentry]fs.Ino{}, complete: map[fs.Ino]bool{},
	}
}

// forgetDirs makes the next lookups return what others have changed.
func (c *cache) forgetDirs() { clear(c.dirs) }

func (c *cache) forgetAll() {
	c.forgetDirs()
	clear(c.made)
	clear(c.names)
	clear(c.complete)
}

// root returns the root directory, for the start of a walk.
func (c *cache) root(ctx context.Context) (fs.Attr, error) {
	return c.lookupDir(dentry{}, func() (fs.Attr, error) { return c.Speculation.GetAttr(ctx, fs.RootIno) })
}

// Lookup implements fs.Speculation.
func (c *cache) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	at := dentry{dir, name}
	ino, named := c.names[at]
	if a, ok := c.made[ino]; ok {
		return a, nil
	}

	// Names with a dot may be special, and the metadata has an error of its own for long ones.
	isOrdinary := name != "" && !strings.HasPrefix(name, ".") && len(name) <= fs.MaxName
	if !named && c.complete[dir] && isOrdinary {
		return fs.Attr{}, fs.E("lookup", fs.KindNotFound, name, nil)
	}
	return c.lookupDir(at, func() (fs.Attr, error) { return c.Speculation.Lookup(ctx, dir, name) })
}

// lookupDir returns a directory that it remembers, or else the result of fetch.
func (c *cache) lookupDir(at dentry, fetch func() (fs.Attr, error)) (fs.Attr, error) {
	if time.Since(c.dirsAge) > directoryAge {
		c.forgetDirs()
		c.dirsAge = time.Now()
	}
	if a, ok := c.dirs[at]; ok {
		return a, nil
	}

	a, err := fetch()
	if err == nil && a.IsDir() {
		c.dirs[at] = a
	}
	return a, err
}

// GetAttr implements fs.Speculation.
func (c *cache) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	if a, ok := c.made[ino]; ok && !a.IsDir() {
		return a, nil
	}
	return c.Speculation.GetAttr(ctx, ino)
}

// Propose implements fs.Speculation.
func (c *cache) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	res, err := c.Speculation.Propose(ctx, tx, wait)
	switch {
	case err == nil && len(tx.Ops) == 1:
		c.follow(tx.Ops[0], &res.Ops[0].Attr)
	case err == nil || fs.Undecided(err):
		c.forgetAll()
	}
	return res, err
}

// follow applies an operation that has succeeded, with the attributes that it has returned.
func (c *cache) follow(op fs.Op, a *fs.Attr) {
	switch op := op.(type) {
	case *fs.Create:
		c.names[dentry{op.Parent, op.Name}] = a.Ino
		c.remember(a)
	case *fs.Commit:
		c.update(a)
	case *fs.SetAttr:
		c.update(a)
	case *fs.SetXattr:
		if before, ok := c.made[op.Ino]; !ok || before.IsDir() { // an ACL may close a directory
			c.forgetAll()
		}
		delete(c.made, op.Ino)
	case *fs.Clone:
		delete(c.made, op.Dst)
	case *fs.Unlink:
		c.forgetName(dentry{op.Parent, op.Name})
	case *fs.Rename:
		c.forgetName(dentry{op.Parent, op.Name})
		c.forgetName(dentry{op.NewParent, op.NewName})
		delete(c.complete, op.NewParent)
		if op.Exchange || op.Whiteout != 0 {
			c.forgetAll()
		}
	default:
		c.forgetAll()
	}
}

// remember adds an inode that the call has made. Of the files it keeps only the latest.
func (c *cache) remember(a *fs.Attr) {
	c.made[a.Ino] = *a
	if a.IsDir() {
		c.complete[a.Ino] = c.maySearch(a)
		return
	}

	c.files = append(c.files, a.Ino)
	if len(c.files) > maxFiles {
		delete(c.made, c.files[0])
		c.files = c.files[1:]
	}
}

// maySearch reports whether the call surely may look into a directory.
func (c *cache) maySearch(dir *fs.Attr) bool {
	return c.uid == 0 || dir.UID == c.uid && dir.Mode&0o100 != 0
}

func (c *cache) update(a *fs.Attr) {
	if _, ok := c.made[a.Ino]; ok {
		c.made[a.Ino] = *a
	} else if a.IsDir() {
		c.forgetDirs()
	}

	if a.IsDir() && !c.maySearch(a) {
		c.forgetAll()
	}
}

// forgetName forgets a name, and the inode that had it, whose times and links change with it.
func (c *cache) forgetName(at dentry) {
	delete(c.made, c.names[at])
	delete(c.names, at)
	delete(c.dirs, at)
}
