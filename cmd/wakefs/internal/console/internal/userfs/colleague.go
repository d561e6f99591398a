package userfs

import (
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// nobody is an ID that no user and no group has.
const nobody = math.MaxUint32

// A Colleague is a user or a group to share with.
type Colleague struct {
	entry   acl.Entry // without permissions
	cred    fs.Cred
	members []uint32 // of a group, as far as they are known
	// hasOwnGroup is set for a user whose primary group has her ID, and no other member.
	hasOwnGroup bool
}

func (u *FS) accounts() []fs.Cred {
	if u.Accounts == nil {
		return nil
	}
	return u.Accounts()
}

// account returns the groups of a user, if they are known.
func (u *FS) account(uid uint32) (fs.Cred, bool) {
	for _, cred := range u.accounts() {
		if cred.UID == uid {
			return cred, true
		}
	}
	return u.Cred, uid == u.Cred.UID
}

// members returns the users with an account who are in a group.
func (u *FS) members(gid uint32) (uids []uint32) {
	for _, cred := range u.accounts() {
		if cred.Member(gid) {
			uids = append(uids, cred.UID)
		}
	}
	return uids
}

// isOwnGroup reports whether a group is the primary group of the user with its ID, and of her
// alone.
func (u *FS) isOwnGroup(gid uint32) bool {
	cred, known := u.account(gid)
	return known && cred.GID == gid && slices.Equal(u.members(gid), []uint32{gid})
}

// Colleague returns the user or the group that an entry of an ACL stands for.
func (u *FS) Colleague(e acl.Entry) Colleague {
	if e.IsPassage() && e.Tag == acl.NamedGroup && u.isOwnGroup(e.ID) {
		e.Tag = acl.NamedUser
	}
	e.Perm = 0
	if e.Tag == acl.NamedGroup {
		anyMember := fs.Cred{UID: nobody, GID: e.ID}
		return Colleague{entry: e, cred: anyMember, members: u.members(e.ID)}
	}
	cred, known := u.account(e.ID)
	if !known {
		cred = fs.Cred{UID: e.ID, GID: nobody}
	}
	return Colleague{entry: e, cred: cred, hasOwnGroup: u.isOwnGroup(e.ID)}
}

// Entry returns the entry that names the colleague, without permissions.
func (c Colleague) Entry() acl.Entry { return c.entry }

func (c Colleague) with(perm uint16) acl.Entry {
	c.entry.Perm = perm
	return c.entry
}

// passage returns the entry that lets the colleague pass through a folder. It names a user's own
// group if possible: an entry for the user would override those of her teams, but groups add up.
func (c Colleague) passage() acl.Entry {
	e := c.with(PermSearch)
	if c.hasOwnGroup {
		e.Tag = acl.NamedGroup
	}
	return e
}

// isPassage reports whether an entry is a passage of the colleague, in either form.
func (c Colleague) isPassage(e acl.Entry) bool { return e == c.passage() || e == c.with(PermSearch) }

// withPassage returns a folder's list with the colleague's passage, in its best form.
func (c Colleague) withPassage(list acl.List) acl.List {
	list = c.withoutOwnPassage(list)
	if slices.ContainsFunc(list, c.entry.Same) { // it denies the search, whatever her groups may do
		return list.With(c.with(PermSearch))
	}
	return list.With(c.passage())
}

func (c Colleague) withoutOwnPassage(list acl.List) acl.List {
	for _, e := range list.Passages() {
		if c.isPassage(e) {
			list = list.Without(e)
		}
	}
	return list
}

// withoutPassages removes the passages that the colleague's own entry makes needless. For a group,
// these are the passages that name its members as users, which would override its entry.
func (c Colleague) withoutPassages(list acl.List) acl.List {
	for _, e := range list.Passages() {
		if e.Tag == acl.NamedUser && slices.Contains(c.members, e.ID) {
			list = list.Without(e)
		}
	}
	return c.withoutOwnPassage(list)
}

// isNamedIn reports whether a list has an entry for the colleague herself.
func (c Colleague) isNamedIn(list acl.List) bool { return slices.ContainsFunc(list, c.entry.Same) }
