package metacache

import "github.com/wakefs/wakefs/fs"

// simpleRename is a rename, within one directory, of a file that has no other link. Programs use it
// to put a finished file in place. Like that of a dirEdit, its effect can be computed locally.
type simpleRename struct {
	from, to  dentry // equal if the Tx is not such a rename
	file, dir cachedAttr
	complete  bool // all entries of the directory were cached
}

// beginRenameLocked saves the entries that a simple rename needs. Call it before the Tx's write set
// is invalidated.
func (c *Cache) beginRenameLocked(tx *fs.Tx) (m simpleRename) {
	if len(tx.Ops) != 1 {
		return m
	}
	op, ok := tx.Ops[0].(*fs.Rename)
	if !ok || op.Parent != op.NewParent || op.Exchange || op.Whiteout != 0 {
		return m
	}
	from, now := dentry{op.Parent, op.Name}, c.now()
	n := c.dentries[from]
	file, dir := c.attrs[n.ino], c.attrs[op.Parent]
	if n.provisional || n.tx != nil || file.attr.Ino == 0 || file.attr.IsDir() || file.attr.Nlink != 1 ||
		dir.attr.Ino == 0 || !c.validLocked(n.sent, now) ||
		!c.validLocked(file.sent, now) || !c.validLocked(dir.sent, now) {
		return m
	}
	return simpleRename{from: from, to: dentry{op.NewParent, op.NewName}, file: file, dir: dir,
		complete: c.completeLocked(op.Parent, now)}
}

// renameValidLocked reports whether m is a simple rename whose entries were not invalidated while
// it was in flight.
func (c *Cache) renameValidLocked(m *simpleRename, req request) bool {
	return m.from != m.to && !c.invalidated.since(req.pos, dentry{dir: m.dir.attr.Ino}) &&
		!c.invalidated.since(req.pos, dentry{dir: m.file.attr.Ino}) &&
		!c.invalidated.since(req.pos, m.from) && !c.invalidated.since(req.pos, m.to)
}

// finishRenameLocked applies a successful simple rename to the cache.
func (c *Cache) finishRenameLocked(m *simpleRename, time int64) {
	m.file.attr.Version++
	m.file.attr.Ctime = time
	m.dir.attr.Version++
	m.dir.attr.Mtime, m.dir.attr.Ctime = time, time
	c.attrs[m.file.attr.Ino], c.attrs[m.dir.attr.Ino] = m.file, m.dir
	c.dentries[m.from] = cachedDentry{err: fs.E("lookup", fs.KindNotFound, m.from.name, nil), sent: m.dir.sent}
	c.dentries[m.to] = cachedDentry{ino: m.file.attr.Ino, sent: m.dir.sent}
	if m.complete {
		c.complete[m.dir.attr.Ino] = m.dir.attr.Version
	}
}
