package state

import (
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// A change of a folder's shares is applied to what the folder has at that moment. An undo applies
// it to what returns later, as far as it takes rights away.

var errSharedBeyond = errors.New("it is shared with more users than its former folder is now")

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
	if _, err := t.narrow(n, follow); err != nil || !now.HasPassageBeyond(before) {
		return err
	}
	return t.seal(n, dir, now)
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

// seal closes an entry of dir, whose access ACL is gate, to the guests who have a passage. It
// leaves a file with several names alone, which it would close in its other folders too.
func (t *txn) seal(n, dir *inode, gate acl.List) error {
	isPlainFile := n.IsRegular() && n.Nlink == 1
	if !n.IsDir() && !isPlainFile {
		return nil
	}
	list, err := loadACL(t.v, n.Ino, acl.Access)
	if err != nil {
		return err
	}
	if list == nil {
		list = acl.FromMode(n.Mode)
	}
	noAccount := func(uint32) (fs.Cred, bool) { return fs.Cred{}, false }
	sealed := acl.NewSeal(&dir.Attr, gate, noAccount).Entry(&n.Attr, list)
	if slices.Equal(sealed, list) {
		return nil
	}
	return t.replaceACL(n, acl.Access, sealed)
}

func (t *txn) replaceACL(n *inode, name string, list acl.List) error {
	n.Edited = t.num // so that the undo of an earlier record does not take it back
	return t.setXattr(&fs.SetXattr{Ino: n.Ino, Name: name, Value: list.Bytes()}, &fs.OpResult{})
}
