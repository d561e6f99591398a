package state

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// The mask bits for Access, as in access(2).
const (
	MayExec  = 1
	MayWrite = 2
	MayRead  = 4
)

// Access checks an inode's mode bits and ACL as Linux does, including root's privileges. mask
// combines MayRead, MayWrite and MayExec. attr must have been read from r. It returns KindAccess if
// access is denied. An inode in the past needs more; see past_rights.go.
func Access(r kv.Reader, attr *fs.Attr, cred *fs.Cred, mask uint32) error {
	if attr.Ino.IsPast() {
		return wrapErr("access", "", accessPast(r, attr.Ino, cred, mask))
	}
	if cred.UID == 0 {
		if attr.IsDir() || mask&MayExec == 0 || attr.Mode&0o111 != 0 {
			return nil
		}
		return wrapErr("access", "", fs.KindAccess)
	}
	var list acl.List
	if attr.HasXattr && cred.UID != attr.UID {
		var err error
		list, err = loadACL(r, attr.Ino, acl.Access)
		if err != nil {
			return wrapErr("access", "", err)
		}
	}
	if !list.Permits(attr, cred, mask) {
		return wrapErr("access", "", fs.KindAccess)
	}
	return nil
}

// may is like mayByMode, but also allows what a confined session has opened a file for.
func (t *txn) may(n *inode, mask uint32) error {
	denied := t.mayByMode(n, mask)
	if denied == nil {
		return nil
	}
	if writes, err := t.writesWithin(n); err != nil || writes {
		return err
	}
	return denied
}

// mayByMode calls Access if the Tx asks for permission checks.
func (t *txn) mayByMode(n *inode, mask uint32) error {
	if !t.tx.Check || t.ownsWithin(n) {
		return nil
	}
	return Access(t.v, &n.Attr, &t.tx.Cred, mask)
}

// mayEdit checks for permission to change a directory's entries.
func (t *txn) mayEdit(dir *inode) error {
	if dir.Flags&fs.Immutable != 0 {
		return fs.KindPermission
	}
	return t.may(dir, MayWrite|MayExec)
}

// protected reports whether the inode is immutable or append-only.
func (n *inode) protected() bool { return n.Flags&(fs.Immutable|fs.AppendOnly) != 0 }

// mayRemove checks for permission to remove or replace n's entry in dir.
func (t *txn) mayRemove(dir, n *inode) error {
	if err := t.mayEdit(dir); err != nil {
		return err
	}
	if dir.protected() || n.protected() {
		return fs.KindPermission
	}
	uid := t.tx.Cred.UID
	if t.tx.Check && dir.Mode&fs.ModeSticky != 0 && uid != 0 && uid != n.UID && uid != dir.UID {
		return fs.KindPermission
	}
	return nil
}

// mayOwn checks for an operation that is reserved for the owner and root.
func (t *txn) mayOwn(n *inode) error {
	if t.tx.Check && t.tx.Cred.UID != 0 && t.tx.Cred.UID != n.UID {
		return fs.KindPermission
	}
	return nil
}

// mayAdmin checks for an operation that is reserved for root.
func (t *txn) mayAdmin() error {
	if t.tx.Check && t.tx.Cred.UID != 0 {
		return fs.KindPermission
	}
	return nil
}

// mayLink implements the kernel's protected_hardlinks: linking to another user's file requires that
// it is an ordinary file that the caller can read and write.
func (t *txn) mayLink(n *inode) error {
	if n.protected() {
		return fs.KindPermission
	}
	if t.mayOwn(n) == nil {
		return nil
	}
	special := !n.IsRegular() || n.Mode&fs.ModeSetUID != 0 || n.Mode&(fs.ModeSetGID|0o010) == fs.ModeSetGID|0o010
	if special || t.may(n, MayRead|MayWrite) != nil {
		return fs.KindPermission
	}
	return nil
}

// keepsSetGID reports whether the Tx's credentials may keep setgid on a file with this group. If
// Check is not set, the kernel has already decided.
func (t *txn) keepsSetGID(gid uint32) bool {
	return !t.tx.Check || t.tx.Cred.UID == 0 || t.tx.Cred.Member(gid)
}

// loadACL returns an inode's ACL, or nil.
func loadACL(r kv.Reader, ino fs.Ino, name string) (acl.List, error) {
	k := keyName(nil, tagXattr, ino, name)
	v, ok, err := r.Get(k)
	if err != nil {
		return nil, storage(err)
	}
	if !ok {
		return nil, nil
	}
	a, err := acl.Parse(v)
	return a, corrupt(k, err)
}
