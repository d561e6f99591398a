package state

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

func (t *txn) create(op *fs.Create, r *fs.OpResult) error {
	if op.Parent == fs.PastIno {
		return t.mkdirPast(op, r)
	}
	dir, err := t.dir(op.Parent)
	if err != nil {
		return err
	}
	if err := t.checkCreate(op, dir); err != nil {
		return err
	}
	now := t.tx.Time
	n := &inode{Attr: fs.Attr{
		Ino: op.Ino, Mode: op.Mode & (fs.ModeType | 0o7777), UID: t.tx.Cred.UID, GID: t.tx.Cred.GID,
		Atime: now, Mtime: now, Ctime: now, Btime: now, Version: 1, DataVersion: 1, Parent: dir.Ino,
	}, made: true, dirty: true, changed: true}
	switch n.Mode & fs.ModeType {
	case fs.ModeSymlink:
		n.Mode = fs.ModeSymlink | fs.ModePerm
		n.Target, n.Size = op.Target, int64(len(op.Target))
		if t.tx.Within != 0 || op.Rdev == fs.ScopedLink && t.revised() { // or one is restored
			n.Rdev = fs.ScopedLink
		}
	case fs.ModeChar, fs.ModeBlock:
		n.Rdev = op.Rdev
	case fs.ModeDir:
		n.Size = dirSize
	}
	if !n.IsDir() {
		n.Creator = t.actor()
	}
	if n.Gift, err = t.giftIn(dir); err != nil {
		return err
	}
	t.inheritGroup(dir, n)
	if err := t.inheritMode(dir, n, op.Umask); err != nil {
		return err
	}
	t.inodes.add(n.Ino, n)
	t.c.Inodes++
	if op.Name == "" {
		err = t.orphan(n)
	} else {
		err = t.enter(dir, op.Name, n)
	}
	r.Attr = n.Attr
	return err
}

// checkCreate validates a Create and checks its permissions.
func (t *txn) checkCreate(op *fs.Create, dir *inode) error {
	if op.Name != "" || op.Mode&fs.ModeType != fs.ModeRegular {
		if err := t.checkNewName(dir, op.Name); err != nil {
			return err
		}
	}
	switch op.Mode & fs.ModeType {
	case fs.ModeRegular, fs.ModeFIFO, fs.ModeSocket:
	case fs.ModeDir:
		if err := t.mayNestIn(dir); err != nil {
			return err
		}
	case fs.ModeChar, fs.ModeBlock:
		if err := t.mayAdmin(); err != nil {
			return err
		}
	case fs.ModeSymlink:
		if op.Target == "" {
			return fs.KindNotFound
		}
		if len(op.Target) > fs.MaxTarget {
			return fs.KindNameTooLong
		}
	default:
		return invalid("unknown file type %#o", op.Mode&fs.ModeType)
	}
	if t.tx.Within != 0 {
		if err := t.useNumber(op.Ino); err != nil {
			return err
		}
	}
	if op.Ino <= fs.RootIno || op.Ino >= t.c.NextIno {
		return invalid("inode number %d was not allocated", op.Ino)
	}
	if _, err := t.inode(op.Ino); err != fs.KindNotFound {
		if err == nil {
			err = invalid("inode number %d is in use", op.Ino)
		}
		return err
	}
	return t.mayEdit(dir)
}

// checkNewName checks that a name is valid and does not exist in dir.
func (t *txn) checkNewName(dir *inode, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	if err := t.may(dir, MayExec); err != nil {
		return err
	}
	_, taken, err := t.entry(dir.Ino, name)
	if err == nil && taken {
		err = fs.KindExists
	}
	return err
}

// inheritGroup applies the rules of a setgid directory to a new inode.
func (t *txn) inheritGroup(dir, n *inode) {
	if dir.Mode&fs.ModeSetGID == 0 {
		return
	}
	n.GID = dir.GID
	switch {
	case n.IsDir():
		n.Mode |= fs.ModeSetGID
	case n.Mode&(fs.ModeSetGID|0o010) == fs.ModeSetGID|0o010 && !t.keepsSetGID(n.GID):
		n.Mode &^= fs.ModeSetGID
	}
}

// inheritMode applies the directory's default ACL, or else the umask.
func (t *txn) inheritMode(dir, n *inode, umask uint32) error {
	if n.Mode&fs.ModeType == fs.ModeSymlink {
		return nil
	}
	var def acl.List
	if dir.HasXattr {
		var err error
		if def, err = loadACL(t.v, dir.Ino, acl.Default); err != nil {
			return err
		}
	}
	if def == nil {
		n.Mode &^= umask & fs.ModePerm
		return nil
	}
	if n.IsDir() {
		t.storeXattr(n, acl.Default, def.Bytes(), false)
	}
	n.Mode = def.Inherit(n.Mode)
	if !def.Minimal() {
		t.storeXattr(n, acl.Access, def.Bytes(), false)
	}
	return nil
}

// enter adds the directory entry for a new inode.
func (t *txn) enter(dir *inode, name string, n *inode) error {
	if err := t.undo.noteStep(StepAdd, n, nameIn{dir.Ino, name}, nameIn{}); err != nil {
		return err
	}
	t.setEntry(dir, name, n)
	dir.Entries++
	n.Nlink, n.Name = 1, name
	if n.IsDir() {
		n.Nlink = 2
		dir.Nlink++
	}
	t.edit(dir)
	return t.events.emit(fs.EventCreate, n)
}

func (t *txn) link(op *fs.Link, r *fs.OpResult) error {
	dir, err := t.dir(op.Parent)
	if err != nil {
		return err
	}
	n, err := t.inode(op.Ino)
	if err != nil {
		return err
	}
	if err := t.checkNewName(dir, op.Name); err != nil {
		return err
	}
	if err := t.mayLink(n); err != nil {
		return err
	}
	if err := t.mayEdit(dir); err != nil {
		return err
	}
	if n.IsDir() {
		return fs.KindPermission
	}
	if n.Nlink >= fs.MaxLinks {
		return fs.KindLinks
	}
	if err := t.undo.noteStep(StepAdd, n, nameIn{dir.Ino, op.Name}, nameIn{}); err != nil {
		return err
	}
	t.setEntry(dir, op.Name, n)
	dir.Entries++
	t.edit(dir)
	t.addName(n, dir.Ino, op.Name)
	t.bump(n)
	r.Attr = n.Attr
	if err := t.events.emit(fs.EventCreate, n); err != nil {
		return err
	}
	if written, err := t.beingWritten(op, n); err != nil {
		return err
	} else if written {
		return t.deferArrival(n, "")
	}
	return t.events.arrive(n, "")
}

func (t *txn) unlink(op *fs.Unlink, r *fs.OpResult) error {
	if op.Parent == fs.PastIno {
		return t.rmdirPast(op, r)
	}
	dir, err := t.dir(op.Parent)
	if err != nil {
		return err
	}
	n, err := t.child(dir, op.Name)
	if err != nil {
		return err
	}
	if err := t.mayRemove(dir, n); err != nil {
		return err
	}
	if err := removable(n, op.Dir); err != nil {
		return err
	}
	saved, savedName, err := t.savedAs(dir, n, op.Name)
	if err != nil {
		return err
	}
	if err := t.events.emitLeaving(dir, op.Name, n); err != nil {
		return err
	}
	t.deleteEntry(dir, op.Name)
	dir.Entries--
	if err := t.events.emitRemoved(dir, op.Name, n, false); err != nil {
		return err
	}
	if err := t.release(dir, op.Name, n); err != nil {
		return err
	}
	if err := t.noteLostName(dir, op.Name, n, nil); err != nil {
		return err
	}
	t.edit(dir)
	r.Attr = n.Attr
	if saved != nil {
		return t.noteSave(dir, n, saved, savedName)
	}
	return nil
}

// removable checks that the inode can be removed by rmdir if dir is set, or else by unlink.
func removable(n *inode, dir bool) error {
	switch {
	case dir && !n.IsDir():
		return fs.KindNotDir
	case !dir && n.IsDir():
		return fs.KindIsDir
	case dir && n.Entries > 0:
		return fs.KindNotEmpty
	}
	return nil
}

// release updates an inode after one of its names was removed or replaced.
func (t *txn) release(dir *inode, name string, n *inode) error {
	if err := t.undo.noteStep(StepRemove, n, nameIn{dir.Ino, name}, nameIn{}); err != nil {
		return err
	}
	n.dropped = true
	n.ReplacedAs = ""
	if n.IsDir() {
		if err := t.events.unmark(n); err != nil {
			return err
		}
		t.removeQuota(n)
		n.Nlink = 0
		dir.Nlink--
		if err := t.orphan(n); err != nil {
			return err
		}
	} else if err := t.dropName(n, dir.Ino, name); err != nil {
		return err
	}
	t.bump(n)
	if n.Nlink > 0 {
		return nil
	}
	return t.takeAnchor(n)
}
