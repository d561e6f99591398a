package state

import "github.com/wakefs/wakefs/fs"

// A file with names on both sides of a folder's border would let a confined session rewrite what a
// function has checked and moved out. Anybody may move a name out later, so the session gives no
// file a second name. If others have made such a file, it counts as outside for every change: the
// session can only read it, and remove its name inside.

// checkLinks applies that rule to an operation whose inodes are within reach.
func (t *txn) checkLinks(op fs.Op) error {
	switch op := op.(type) {
	case *fs.Link:
		return t.checkFirstName(op.Ino)
	case *fs.Rename:
		if err := t.checkMovable(op.Parent, op.Name); err != nil || !op.Exchange {
			return err
		}
		return t.checkMovable(op.NewParent, op.NewName)
	}

	ino := changedFile(op)
	if ino == 0 {
		return nil
	}
	if open, err := t.descriptorAllows(op, ino); err != nil || open {
		return err
	}
	if shared, err := t.isAlsoOutside(ino); err != nil || shared {
		return orElse(err, fs.KindAccess)
	}
	return nil
}

// checkFirstName refuses a link to a file that has a name, or to which an undo could give one back.
// That leaves the files from O_TMPFILE.
func (t *txn) checkFirstName(ino fs.Ino) error {
	n, err := t.inode(ino)
	if err != nil {
		return err
	}
	if !n.IsRegular() || n.Nlink > 0 || n.dropped || n.Pinned != 0 {
		return fs.KindPermission
	}
	return nil
}

// checkMovable refuses to rename a file that is also outside. mv then copies it.
func (t *txn) checkMovable(dir fs.Ino, name string) error {
	e, found, err := t.entry(dir, name)
	if err != nil || !found {
		return err
	}
	if shared, err := t.isAlsoOutside(e.Ino); err != nil || shared {
		return orElse(err, fs.KindCrossDevice)
	}
	return nil
}

// changedFile returns the inode whose data or attributes an operation changes, or 0.
func changedFile(op fs.Op) fs.Ino {
	switch op := op.(type) {
	case *fs.SetAttr:
		return op.Ino
	case *fs.SetXattr:
		return op.Ino
	case *fs.Punch:
		return op.Ino
	case *fs.Clone:
		return op.Dst
	case *fs.Commit:
		return op.Ino
	}
	return 0
}

// isAlsoOutside reports whether a file that is inside has another name that is not.
func (t *txn) isAlsoOutside(ino fs.Ino) (bool, error) {
	n, err := t.inode(ino)
	if err != nil || n.IsDir() || n.Nlink < 2 {
		return false, err
	}
	names, err := namesOfInode(t.v, n)
	for i := 0; i < len(names) && err == nil; i++ {
		var inside bool
		if inside, err = isInside(t.v, t.inode, t.tx.Within, names[i].dir, t.climbed.pass); !inside {
			return true, err
		}
	}
	return false, err
}
