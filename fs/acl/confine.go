package acl

import (
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Confine is the rule for all that gets the content of something else, by an undo, a restoration or
// a copy. It narrows the ACLs of inode, which lies below the directories in to, until it admits
// only users who pass all barriers in from, whatever their groups are. If that holds already, the
// ACLs stay as they are. The owner keeps her permissions, since she could give herself any.
//
// A directory in from takes nothing from users whom those in to keep out. account is as for Limit,
// and may be nil.
func Confine(inode Barrier, from, to []Barrier, account func(uid uint32) (fs.Cred, bool)) Barrier {
	if account == nil {
		account = func(uint32) (fs.Cred, bool) { return fs.Cred{}, false }
	}
	for _, b := range from {
		if b.Equal(inode) || slices.ContainsFunc(to, b.Equal) {
			continue
		}
		if b.Above {
			inode.List = inode.confinedBy(b, to, account)
			continue
		}

		inode.List = inode.confinedBy(b, nil, account)
		inherited := inode.ofNewEntries()
		if l := inherited.confinedBy(b.ofNewEntries(), nil, account); !slices.Equal(l, inherited.List) {
			inode.Default = l
		}
	}
	return inode
}

// ofNewEntries returns what a directory passes on. Without a default ACL, the usual umask decides.
func (b Barrier) ofNewEntries() Barrier {
	return NewBarrier(&fs.Attr{UID: noID, GID: noID, Mode: 0o755}, b.Default)
}

// anonymous stands for every user whom no list names. No Audience names root.
const anonymous = 0

// confinedBy returns b's access ACL, without what other denies to users who pass the way.
func (b Barrier) confinedBy(other Barrier, way []Barrier, account func(uint32) (fs.Cred, bool)) List {
	ours, theirs := b.audience(), other.audience()
	gates := []Audience{ours}
	for _, dir := range way {
		gates = append(gates, dir.audience())
	}
	users := map[uint32]uint16{anonymous: 0}
	for _, u := range append(gates, theirs) {
		maps.Copy(users, u.users)
	}
	maps.DeleteFunc(users, func(uid uint32, _ uint16) bool {
		isOwner := uid == b.UID && uid != anonymous
		return isOwner || !slipsPast(&theirs, uid, gates)
	})
	if len(users) == 0 {
		return b.List
	}

	limited := b
	limited.List = b.List.limit(b.attr(), theirs, account)
	if e := (Entry{Tag: NamedUser, ID: b.UID}); slices.ContainsFunc(b.List, e.Same) {
		// Without her entry, the owner's share of all below a directory would seem to have ended.
		e.Perm = b.List.entries().permFor(e)
		limited.List = limited.List.With(e)
	}
	left := limited.audience()
	if _, anybody := users[anonymous]; anybody || !slipsPast(&left, anonymous, append(gates, theirs)) {
		return limited.List
	}

	// That would leave out the members of two groups, so name the few users instead.
	for uid := range users {
		cred, known := account(uid)
		cred.UID = uid
		b.List = b.List.With(Entry{NamedUser, ours.ofAccount(&cred, known) & theirs.ofAccount(&cred, known), uid})
	}
	return b.List
}

func (b Barrier) audience() Audience {
	if b.Above {
		return b.List.Visitors(b.attr())
	}
	return b.List.audience(b.attr(), unchanged)
}

// slipsPast reports whether there are groups with which a user gets a permission from all gates,
// but not from u.
//
// Two sets of groups that pass the gates do so together, so it is enough to try the largest. That
// has all but the groups that u admits, and those that a gate would hold against her.
func slipsPast(u *Audience, uid uint32, gates []Audience) bool {
	return slices.ContainsFunc([]uint16{mayRead, mayWrite, maySearch}, func(perm uint16) bool {
		avoided := map[uint32]uint16{}
		if _, named := u.users[uid]; !named {
			maps.Copy(avoided, u.groups)
			maps.DeleteFunc(avoided, func(_ uint32, granted uint16) bool { return granted&perm == 0 })
		}

		refuses := func(gate Audience) bool { return gate.inAllBut(avoided, uid)&perm == 0 }
		for i := slices.IndexFunc(gates, refuses); i >= 0; i = slices.IndexFunc(gates, refuses) {
			maps.Copy(avoided, gates[i].groups)
			if refuses(gates[i]) {
				return false
			}
		}
		return refuses(*u)
	})
}

// inAllBut returns what a user has who is in all groups but some.
func (u *Audience) inAllBut(avoided map[uint32]uint16, uid uint32) uint16 {
	cred := fs.Cred{UID: uid, GID: noID}
	for gid := range u.groups {
		if _, ok := avoided[gid]; !ok {
			cred.Groups = append(cred.Groups, gid)
		}
	}
	return u.ofAccount(&cred, true)
}
