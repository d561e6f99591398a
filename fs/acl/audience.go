package acl

import (
	"maps"

	"github.com/wakefs/wakefs/fs"
)

// The bits of Entry.Perm.
const (
	mayRead   = 4
	mayWrite  = 2
	maySearch = 1
	mayAll    = 7
)

// An Audience says who may use a file. It is a List whose owner and owning group are named like any
// other user and group, so it means the same for a file of another owner.
type Audience struct {
	users  map[uint32]uint16
	groups map[uint32]uint16
	other  uint16

	// writer is the owner of the file that the Audience was made from, or 0. Every owner can give
	// herself the right to write, so having it says nothing about other files.
	writer uint32
}

// Audience returns who may read and write an inode whose access ACL is l, which may be nil.
func (l List) Audience(a *fs.Attr) Audience {
	u := l.audience(a, func(perm uint16) uint16 { return perm & (mayRead | mayWrite) })
	u.writer = a.UID
	return u
}

// Visitors returns who may enter a directory whose access ACL is l, which may be nil. They have all
// permissions in the result, and everybody else has none.
func (l List) Visitors(dir *fs.Attr) Audience {
	return l.audience(dir, func(perm uint16) uint16 { return (perm & maySearch) * mayAll })
}

func (l List) audience(a *fs.Attr, convert func(perm uint16) uint16) Audience {
	if l == nil || l.groupClass().Perm == 0 { // Linux ignores the ACL if the group bits are zero
		l = FromMode(a.Mode)
	}
	u := Audience{users: map[uint32]uint16{}, groups: map[uint32]uint16{}}
	for _, e := range l.Effective() {
		perm := convert(e.Perm)
		switch e.Tag {
		case Owner:
			u.users[a.UID] = perm
		case NamedUser:
			if _, counted := u.users[e.ID]; !counted { // the first entry for a user decides
				u.users[e.ID] = perm
			}
		case OwningGroup:
			u.groups[a.GID] |= perm
		case NamedGroup:
			u.groups[e.ID] |= perm
		case Other:
			u.other = perm
		}
	}
	delete(u.users, 0) // root needs no permission
	return u
}

// bounds returns the least and the most that a user without an entry can have, depending on her
// groups.
func (u *Audience) bounds() (least, most uint16) {
	least, most = u.other, u.other
	for _, perm := range u.groups {
		least &= perm
		most |= perm
	}
	return least, most
}

// ofGroup returns what every member of a group has, unless she has an entry of her own.
func (u *Audience) ofGroup(gid uint32) uint16 {
	if perm, named := u.groups[gid]; named {
		return perm
	}
	least, _ := u.bounds()
	return least
}

// ofUser returns what a user has, whichever groups she joins or leaves.
func (u *Audience) ofUser(uid uint32, primary PrimaryGroup) uint16 {
	if perm, named := u.users[uid]; named {
		return perm
	}
	least, most := u.bounds()
	if least == most {
		return least
	}
	if gid, known := primary(uid); known {
		return u.ofGroup(gid)
	}
	return least
}

// IsPublic reports whether every user may read.
func (u *Audience) IsPublic() bool {
	least, _ := u.bounds()
	for _, perm := range u.users {
		least &= perm
	}
	return least&mayRead != 0
}

// SurelyAdmits reports whether a user may read, whichever groups she is in.
func (u *Audience) SurelyAdmits(uid uint32) bool {
	unknown := func(uint32) (uint32, bool) { return 0, false }
	return u.ofUser(uid, unknown)&mayRead != 0
}

// PrimaryGroup returns a group that a user never leaves, if one is known.
type PrimaryGroup func(uid uint32) (gid uint32, known bool)

// Intersect returns an Audience that gives no user more than any of the given ones does, now or
// after she has joined or left a group. An ACL cannot say "members of both groups", so such users
// are left out.
func Intersect(all []Audience, primary PrimaryGroup) Audience {
	both := Audience{users: map[uint32]uint16{}, groups: map[uint32]uint16{}, other: mayAll}
	limits := map[uint32]uint16{} // of each user, what all entries with her name grant
	for i := range all {
		both.other &= all[i].other
		for gid := range all[i].groups {
			both.groups[gid] = mayAll
		}
		for uid, perm := range all[i].users {
			if earlier, ok := limits[uid]; ok {
				perm &= earlier
			}
			limits[uid] = perm
		}
	}
	for gid := range both.groups {
		for i := range all {
			both.groups[gid] &= all[i].ofGroup(gid)
		}
	}
	least, most := both.bounds()
	for uid, limit := range limits {
		perm := limit
		for i := 0; i < len(all) && perm != 0; i++ {
			perm &= all[i].ofUser(uid, primary)
			if all[i].writer == uid {
				perm &^= mayWrite
			}
		}
		// Without an entry, her groups decide. That is better, since it follows her memberships.
		wouldLose := perm&^least != 0
		couldGain := most&^limit != 0
		if wouldLose || couldGain {
			both.users[uid] = perm
		}
	}
	return both
}

// List returns the access ACL that admits the Audience to a file with the given owner and group.
// The owner may read and write. For a directory, readers may also enter.
func (u *Audience) List(uid, gid uint32, isDir bool) List {
	convert := func(perm uint16) uint16 {
		perm &= mayRead | mayWrite
		if isDir && perm&mayRead != 0 {
			perm |= maySearch
		}
		return perm
	}
	entries := []Entry{
		{Tag: Owner, Perm: convert(mayAll), ID: noID},
		{Tag: OwningGroup, Perm: convert(u.ofGroup(gid)), ID: noID},
		{Tag: Other, Perm: convert(u.other), ID: noID},
	}
	for id, perm := range u.users {
		if id != uid {
			entries = append(entries, Entry{Tag: NamedUser, Perm: convert(perm), ID: id})
		}
	}
	groups := maps.Clone(u.groups)
	delete(groups, gid)
	if least, _ := u.bounds(); least == u.other { // no group denies, so these make no difference
		maps.DeleteFunc(groups, func(_ uint32, perm uint16) bool { return perm == u.other })
	}
	for id, perm := range groups {
		entries = append(entries, Entry{Tag: NamedGroup, Perm: convert(perm), ID: id})
	}
	return assemble(entries)
}
