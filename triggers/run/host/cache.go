package host

import (
	"context"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Every operation of a call walks its path from the root, and on another node than the leader each
// name is a round trip. A cache answers three kinds of request itself:
//
//   - Those about inodes that the call has made. Nothing else can see or change them.
//   - Lookups of directories. Their names are preconditions of the call, but their modes and owners
//     are not. So they are kept only for a moment, and results never get their permissions from
//     them; see Host.presentTrail.
//   - Lookups of other files and of missing names, until the call's next change. Both are
//     preconditions, so a call that has missed a change cannot commit. They too are kept only for a
//     moment, or a call that waits for a file would not see it come.
//
// The size, times and link count that a lookup returns for a directory may be outdated. GetAttr of
// a file that the call has not made always asks the leader, since it tells of writers.

// maxAge is how long a call uses what it knows of an inode that it has not made.
const maxAge = 100 * time.Millisecond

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

	remote fs.RemoteSpeculation // nil if a whole path is no cheaper than its names

	// What the call has not made.
	since  time.Time
	dirs   map[dentry]fs.Attr
	others map[dentry]fs.Attr // the zero Attr stands for a missing name
	attrs  map[fs.Ino]fs.Attr // of both, if the call has changed nothing since their lookup

	made     map[fs.Ino]fs.Attr
	files    []fs.Ino          // those in made that are no directories, oldest first
	names    map[dentry]fs.Ino // of inodes that the call has made
	complete map[fs.Ino]bool   // directories whose entries are all in names
}

func newCache(spec fs.Speculation, uid uint32) *cache {
	return &cache{
		Speculation: spec, uid: uid, dirs: map[dentry]fs.Attr{},
		others: map[dentry]fs.Attr{}, attrs: map[fs.Ino]fs.Attr{},
		made: map[fs.Ino]fs.Attr{}, names: map[dentry]fs.Ino{}, complete: map[fs.Ino]bool{},
	}
}

// forgetLookups makes the next lookups return what others have changed.
func (c *cache) forgetLookups() {
	clear(c.dirs)
	c.forgetAttrs()
}

// forgetAttrs forgets what any change may outdate.
func (c *cache) forgetAttrs() {
	clear(c.others)
	clear(c.attrs)
}

func (c *cache) forgetAll() {
	c.forgetLookups()
	clear(c.made)
	clear(c.names)
	clear(c.complete)
}

// root returns the root directory, for the start of a walk. The walk is sure to look up names, as
// far as they exist.
func (c *cache) root(ctx context.Context, names func() []string) (fs.Attr, error) {
	if time.Since(c.since) > maxAge {
		c.forgetLookups()
		c.since = time.Now()
	}

	if c.remote != nil {
		if err := c.prefetch(ctx, names()); err != nil {
			return fs.Attr{}, err
		}
	}
	return c.lookup(dentry{}, func() (fs.Attr, error) { return c.Speculation.GetAttr(ctx, fs.RootIno) })
}

// prefetch makes the lookups of a path in one request, if it needs several.
func (c *cache) prefetch(ctx context.Context, names []string) error {
	names = append([]string{""}, names...)
	var dir fs.Ino
	for len(names) > 1 {
		at := dentry{dir, names[0]}
		_, isOther := c.others[at]
		if _, isOwn := c.names[at]; isOwn || isOther {
			return nil
		}

		a, ok := c.dirs[at]
		if !ok {
			return c.fetchPath(ctx, dir, names)
		}
		dir, names = a.Ino, names[1:]
	}
	return nil
}

// fetchPath looks up names from dir downwards. Directory 0 holds the root, under the empty name.
func (c *cache) fetchPath(ctx context.Context, dir fs.Ino, names []string) error {
	start, below := dir, names
	if dir == 0 {
		start, below = fs.RootIno, names[1:]
	}

	found, missing, err := c.remote.LookupPath(ctx, start, below)
	if fs.KindOf(err) == fs.KindUnsupported {
		c.remote = nil
		return nil
	}
	if fs.KindOf(err) == fs.KindNotFound { // dir is gone, which the walk finds out too
		return nil
	}
	if err != nil {
		return err
	}

	if dir != 0 {
		found = found[1:]
	}
	for i, a := range found {
		c.keep(dentry{dir, names[i]}, a)
		dir = a.Ino
	}
	if missing {
		c.keep(dentry{dir, names[len(found)]}, fs.Attr{})
	}
	return nil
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
	return c.lookup(at, func() (fs.Attr, error) { return c.Speculation.Lookup(ctx, dir, name) })
}

// lookup returns the answer that it remembers, or else that of fetch.
func (c *cache) lookup(at dentry, fetch func() (fs.Attr, error)) (fs.Attr, error) {
	if a, ok := c.dirs[at]; ok {
		return a, nil
	}
	if a, ok := c.others[at]; ok && a.Ino == 0 {
		return a, fs.E("lookup", fs.KindNotFound, at.name, nil)
	} else if ok {
		return a, nil
	}

	a, err := fetch()
	if err == nil {
		c.keep(at, a)
	} else if fs.KindOf(err) == fs.KindNotFound {
		c.keep(at, fs.Attr{})
	}
	return a, err
}

// keep remembers the answer to a lookup.
func (c *cache) keep(at dentry, a fs.Attr) {
	if a.IsDir() {
		c.dirs[at] = a
	} else {
		c.others[at] = a
	}
	if a.Ino != 0 {
		c.attrs[a.Ino] = a
	}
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
	c.forgetAttrs()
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
		c.forgetLookups()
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
