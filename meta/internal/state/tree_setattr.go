package state

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// attribEvents lists the changes that cause an attrib event. A size change counts as a write and
// causes a close event instead.
const attribEvents = fs.SetMode | fs.SetUID | fs.SetGID | fs.SetAtime | fs.SetMtime | fs.SetAtimeNow | fs.SetMtimeNow

func (t *txn) setAttr(op *fs.SetAttr, r *fs.OpResult) error {
	n, err := t.inode(op.Ino)
	if err != nil {
		return err
	}
	if err := t.maySetAttr(op, n); err != nil {
		return err
	}
	before := n.Version
	if op.Set&fs.SetSize != 0 {
		n.emptied = n.emptied || op.Size == 0 && n.Size > 0 && op.Set&fs.SetResume == 0
		n.rewritten = n.rewritten || op.Size == 0 && n.Size == 0
		if op, err = t.truncationStep(op, n, r); err != nil {
			return err
		}
		if err := t.resize(n, op.Size); err != nil {
			return err
		}
	}
	if err := t.chown(op, n); err != nil {
		return err
	}
	if op.Set&fs.SetMode != 0 {
		if err := t.chmod(n, op.Mode); err != nil {
			return err
		}
	}
	truncatedByUser := op.Set&fs.SetSize != 0 && t.tx.Check && t.tx.Cred.UID != 0
	if op.Set&fs.SetKillPriv != 0 || truncatedByUser {
		n.Mode = t.withoutPrivileges(n)
		if op.Set&fs.SetKillGroup != 0 {
			n.Mode &^= fs.ModeSetGID
		}
	}
	if op.Set&(fs.SetSize|fs.SetKillPriv) != 0 {
		if err := t.dropCapability(n); err != nil {
			return err
		}
	}
	if op.Set&fs.SetFlags != 0 {
		n.Flags = op.Flags
	}
	n.Implied = n.Implied && op.Set&(fs.SetMode|fs.SetUID|fs.SetGID|fs.SetFlags) == 0
	t.setTimes(op, n)
	n.edited = op.Set&fs.SetResume == 0 || !t.inSteps()
	if n.Version == before { // otherwise resize has already bumped it
		t.bump(n)
	}
	r.Attr = n.Attr
	if op.Set&attribEvents != 0 {
		if err := t.events.emitForLinks(fs.EventAttrib, n); err != nil {
			return err
		}
	}
	if err := t.renewMarker(op, n); err != nil {
		return err
	}
	if op.Set&fs.SetSize != 0 && op.Set&fs.SetClose != 0 {
		return t.events.emitClosed(n)
	}
	return nil
}

// renewMarker lets an empty file arrive again that is truncated or touched, since it has no other
// way to be written. The truncated file arrives when it is closed.
func (t *txn) renewMarker(op *fs.SetAttr, n *inode) error {
	isMarker := n.IsRegular() && n.Size == 0 && n.Arrived == n.DataVersion
	switch {
	case !isMarker:
	case op.Set&fs.SetSize != 0 && t.events.wants(fs.EventArrive) && t.revised():
		n.Arrived = 0
	case op.Set&fs.SetMtimeNow != 0 && t.events.wants(fs.EventReady) && t.revised():
		return t.events.arriveForReady(n)
	}
	return nil
}

// truncationStep returns op, or the part of it that this Tx does.
func (t *txn) truncationStep(op *fs.SetAttr, n *inode, r *fs.OpResult) (*fs.SetAttr, error) {
	if op.Set&fs.SetStep == 0 || !t.inSteps() || n.Extents < 2 || op.Size >= n.ExtEnd {
		return op, nil
	}
	size, err := t.stepStart(t.v, n.Ino, op.Size)
	if err != nil || size == op.Size {
		return op, err
	}
	r.ID = 1
	const kept = fs.SetSize | fs.SetKillPriv | fs.SetKillGroup | fs.SetResume
	return &fs.SetAttr{Ino: op.Ino, Set: op.Set & kept, Size: size}, nil
}

func (t *txn) setTimes(op *fs.SetAttr, n *inode) {
	if op.Set&fs.SetAtime != 0 {
		n.Atime = op.Atime
	}
	if op.Set&fs.SetMtime != 0 {
		n.Mtime = op.Mtime
	}
	if op.Set&fs.SetAtimeNow != 0 {
		n.Atime = t.tx.Time
	}
	if op.Set&fs.SetMtimeNow != 0 {
		n.Mtime = t.tx.Time
	}
}

// maySetAttr makes the same checks as setattr_prepare in Linux.
func (t *txn) maySetAttr(op *fs.SetAttr, n *inode) error {
	if op.Set&fs.SetSize != 0 {
		switch {
		case n.IsDir():
			return fs.KindIsDir
		case !n.IsRegular() || op.Size < 0:
			return invalid("size %d of inode %d", op.Size, op.Ino)
		}
	}
	if op.Set&fs.SetMode != 0 && n.Mode&fs.ModeType == fs.ModeSymlink {
		return fs.KindUnsupported
	}
	if err := t.mayFlags(op, n); err != nil {
		return err
	}
	if !t.tx.Check || t.tx.Cred.UID == 0 {
		return nil
	}
	owner := t.tx.Cred.UID == n.UID
	needsOwner := op.Set&(fs.SetUID|fs.SetGID|fs.SetMode|fs.SetAtime|fs.SetMtime) != 0
	givesAway := op.Set&fs.SetUID != 0 && op.UID != n.UID
	foreignGroup := op.Set&fs.SetGID != 0 && op.GID != n.GID && !t.tx.Cred.Member(op.GID)
	switch {
	case needsOwner && !owner, givesAway, foreignGroup:
		return fs.KindPermission
	case t.tx.Within != 0 && !owner:
		return t.maySetOthers(op, n)
	case op.Set&fs.SetSize != 0 && !n.made,
		op.Set&(fs.SetAtimeNow|fs.SetMtimeNow) != 0 && !owner:
		return t.may(n, MayWrite)
	}
	return nil
}

// mayFlags enforces the inode's flags and checks permission to change them. The owner may change
// flags, but only root may change Immutable and AppendOnly.
func (t *txn) mayFlags(op *fs.SetAttr, n *inode) error {
	const touch = fs.SetAtimeNow | fs.SetMtimeNow
	if op.Set&fs.SetFlags != 0 {
		if op.Flags&^fs.KnownFlags != 0 {
			return fs.KindUnsupported
		}
		if (op.Flags^n.Flags)&(fs.Immutable|fs.AppendOnly) != 0 {
			if err := t.mayAdmin(); err != nil {
				return err
			}
		}
		if op.Set == fs.SetFlags {
			return t.mayOwn(n)
		}
	}
	breaksAppendOnly := n.Flags&fs.AppendOnly != 0 && op.Set&^touch != 0
	if n.Flags&fs.Immutable != 0 || breaksAppendOnly {
		return fs.KindPermission
	}
	return nil
}

// chown sets the owner and group. For a non-directory it also clears setuid, clears setgid where it
// grants privileges, and drops security.capability.
func (t *txn) chown(op *fs.SetAttr, n *inode) error {
	if op.Set&(fs.SetUID|fs.SetGID) == 0 {
		return nil
	}
	if !n.IsDir() {
		n.Mode = t.withoutPrivileges(n)
		if err := t.dropCapability(n); err != nil {
			return err
		}
	}
	if op.Set&fs.SetUID != 0 {
		n.UID = op.UID
	}
	if op.Set&fs.SetGID != 0 {
		n.GID = op.GID
	}
	return nil
}

// withoutPrivileges returns n's mode without setuid. It also clears setgid if the file is
// group-executable or the Tx's user is not in its group.
func (t *txn) withoutPrivileges(n *inode) uint32 {
	mode := n.Mode &^ fs.ModeSetUID
	if mode&0o010 != 0 || !t.keepsSetGID(n.GID) {
		mode &^= fs.ModeSetGID
	}
	return mode
}

// chmod sets the permission bits and updates the ACL to match.
func (t *txn) chmod(n *inode, mode uint32) error {
	if mode&fs.ModeSetGID != 0 && !t.keepsSetGID(n.GID) {
		mode &^= fs.ModeSetGID
	}
	n.Mode = n.Mode&fs.ModeType | mode&0o7777
	if n.Xattrs == 0 {
		return nil
	}
	list, err := loadACL(t.v, n.Ino, acl.Access)
	if err != nil || list == nil {
		return err
	}
	list.Chmod(n.Mode)
	t.storeXattr(n, acl.Access, list.Bytes(), true)
	return nil
}

// resize truncates a file, or extends it with a hole.
func (t *txn) resize(n *inode, size int64) error {
	n.Mtime = t.tx.Time
	if size == n.Size {
		return nil
	}
	if size < n.Size {
		if err := t.overwrite(n, size, fs.MaxSize); err != nil {
			return err
		}
	}
	n.Size = size
	n.Ctime = t.tx.Time
	n.write()
	t.endLog(n)
	return nil
}
