package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// move is a Rename with its names resolved.
type move struct {
	from, to      *inode // the directories
	name, newName string
	n, old        *inode // the inode that moves, and the one at the new name, or nil
}

func (t *txn) rename(op *fs.Rename, r *fs.OpResult) error {
	m, err := t.resolve(op)
	if err != nil {
		return err
	}
	if m.n == m.old {
		return nil
	}
	if err := t.checkLoop(&m, op.Exchange); err != nil {
		return err
	}
	if err := t.mayMove(&m, op.Exchange); err != nil {
		return err
	}
	if err := t.mayNest(&m, op.Exchange); err != nil {
		return err
	}
	if err := t.mayCrossQuotas(&m, op.Exchange); err != nil {
		return err
	}
	if err := t.crossDomains(&m, op.Exchange); err != nil {
		return err
	}
	if err := t.adaptToPlace(&m, op.Exchange); err != nil {
		return err
	}
	if err := t.events.emitLeaving(m.from, m.name, m.n); err != nil {
		return err
	}
	if m.old != nil {
		if err := t.events.emitLeaving(m.to, m.newName, m.old); err != nil {
			return err
		}
	}
	before, err := t.events.pathBelow(m.from, m.name)
	if err != nil {
		return err
	}
	if op.Exchange {
		return t.exchange(op, &m, before)
	}
	if err := t.announceMoved(&m, before); err != nil {
		return err
	}
	saves := t.savesByRename(&m)
	if m.old != nil {
		if err := t.events.emitRemoved(m.to, m.newName, m.old, true); err != nil {
			return err
		}
		if err := t.release(m.to, m.newName, m.old); err != nil {
			return err
		}
		if err := t.noteReplacement(m.old, m.n, m.to, m.newName); err != nil {
			return err
		}
		r.Attr = m.old.Attr
		m.to.Entries--
	}
	if err := t.noteMove(&m, saves); err != nil {
		return err
	}
	if err := t.rememberPath(m.n, nameIn{m.from.Ino, m.name}); err != nil {
		return err
	}
	t.deleteEntry(m.from, m.name)
	m.from.Entries--
	m.to.Entries++
	t.place(m.n, m.from, m.name, m.to, m.newName)
	t.edited(&m)
	if err := t.emitRenamed(op, m.n, before); err != nil || op.Whiteout == 0 {
		return err
	}
	var whiteout fs.OpResult
	return t.create(&fs.Create{Parent: m.from.Ino, Name: m.name, Ino: op.Whiteout, Mode: fs.ModeChar}, &whiteout)
}

// adaptToPlace takes from the inodes that move what would give others access in their new places.
func (t *txn) adaptToPlace(m *move, exchange bool) error {
	adapt := func(n, to *inode) error {
		if err := t.markLinksBelow(n); err != nil || m.from == m.to {
			return err
		}
		return t.seal(n, to)
	}
	if err := adapt(m.n, m.to); err != nil || !exchange {
		return err
	}
	return adapt(m.old, m.from)
}

// resolve looks up both names.
func (t *txn) resolve(op *fs.Rename) (m move, err error) {
	m = move{name: op.Name, newName: op.NewName}
	if op.Exchange && (op.NoReplace || op.Whiteout != 0) {
		return m, invalid("an exchanging rename cannot be combined with no-replace or whiteout")
	}
	if m.from, err = t.dir(op.Parent); err != nil {
		return m, err
	}
	if m.to, err = t.dir(op.NewParent); err != nil {
		return m, err
	}
	// Linux resolves both paths before it checks either
	if err := t.may(m.to, MayExec); err != nil {
		return m, err
	}
	if m.n, err = t.child(m.from, m.name); err != nil {
		return m, err
	}
	m.old, err = t.child(m.to, m.newName)
	switch {
	case err == fs.KindNotFound && !op.Exchange:
		m.old, err = nil, nil
	case err == nil && op.NoReplace:
		err = fs.KindExists
	}
	return m, err
}

// checkLoop checks that the rename would not move a directory into itself.
func (t *txn) checkLoop(m *move, exchange bool) error {
	if m.from == m.to {
		return nil
	}
	if m.n.IsDir() {
		if in, err := t.inside(m.to, m.n); err != nil || in {
			return orElse(err, invalid("a directory cannot move into itself"))
		}
	}
	if m.old == nil || !m.old.IsDir() {
		return nil
	}
	in, err := t.inside(m.from, m.old)
	switch {
	case err != nil || !in:
		return err
	case exchange:
		return invalid("a directory cannot move into itself")
	}
	return fs.KindNotEmpty
}

func orElse(err, other error) error {
	if err != nil {
		return err
	}
	return other
}

// mayMove checks permissions and types in the same order as Linux: both directories, the replaced
// inode, and a directory that changes its parent.
func (t *txn) mayMove(m *move, exchange bool) error {
	if err := t.mayRemove(m.from, m.n); err != nil {
		return err
	}
	if m.old == nil {
		if err := t.mayEdit(m.to); err != nil {
			return err
		}
	} else if err := t.mayRemove(m.to, m.old); err != nil {
		return err
	}
	replaces := m.old != nil && !exchange
	switch {
	case replaces && m.n.IsDir() && !m.old.IsDir():
		return fs.KindNotDir
	case replaces && !m.n.IsDir() && m.old.IsDir():
		return fs.KindIsDir
	}
	if m.from != m.to && m.n.IsDir() {
		if err := t.may(m.n, MayWrite); err != nil {
			return err
		}
	}
	if m.from != m.to && exchange && m.old.IsDir() {
		if err := t.may(m.old, MayWrite); err != nil {
			return err
		}
	}
	if replaces && m.old.IsDir() && m.old.Entries > 0 {
		return fs.KindNotEmpty
	}
	return nil
}

// inside reports whether dir is top or lies below it.
func (t *txn) inside(dir, top *inode) (bool, error) {
	for range maxDepth {
		if dir == top {
			return true, nil
		}
		if dir.Ino == fs.RootIno {
			return false, nil
		}
		var err error
		if dir, err = t.inode(dir.Parent); err != nil {
			return false, err
		}
	}
	return false, fs.Errorf("", fs.KindCorrupt, "", "directories form a cycle at inode %d", dir.Ino)
}

// exchange swaps the inodes of two names.
func (t *txn) exchange(op *fs.Rename, m *move, before string) error {
	oldBefore, err := t.events.pathBelow(m.to, m.newName)
	if err != nil {
		return err
	}
	from, to := nameIn{m.from.Ino, m.name}, nameIn{m.to.Ino, m.newName}
	if err := t.undo.noteStep(StepSwap, m.old, from, to); err != nil {
		return err
	}
	if err := t.undo.noteStep(StepSwapped, m.n, to, from); err != nil {
		return err
	}
	if err := orElse(t.rememberPath(m.n, from), t.rememberPath(m.old, to)); err != nil {
		return err
	}
	t.place(m.n, m.from, m.name, m.to, m.newName)
	t.place(m.old, m.to, m.newName, m.from, m.name)
	t.edited(m)
	if err := t.emitRenamed(op, m.n, before); err != nil {
		return err
	}
	return t.emitRenamed(op, m.old, oldBefore)
}

// place moves an inode from its old name to the new one. The caller updates Entries.
func (t *txn) place(n, from *inode, name string, to *inode, newName string) {
	t.setEntry(to, newName, n)
	if n.IsDir() {
		from.Nlink--
		to.Nlink++
		n.Parent, n.Name, n.Implied = to.Ino, newName, false
	} else {
		t.moveName(n, from.Ino, name, to.Ino, newName)
		t.markLink(n)
	}
	t.bump(n)
}

func (t *txn) edited(m *move) {
	t.edit(m.from)
	if m.to != m.from {
		t.edit(m.to)
	}
}

// emitRenamed is like emitMoved, but defers the arrive event of a file that is still being written.
func (t *txn) emitRenamed(op *fs.Rename, n *inode, before string) error {
	if err := t.unmarkRenamed(op, n); err != nil {
		return err
	}

	written, err := t.beingWritten(op, n)
	if err != nil {
		return err
	}
	if !written {
		return t.events.emitMoved(n, before)
	}
	if err := t.events.emitFrom(fs.EventRename, n, before); err != nil {
		return err
	}
	return t.deferArrival(n, before)
}

// beingWritten reports whether op directly follows a Commit that holds the file, which is how a
// client says that it has the file open for writing. An exchange may follow two such Commits.
func (t *txn) beingWritten(op fs.Op, n *inode) (bool, error) {
	// A deferred arrive event is emitted for all links, including those that have already had it.
	if len(t.tx.Ops) == 1 || n.Nlink > 1 && n.Arrived == n.DataVersion {
		return false, nil
	}
	// Check the key first, to avoid searching a large Tx for each of its renames.
	if _, held, err := t.v.Get(keyHeld(nil, t.tx.Session, n.Ino)); err != nil {
		return false, storage(err)
	} else if !held {
		return false, nil
	}
	for i := slices.Index(t.tx.Ops, op) - 1; i >= 0; i-- {
		c, ok := t.tx.Ops[i].(*fs.Commit)
		if !ok || !c.Held || c.Close {
			break
		}
		if c.Ino == n.Ino {
			return true, nil
		}
	}
	return false, nil
}

// deferArrival makes a held file arrive at its next close or at the end of the session, even if its
// data does not change. The hold records the file's original path.
func (t *txn) deferArrival(n *inode, before string) error {
	n.Arrived = 0
	n.touch()
	key := keyHeld(nil, t.tx.Session, n.Ino)
	first, _, err := t.v.Get(key)
	if err != nil {
		return storage(err)
	}
	if len(first) == 0 {
		t.v.Set(key, []byte(before))
	}
	return nil
}
