package acl

import (
	"maps"

	"github.com/wakefs/wakefs/fs"
)

// Limit returns the access ACL l of the inode a, without the permissions that the inode other
// denies with its access ACL limit. Either list may be nil. The inodes may differ in their owners
// and groups. The owner of a keeps her permissions, since she could give herself any.
//
// The result holds for a user in any groups, except that account may tell the groups of a user whom
// a list names. As for Intersect, a user is left out whom the lists admit by different groups.
func (l List) Limit(a *fs.Attr, limit List, other *fs.Attr, account func(uid uint32) (fs.Cred, bool)) List {
	return l.limit(a, limit.audience(other, unchanged), account)
}

func unchanged(perm uint16) uint16 { return perm }

func (l List) limit(a *fs.Attr, theirs Audience, account func(uid uint32) (fs.Cred, bool)) List {
	ours := l.audience(a, unchanged)
	both := commonGroups(&ours, &theirs, a.GID)
	entries := []Entry{
		{Tag: Owner, Perm: uint16(a.Mode >> 6 & mayAll), ID: noID},
		{Tag: OwningGroup, Perm: both.groups[a.GID], ID: noID},
		{Tag: Other, Perm: both.other, ID: noID},
	}
	for gid, perm := range both.groups {
		if gid != a.GID {
			entries = append(entries, Entry{Tag: NamedGroup, Perm: perm, ID: gid})
		}
	}
	_, most := both.bounds()
	for uid, named := range commonNames(ours.users, theirs.users) {
		if uid == a.UID {
			continue
		}
		cred, known := account(uid)
		cred.UID = uid
		perm := ours.ofAccount(&cred, known) & theirs.ofAccount(&cred, known)
		// Without an entry, her groups decide. That is better, since it follows her memberships.
		_, isOurs := ours.users[uid]
		_, isTheirs := theirs.users[uid]
		wouldLose := perm&^both.ofAccount(&cred, known) != 0
		couldGain := most&^named != 0
		if isOurs && isTheirs || wouldLose || couldGain {
			entries = append(entries, Entry{Tag: NamedUser, Perm: perm, ID: uid})
		}
	}
	return assemble(entries)
}

// commonGroups returns what two Audiences both give to the users whom neither names. The result has
// an entry for the group owning.
func commonGroups(x, y *Audience, owning uint32) Audience {
	both := Audience{groups: map[uint32]uint16{}, other: x.other & y.other}
	for gid := range commonNames(x.groups, y.groups) {
		perm := x.ofGroup(gid) & y.ofGroup(gid)
		_, inX := x.groups[gid]
		_, inY := y.groups[gid]
		if inX && inY || perm != both.other || gid == owning {
			both.groups[gid] = perm
		}
	}
	return both
}

// commonNames returns, for each ID in one of two maps, what all entries with that ID grant.
func commonNames(x, y map[uint32]uint16) map[uint32]uint16 {
	both := maps.Clone(x)
	for id, perm := range y {
		if earlier, ok := both[id]; ok {
			perm &= earlier
		}
		both[id] = perm
	}
	return both
}

// ofAccount returns what a user has. Unless her groups are known, that is what she has in any.
func (u *Audience) ofAccount(cred *fs.Cred, known bool) uint16 {
	if perm, named := u.users[cred.UID]; named {
		return perm
	}
	if !known {
		least, _ := u.bounds()
		return least
	}
	var perm uint16
	inGroup := false
	for gid, granted := range u.groups {
		if cred.Member(gid) {
			inGroup = true
			perm |= granted
		}
	}
	if !inGroup {
		return u.other
	}
	return perm
}
