// Package acl implements POSIX access control lists, see acl(5), and the permission check that
// Linux makes with them. Parse decodes the extended attribute that holds a List, and Permits
// decides access. The package is pure, so that the metadata and every way in share one rule.
package acl

import (
	"encoding/binary"

	"github.com/wakefs/wakefs/fs"
)

// The names of the extended attributes that hold ACLs.
const (
	Access  = "system.posix_acl_access"
	Default = "system.posix_acl_default" // of a directory; new entries inherit it
)

// IsName reports whether an extended attribute holds an ACL.
func IsName(name string) bool { return name == Access || name == Default }

// Tag is the kind of an Entry.
type Tag uint16

// The tags, as in Linux's posix_acl_xattr.h, and in the order of a List.
const (
	Owner       Tag = 0x01
	NamedUser   Tag = 0x02
	OwningGroup Tag = 0x04
	NamedGroup  Tag = 0x08
	Mask        Tag = 0x10
	Other       Tag = 0x20
)

// Entry grants permissions to one user, group or class.
type Entry struct {
	Tag  Tag
	Perm uint16 // read 4, write 2, execute 1
	ID   uint32 // of a NamedUser or NamedGroup
}

// List is a valid ACL, or nil for none.
type List []Entry

// The attribute is a version, then the tag, permissions and ID of each entry, all little-endian.
const (
	version   = 2
	entrySize = 8
	noID      = ^uint32(0)

	// HeaderSize is the size of an attribute without entries. Setting one removes the ACL.
	HeaderSize = 4
)

// Parse decodes an extended attribute. One without entries yields nil. The error is KindInvalid.
func Parse(b []byte) (List, error) {
	whole := len(b) >= HeaderSize && (len(b)-HeaderSize)%entrySize == 0
	if !whole || binary.LittleEndian.Uint32(b) != version {
		return nil, invalid("not an ACL of version %d", version)
	}
	b = b[HeaderSize:]
	if len(b) == 0 {
		return nil, nil
	}
	l := make(List, 0, len(b)/entrySize)
	for ; len(b) > 0; b = b[entrySize:] {
		l = append(l, Entry{
			Tag:  Tag(binary.LittleEndian.Uint16(b)),
			Perm: binary.LittleEndian.Uint16(b[2:]),
			ID:   binary.LittleEndian.Uint32(b[4:]),
		})
	}
	if err := l.check(); err != nil {
		return nil, err
	}
	return l, nil
}

// check validates a list against acl(5): the three base entries occur once and in order, and there
// is a mask if there are named entries.
func (l List) check() error {
	var seen, last Tag
	for _, e := range l {
		named := e.Tag == NamedUser || e.Tag == NamedGroup
		inOrder := e.Tag > last || named && e.Tag == last
		if e.Perm&^7 != 0 || !inOrder {
			return invalid("ACL entries out of order, or unknown permissions")
		}
		switch e.Tag {
		case Owner, NamedUser, OwningGroup, NamedGroup, Mask, Other:
		default:
			return invalid("unknown ACL entry %#x", e.Tag)
		}
		seen |= e.Tag
		last = e.Tag
	}
	const base = Owner | OwningGroup | Other
	lacksMask := seen&(NamedUser|NamedGroup) != 0 && seen&Mask == 0
	if seen&base != base || lacksMask {
		return invalid("an ACL needs user, group and other entries, and a mask if it has named entries")
	}
	return nil
}

func invalid(format string, args ...any) error {
	return fs.Errorf("", fs.KindInvalid, "", format, args...)
}

// FromMode returns the minimal list that is equivalent to the permission bits.
func FromMode(mode uint32) List {
	l := List{{Tag: Owner, ID: noID}, {Tag: OwningGroup, ID: noID}, {Tag: Other, ID: noID}}
	l.Chmod(mode)
	return l
}

// Bytes encodes the list as an extended attribute.
func (l List) Bytes() []byte {
	b := make([]byte, 0, HeaderSize+entrySize*len(l))
	b = binary.LittleEndian.AppendUint32(b, version)
	for _, e := range l {
		b = binary.LittleEndian.AppendUint16(b, uint16(e.Tag))
		b = binary.LittleEndian.AppendUint16(b, e.Perm)
		b = binary.LittleEndian.AppendUint32(b, e.ID)
	}
	return b
}

// Minimal reports whether the list has only the three entries that the permission bits represent.
func (l List) Minimal() bool { return len(l) == 3 }

// find returns the entry with a tag that occurs only once, or nil.
func (l List) find(tag Tag) *Entry {
	for i := range l {
		if l[i].Tag == tag {
			return &l[i]
		}
	}
	return nil
}

// groupClass returns the entry that corresponds to the group bits of the mode.
func (l List) groupClass() *Entry {
	if mask := l.find(Mask); mask != nil {
		return mask
	}
	return l.find(OwningGroup)
}

// Mode returns the permission bits that correspond to the list, which must not be nil.
func (l List) Mode() uint32 {
	return uint32(l.find(Owner).Perm<<6 | l.groupClass().Perm<<3 | l.find(Other).Perm)
}

// Chmod applies permission bits to the list, which must not be nil.
func (l List) Chmod(mode uint32) {
	l.find(Owner).Perm = uint16(mode >> 6 & 7)
	l.groupClass().Perm = uint16(mode >> 3 & 7)
	l.find(Other).Perm = uint16(mode & 7)
}

// Inherit turns a default ACL into the access ACL of a file created with mode, and returns the
// file's mode. ACL and mode restrict each other.
func (l List) Inherit(mode uint32) uint32 {
	perm := l.Mode() & mode
	l.Chmod(perm)
	return mode&^fs.ModePerm | perm
}

// Permits reports whether a user has all the permissions in want (read 4, write 2, execute 1) on an
// inode with the access ACL l, which may be nil. It knows nothing of root's privileges.
func (l List) Permits(attr *fs.Attr, cred *fs.Cred, want uint32) bool {
	grants := func(bits uint32) bool { return want&^(bits&7) == 0 }
	groupBits := attr.Mode >> 3 & 7
	if cred.UID == attr.UID {
		return grants(attr.Mode >> 6)
	}
	if l == nil || groupBits == 0 { // Linux ignores the ACL if the group bits are zero
		if cred.Member(attr.GID) {
			return grants(groupBits)
		}
		return grants(attr.Mode)
	}
	mask := l.groupClass().Perm
	inGroup := false
	for _, e := range l {
		if e.Tag == NamedUser && e.ID == cred.UID {
			return grants(uint32(e.Perm & mask))
		}
		inOwning := e.Tag == OwningGroup && cred.Member(attr.GID)
		inNamed := e.Tag == NamedGroup && cred.Member(e.ID)
		if inOwning || inNamed {
			inGroup = true
			if grants(uint32(e.Perm & mask)) {
				return true
			}
		}
	}
	return !inGroup && grants(uint32(l.find(Other).Perm))
}

// Denied returns the group and other bits that the list denies to some user of that class. A file
// without an ACL grants nobody more than the original if its mode lacks them.
func (l List) Denied() uint32 {
	var denied uint16
	for _, e := range l {
		lacks := 7 &^ (e.Perm & l.groupClass().Perm)
		switch e.Tag {
		case NamedUser:
			denied |= lacks<<3 | lacks
		case OwningGroup:
			denied |= lacks << 3
		case NamedGroup:
			denied |= lacks
		}
	}
	return uint32(denied)
}
