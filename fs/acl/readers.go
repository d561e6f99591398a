package acl

import "slices"

// Readers returns a barrier that the readers of a file pass. Confine takes nothing from them, not
// even the permissions that they lack on that file, and everything from all other users.
func (b Barrier) Readers() Barrier {
	list := slices.Clone(b.List)
	for i := range list {
		// Only the mask's being empty counts for Linux, so an entry that is not empty stays so.
		if e := &list[i]; e.Perm&mayRead != 0 {
			e.Perm = mayAll
		} else if e.Perm != 0 {
			e.Perm = mayWrite
		}
	}
	return Barrier{UID: b.UID, GID: b.GID, List: list, Above: true}
}

// AdmitWriters lets those users and groups write whom the default ACL of a directory lets write, if
// they may read already. newGroup is the group that new files get there, or nil if that depends on
// their creator.
func (u *Audience) AdmitWriters(inherited List, newGroup *uint32) {
	for _, e := range inherited.Effective() {
		if e.Tag == OwningGroup && newGroup != nil {
			e.Tag, e.ID = NamedGroup, *newGroup
		}

		switch {
		case e.Perm&mayWrite == 0:
		case e.Tag == NamedGroup && u.ofGroup(e.ID)&mayRead != 0:
			u.groups[e.ID] = mayRead | mayWrite
		case e.Tag == NamedUser && u.SurelyAdmits(e.ID):
			u.users[e.ID] = mayRead | mayWrite
		}
	}
}
