package state

import (
	"encoding/binary"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// The mask bits for Access, as in access(2).
const (
	MayExec  = 1
	MayWrite = 2
	MayRead  = 4
)

// Access checks an inode's mode bits and ACL as Linux does, including root's privileges. mask
// combines MayRead, MayWrite and MayExec. attr must have been read from r. It returns KindAccess if
// access is denied. An inode in the past needs the permissions of then and of now.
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
	mode := attr.Mode & fs.ModePerm
	var have uint32
	switch {
	case cred.UID == attr.UID:
		have = mode >> 6
	case attr.HasXattr && mode&0o070 != 0: // Linux ignores the ACL if the group bits are zero
		list, err := loadACL(r, attr.Ino, aclAccess)
		if err != nil {
			return wrapErr("access", "", err)
		}
		if list != nil {
			if list.permits(attr, cred, uint16(mask)) {
				return nil
			}
			return wrapErr("access", "", fs.KindAccess)
		}
		fallthrough
	default:
		have = mode
		if cred.Member(attr.GID) {
			have = mode >> 3
		}
	}
	if mask&^(have&7) != 0 {
		return wrapErr("access", "", fs.KindAccess)
	}
	return nil
}

// may calls Access if the Tx asks for permission checks.
func (t *txn) may(n *inode, mask uint32) error {
	if !t.tx.Check {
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

// The names of the extended attributes that hold ACLs.
const (
	aclAccess  = "system.posix_acl_access"
	aclDefault = "system.posix_acl_default"
)

// The tags of ACL entries, as in Linux's posix_acl_xattr.h.
const (
	aclUserObj  = 0x01
	aclUser     = 0x02
	aclGroupObj = 0x04
	aclGroup    = 0x08
	aclMask     = 0x10
	aclOther    = 0x20

	aclVersion = 2
	aclHeader  = 4 // bytes before the entries
)

type aclEntry struct {
	tag, perm uint16
	id        uint32 // for aclUser and aclGroup
}

// acl is an ACL in the order user, named users, group, named groups, mask, other.
type acl []aclEntry

// parseACL decodes the xattr format: a version, then the tag, permissions and ID of each entry, all
// little-endian. An ACL without entries yields nil, which means that the ACL is to be removed.
func parseACL(b []byte) (acl, error) {
	if len(b) < 4 || binary.LittleEndian.Uint32(b) != aclVersion || (len(b)-4)%8 != 0 {
		return nil, invalid("not an ACL of version %d", aclVersion)
	}
	b = b[4:]
	if len(b) == 0 {
		return nil, nil
	}
	a := make(acl, 0, len(b)/8)
	for ; len(b) > 0; b = b[8:] {
		a = append(a, aclEntry{
			tag: binary.LittleEndian.Uint16(b), perm: binary.LittleEndian.Uint16(b[2:]),
			id: binary.LittleEndian.Uint32(b[4:]),
		})
	}
	return a, a.check()
}

// check validates an ACL against acl(5): the three base entries occur once and in order, and there
// is a mask if there are named entries.
func (a acl) check() error {
	var seen uint16
	last := uint16(0)
	for _, e := range a {
		repeat := e.tag == last && (e.tag == aclUser || e.tag == aclGroup)
		if e.perm&^7 != 0 || e.tag <= last && !repeat {
			return invalid("ACL entries out of order, or unknown permissions")
		}
		switch e.tag {
		case aclUserObj, aclUser, aclGroupObj, aclGroup, aclMask, aclOther:
		default:
			return invalid("unknown ACL entry %#x", e.tag)
		}
		seen |= e.tag
		last = e.tag
	}
	const base = aclUserObj | aclGroupObj | aclOther
	if seen&base != base || seen&(aclUser|aclGroup) != 0 && seen&aclMask == 0 {
		return invalid("an ACL needs user, group and other entries, and a mask if it has named entries")
	}
	return nil
}

func (a acl) bytes() []byte {
	b := binary.LittleEndian.AppendUint32(make([]byte, 0, 4+8*len(a)), aclVersion)
	for _, e := range a {
		b = binary.LittleEndian.AppendUint16(b, e.tag)
		b = binary.LittleEndian.AppendUint16(b, e.perm)
		b = binary.LittleEndian.AppendUint32(b, e.id)
	}
	return b
}

// find returns the entry with a tag that occurs only once, or nil.
func (a acl) find(tag uint16) *aclEntry {
	for i := range a {
		if a[i].tag == tag {
			return &a[i]
		}
	}
	return nil
}

// group returns the entry that corresponds to the group bits of the mode.
func (a acl) group() *aclEntry {
	if m := a.find(aclMask); m != nil {
		return m
	}
	return a.find(aclGroupObj)
}

// mode returns the permission bits that correspond to the ACL, and reports whether they represent
// it fully.
func (a acl) mode() (mode uint32, all bool) {
	all = true
	for _, e := range a {
		if e.tag == aclUser || e.tag == aclGroup || e.tag == aclMask {
			all = false
		}
	}
	u, g, o := a.find(aclUserObj), a.group(), a.find(aclOther)
	return uint32(u.perm)<<6 | uint32(g.perm)<<3 | uint32(o.perm), all
}

// chmod applies permission bits to the ACL.
func (a acl) chmod(mode uint32) {
	a.find(aclUserObj).perm = uint16(mode >> 6 & 7)
	a.group().perm = uint16(mode >> 3 & 7)
	a.find(aclOther).perm = uint16(mode & 7)
}

// permits is the access check of acl(5) for users other than the owner.
func (a acl) permits(attr *fs.Attr, cred *fs.Cred, want uint16) bool {
	limit := uint16(7)
	if m := a.find(aclMask); m != nil {
		limit = m.perm
	}
	inGroup := false
	for _, e := range a {
		switch e.tag {
		case aclUser:
			if e.id == cred.UID {
				return e.perm&limit&want == want
			}
		case aclGroupObj, aclGroup:
			gid := e.id
			if e.tag == aclGroupObj {
				gid = attr.GID
			}
			if cred.Member(gid) {
				inGroup = true
				if e.perm&want == want {
					return e.perm&limit&want == want
				}
			}
		case aclOther:
			return !inGroup && e.perm&want == want
		}
	}
	return false
}

// inherit turns the default ACL a into the access ACL of a file created with mode, and returns the
// file's mode. ACL and mode restrict each other.
func (a acl) inherit(mode uint32) uint32 {
	u, g, o := a.find(aclUserObj), a.group(), a.find(aclOther)
	u.perm &= uint16(mode >> 6)
	g.perm &= uint16(mode >> 3)
	o.perm &= uint16(mode)
	return mode&^fs.ModePerm | uint32(u.perm)<<6 | uint32(g.perm)<<3 | uint32(o.perm)
}

// loadACL returns an inode's ACL, or nil.
func loadACL(r kv.Reader, ino fs.Ino, name string) (acl, error) {
	k := keyName(nil, tagXattr, ino, name)
	v, ok, err := r.Get(k)
	if err != nil {
		return nil, storage(err)
	}
	if !ok {
		return nil, nil
	}
	a, err := parseACL(v)
	return a, corrupt(k, err)
}
