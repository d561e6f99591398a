package state

import (
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/kv"
)

// A change of a folder's shares is applied to what the folder has at that moment. An undo applies
// it to what returns later, as far as it takes rights away.

var errSharedBeyond = errors.New("it is shared with more users than its former folder is now; " +
	"end those shares before you move it")

// followSinceRemoval narrows the ACLs of an inode that has got its name in dir back. then is dir at
// the time of the removal.
func (t *txn) followSinceRemoval(n *inode, then *item, dir *inode) error {
	now, err := loadACL(t.v, dir.Ino, acl.Access)
	if err != nil {
		return err
	}
	var before acl.List
	if then.acl != nil {
		if before, err = acl.Parse(then.acl); err != nil {
			return corrupt(keyItem(then.ino), err)
		}
	}
	follow := func(l acl.List) acl.List { return l.Follow(before, now) }
	if _, err := t.narrow(n, follow); err != nil {
		return err
	}
	if now.HasPassageBeyond(before) {
		if err := t.seal(n, dir, now); err != nil {
			return err
		}
	}
	closed, err := wasClosed(t.v, *then)
	if err != nil || !closed {
		return err
	}
	return t.closeBy(n, func(l acl.List) acl.List { return l.WithoutNewcomers(before, now) })
}

// wasClosed reports whether a folder of the trash, or one above it, was closed.
func wasClosed(r kv.Reader, folder item) (_ bool, err error) {
	for !isClosed(folder.mode) && folder.parent != fs.TrashIno {
		parent := folder.parent
		if folder, err = getItem(r, parent); err != nil {
			return false, dangling(err, parent)
		}
	}
	return isClosed(folder.mode), nil
}

// followSinceMove narrows the ACLs of an inode that a step back has moved. History lacks the former
// ACL of its folder. So if that may have changed, the inode keeps only the folder's present shares.
// errSharedBeyond if a directory has others, because so may all below it.
func (t *txn) followSinceMove(s *Step) error {
	back, err := t.standIn(s.oldDir)
	if err != nil || back == s.dir {
		return err
	}
	dir, err := t.inode(back)
	if err != nil || dir.Edited <= t.journal.undoes.Num {
		return err
	}
	n, err := t.inode(s.Ino)
	if err != nil || n.Nlink == 0 { // the record's Tx had created it
		return err
	}
	now, err := loadACL(t.v, dir.Ino, acl.Access)
	if err != nil {
		return err
	}
	inherited, err := loadACL(t.v, dir.Ino, acl.Default)
	if err != nil {
		return err
	}
	changed, err := t.narrow(n, func(l acl.List) acl.List { return l.Within(&dir.Attr, now, inherited) })
	if err == nil && changed && n.IsDir() {
		err = errSharedBeyond
	}
	if err != nil || !now.HasPassageBeyond(nil) {
		return err
	}
	return t.seal(n, dir, now)
}

// narrow applies a function to the ACLs that an inode has, and reports whether they have changed.
func (t *txn) narrow(n *inode, to func(acl.List) acl.List) (changed bool, err error) {
	for _, name := range []string{acl.Access, acl.Default} {
		list, err := loadACL(t.v, n.Ino, name)
		if err != nil {
			return false, err
		}
		narrowed := to(list)
		if slices.Equal(narrowed, list) {
			continue
		}
		changed = true
		if err := t.replaceACL(n, name, narrowed); err != nil {
			return false, err
		}
	}
	return changed, nil
}

// seal closes an entry of dir, whose access ACL is gate, to the guests who have a passage.
func (t *txn) seal(n, dir *inode, gate acl.List) error {
	noAccount := func(uint32) (fs.Cred, bool) { return fs.Cred{}, false }
	seal := acl.NewSeal(&dir.Attr, gate, noAccount)
	return t.closeBy(n, func(l acl.List) acl.List { return seal.Entry(&n.Attr, l) })
}

// closeBy applies a function to an inode's access ACL, or to that of its mode. It leaves a file
// with several names alone, which it would close in its other folders too.
func (t *txn) closeBy(n *inode, to func(acl.List) acl.List) error {
	isPlainFile := n.IsRegular() && n.Nlink == 1
	if !n.IsDir() && !isPlainFile {
		return nil
	}
	list, err := accessList(t.v, n)
	if err != nil {
		return err
	}
	closed := to(list)
	if slices.Equal(closed, list) {
		return nil
	}
	return t.replaceACL(n, acl.Access, closed)
}

// accessList returns an inode's access ACL, or that of its mode.
func accessList(r kv.Reader, n *inode) (acl.List, error) {
	list, err := loadACL(r, n.Ino, acl.Access)
	if list == nil {
		list = acl.FromMode(n.Mode)
	}
	return list, err
}

func (t *txn) replaceACL(n *inode, name string, list acl.List) error {
	n.Edited = t.num // so that the undo of an earlier record does not take it back
	return t.setXattr(&fs.SetXattr{Ino: n.Ino, Name: name, Value: list.Bytes()}, &fs.OpResult{})
}
