package metacache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/session"
)

// Propose implements fs.Meta. The leader sends a session no invalidations for its own changes, so
// the cache is write-through: it invalidates what the Tx touches, and then caches the results that
// it can derive.
func (c *Cache) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if session.OnlyAnnounces(tx) {
		return c.Meta.Propose(ctx, tx, wait)
	}
	if !c.active.Load() {
		res, err := c.Meta.Propose(ctx, tx, wait)
		if c.active.Load() { // activated in the meantime, so it may hold entries from before the Tx
			c.mu.Lock()
			c.clearLocked()
			c.mu.Unlock()
		}
		return res, err
	}
	var t writeSet
	c.mu.Lock()
	c.writeSetLocked(tx, &t)
	m := c.beginRenameLocked(tx)
	e := c.beginEditLocked(tx, &t)
	req := c.beginLocked()
	c.mu.Unlock()
	res, err := c.Meta.Propose(ctx, tx, wait)
	c.mu.Lock()
	defer c.mu.Unlock()
	updates := c.updatesLocked(tx, &res, req)
	moved := err == nil && c.renameValidLocked(&m, req)
	undisturbed := !c.invalidated.since(req.pos, dentry{dir: e.at.dir})
	for i := range res.Ops {
		t.inodes = append(t.inodes, res.Ops[i].Attr.Ino)
	}
	if e.tx == nil {
		c.invalidateSetLocked(&t)
	} else {
		c.finishEditLocked(&e, &t, &res, err, undisturbed)
	}
	if moved {
		c.finishRenameLocked(&m, tx.Time)
	}
	for _, n := range updates {
		c.insertLocked(c.rebaseLocked(req), n.name, n.attr, nil)
		if n.name.name == "" && n.attr.IsDir() {
			c.carryListingLocked(n.attr)
		}
	}
	return res, err
}

// carryListingLocked keeps a directory's cached entries valid across a change that affected only
// its attributes.
func (c *Cache) carryListingLocked(dir *fs.Attr) {
	if version, ok := c.complete[dir.Ino]; ok && version+1 == dir.Version {
		c.complete[dir.Ino] = dir.Version
	}
	if l := c.listings[dir.Ino]; l.version+1 == dir.Version {
		l.version = dir.Version
		c.listings[dir.Ino] = l
	}
}

// update is an inode's state after a Tx, taken from the response.
type update struct {
	name dentry // the name that the Tx gave the inode, if any
	attr *fs.Attr
}

// updatesLocked returns the updates in a response that were not invalidated while it was in flight.
func (c *Cache) updatesLocked(tx *fs.Tx, res *fs.Result, req request) (list []update) {
	for i := range min(len(tx.Ops), len(res.Ops)) {
		n := update{attr: &res.Ops[i].Attr}
		switch op := tx.Ops[i].(type) {
		case *fs.Create:
			n.name = dentry{op.Parent, op.Name}
		case *fs.Link:
			n.name = dentry{op.Parent, op.Name}
		case *fs.SetAttr, *fs.SetXattr, *fs.Commit:
		default:
			continue
		}
		if n.attr.Ino != 0 && !c.invalidated.since(req.pos, dentry{dir: n.attr.Ino}) &&
			(n.name.name == "" || !c.invalidated.since(req.pos, n.name)) {
			list = append(list, n)
		}
	}
	return list
}

// rebaseLocked returns req with its original send time, but past all invalidations so far.
func (c *Cache) rebaseLocked(req request) request { return request{req.sent, c.invalidated.next} }

// writeSet holds the inodes and dentries that a Tx changes.
type writeSet struct {
	inodes []fs.Ino
	names  []dentry
	all    bool // the set is unknown, so everything must be invalidated
}

func (t *writeSet) addName(dir fs.Ino, name string) {
	t.inodes = append(t.inodes, dir)
	t.names = append(t.names, dentry{dir, name})
}

func (c *Cache) writeSetLocked(tx *fs.Tx, t *writeSet) {
	for _, op := range tx.Ops {
		switch op := op.(type) {
		case *fs.Create:
			t.addName(op.Parent, op.Name)
		case *fs.Link:
			t.addName(op.Parent, op.Name)
			t.inodes = append(t.inodes, op.Ino)
		case *fs.Unlink:
			t.addName(op.Parent, op.Name)
		case *fs.Rename:
			from, to := c.dentries[dentry{op.Parent, op.Name}].ino, c.dentries[dentry{op.NewParent, op.NewName}].ino
			t.all = t.all || from == 0 || op.Exchange && to == 0 // a moved inode gets a new ctime
			t.inodes = append(t.inodes, from, to)
			t.addName(op.Parent, op.Name)
			t.addName(op.NewParent, op.NewName)
		case *fs.SetAttr:
			t.inodes = append(t.inodes, op.Ino)
		case *fs.SetXattr:
			t.inodes = append(t.inodes, op.Ino)
		case *fs.Commit:
			t.inodes = append(t.inodes, op.Ino)
		case *fs.Punch:
			t.inodes = append(t.inodes, op.Ino)
		case *fs.Clone:
			t.inodes = append(t.inodes, op.Dst)
		case *fs.Alloc:
		default:
			t.all = true
		}
	}
}

// invalidateSetLocked invalidates everything in a write set.
func (c *Cache) invalidateSetLocked(t *writeSet) {
	if t.all {
		c.clearLocked()
		return
	}
	for _, ino := range t.inodes {
		c.invalidateAttrLocked(ino)
	}
	for _, n := range t.names {
		c.invalidateDentryLocked(n)
	}
}

// dirEdit is a Tx that creates or removes exactly one name, as most Txs do. Its effect on the
// directory can be computed locally.
type dirEdit struct {
	tx  *fs.Tx // nil if the Tx is not such an edit
	at  dentry
	dir cachedAttr // the directory's attributes before the Tx, if cached
}

// beginEditLocked invalidates a Tx's write set. If the Tx is a dirEdit in a fully cached directory,
// the directory stays complete and the one name is marked as in flight.
func (c *Cache) beginEditLocked(tx *fs.Tx, t *writeSet) (e dirEdit) {
	if len(tx.Ops) == 1 && len(t.names) == 1 && t.names[0].name != "" {
		e = dirEdit{tx, t.names[0], c.attrs[t.names[0].dir]}
	}
	version, complete := c.complete[e.at.dir]
	before := c.dentries[e.at]
	c.invalidateSetLocked(t)
	if e.tx != nil && complete && before.tx == nil {
		c.complete[e.at.dir] = version
		c.dentries[e.at] = cachedDentry{provisional: true, tx: tx}
	}
	return e
}

// finishEditLocked applies the result of a dirEdit to the cache. Without it, each new file would
// cost extra requests.
func (c *Cache) finishEditLocked(e *dirEdit, t *writeSet, res *fs.Result, err error, undisturbed bool) {
	version, complete := c.complete[e.at.dir]
	complete = complete && c.dentries[e.at].tx == e.tx
	c.invalidateSetLocked(t)
	if err != nil || len(res.Ops) != 1 {
		return
	}
	made := &res.Ops[0].Attr
	create, removed := false, false
	switch e.tx.Ops[0].(type) {
	case *fs.Create:
		create = true
	case *fs.Unlink:
		removed = true
	}
	if complete {
		c.complete[e.at.dir] = version + 1
		if !removed { // provisional until a lookup or the response confirms it
			c.dentries[e.at] = cachedDentry{ino: made.Ino, provisional: true}
		}
	}
	if create && made.IsDir() {
		c.complete[made.Ino] = made.Version // a new directory is empty
	}
	if dir := e.dir; dir.attr.Ino != 0 && undisturbed {
		switch {
		case create && made.IsDir():
			dir.attr.Nlink++
		case removed && made.IsDir():
			dir.attr.Nlink--
		}
		dir.attr.Mtime, dir.attr.Ctime = e.tx.Time, e.tx.Time
		dir.attr.Version++
		c.attrs[dir.attr.Ino] = dir
	}
}
