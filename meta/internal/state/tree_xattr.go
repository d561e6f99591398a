package state

import (
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// maxXattrs limits an inode's extended attributes, and so the work of deleting it.
const maxXattrs = 1024

// maxNames is the size limit of listxattr(2): the bytes of all names, each with a trailing NUL.
const maxNames = 64 << 10

// capability is the xattr that holds file capabilities. Changing the file removes it.
const capability = "security.capability"

func (t *txn) setXattr(op *fs.SetXattr, r *fs.OpResult) error {
	n, err := t.inode(op.Ino)
	if err != nil {
		return err
	}
	if err := t.maySetXattr(n, op); err != nil {
		return err
	}
	if len(op.Value) > fs.MaxXattr {
		return fs.KindRange
	}
	if reason, ok := op.BreaksOff(); ok && n.IsRegular() && t.revised() {
		err := t.markUnfinished(n, reason)
		r.Attr = n.Attr
		return err
	}
	_, exists, err := t.v.Get(keyName(nil, tagXattr, n.Ino, op.Name))
	switch {
	case err != nil:
		return storage(err)
	case exists && op.Flags&fs.XattrCreate != 0:
		return fs.KindExists
	case !exists && op.Flags&(fs.XattrReplace|fs.XattrRemove) != 0:
		return fs.KindNoAttr
	case !exists && n.Xattrs >= maxXattrs:
		return fs.KindNoSpace
	case !exists && n.Xattrs >= maxNames/(fs.MaxName+1): // fewer names cannot exceed maxNames
		if err := t.roomForName(n, op.Name); err != nil {
			return err
		}
	}
	switch {
	case op.Flags&fs.XattrRemove != 0:
		t.dropXattr(n, op.Name)
	case acl.IsName(op.Name):
		if err := t.setACL(n, op.Name, op.Value, exists); err != nil {
			return err
		}
		if op.Flags&fs.XattrKillGID != 0 {
			n.Mode &^= fs.ModeSetGID
		}
	default:
		t.storeXattr(n, op.Name, op.Value, exists)
	}
	t.bump(n)
	n.edited, n.Implied = true, false
	r.Attr = n.Attr
	if op.Name == fs.UnfinishedXattr && t.revised() {
		if op.Flags&fs.XattrRemove == 0 {
			return nil
		}
		return t.giveUpOnWriters(n)
	}
	return t.events.emitForLinks(fs.EventAttrib, n)
}

// maySetXattr validates the name and checks the permissions for its namespace; see xattr(7).
func (t *txn) maySetXattr(n *inode, op *fs.SetXattr) error {
	name := op.Name
	if len(name) > fs.MaxName {
		return fs.KindRange
	}
	if n.protected() {
		return fs.KindPermission
	}
	if strings.ContainsRune(name, 0) {
		return invalid("attribute name contains NUL")
	}
	if acl.IsName(name) {
		if n.Mode&fs.ModeType == fs.ModeSymlink {
			return fs.KindUnsupported
		}
		if name == acl.Default && !n.IsDir() && len(op.Value) > acl.HeaderSize {
			return fs.KindAccess
		}
		return t.mayOwn(n)
	}
	space, rest, _ := strings.Cut(name, ".")
	if rest == "" && (space == "user" || space == "trusted" || space == "security") {
		return invalid("invalid attribute name %q", name)
	}
	switch space {
	case "user":
		if !n.IsRegular() && !n.IsDir() {
			return fs.KindPermission
		}
		if n.IsDir() && n.Mode&fs.ModeSticky != 0 {
			if err := t.mayOwn(n); err != nil {
				return err
			}
		}
		if n.made {
			return nil
		}
		if _, breaksOff := op.BreaksOff(); breaksOff { // it is part of a close
			return t.may(n, MayWrite)
		}
		return t.mayByMode(n, MayWrite)
	case "trusted", "security":
		return t.mayAdmin()
	}
	return fs.KindUnsupported
}

// setACL stores an ACL and updates the mode to match. An access ACL that the mode bits represent
// fully is not stored, and an ACL without entries is removed.
func (t *txn) setACL(n *inode, name string, value []byte, exists bool) error {
	list, err := acl.Parse(value)
	if err != nil {
		return err
	}
	if list != nil && name == acl.Access {
		n.Mode = n.Mode&^fs.ModePerm | list.Mode()
		if !t.keepsSetGID(n.GID) {
			n.Mode &^= fs.ModeSetGID
		}
		if list.Minimal() {
			list = nil
		}
	}
	switch {
	case list != nil:
		t.storeXattr(n, name, list.Bytes(), exists)
	case exists:
		t.dropXattr(n, name)
	}
	return nil
}

func (t *txn) storeXattr(n *inode, name string, value []byte, exists bool) {
	t.key = keyName(t.key[:0], tagXattr, n.Ino, name)
	t.v.Set(t.key, value)
	if !exists {
		n.Xattrs++
		n.HasXattr = true
	}
	n.touch()
}

func (t *txn) dropXattr(n *inode, name string) {
	t.remove(keyName(t.key[:0], tagXattr, n.Ino, name))
	n.Xattrs--
	n.HasXattr = n.Xattrs > 0
	n.touch()
}

// roomForName checks that listxattr(2) can still return all names after one is added.
func (t *txn) roomForName(n *inode, name string) error {
	size := len(name) + 1
	err := scan(t.v, key1(nil, tagXattr, n.Ino), key1(nil, tagXattr, n.Ino+1), false, func(k, _ []byte) (bool, error) {
		size += len(k) - 9 + 1
		return true, nil
	})
	if err == nil && size > maxNames {
		err = fs.KindNoSpace
	}
	return err
}

// dropCapability removes a file's capabilities after a change to its data or owner.
func (t *txn) dropCapability(n *inode) error {
	if n.Xattrs == 0 {
		return nil
	}
	t.key = keyName(t.key[:0], tagXattr, n.Ino, capability)
	_, ok, err := t.v.Get(t.key)
	if err != nil {
		return storage(err)
	}
	if ok {
		t.dropXattr(n, capability)
	}
	return nil
}
