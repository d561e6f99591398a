package acl

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// entries is Effective for a list that may be nil.
func (l List) entries() List {
	if l == nil {
		return nil
	}
	return l.Effective()
}

// Follow returns the list of a file that has missed a change of its directory's access ACL from
// before to now. Each named user and group loses what it has lost on the directory, and none gains.
// Any of the lists may be nil.
func (l List) Follow(before, now List) List { return l.follow(before.entries(), now.entries()) }

// follow is Follow for effective entries.
func (l List) follow(before, now List) List {
	for _, e := range slices.Backward(l.entries()) { // groups first
		had, has := before.permFor(e), now.permFor(e)
		if !e.Named() || had&^has == 0 || has > passagePerm && e.Perm&had&^has == 0 {
			continue
		}
		if has > passagePerm { // the share was lowered
			e.Perm &^= had &^ has
			l = l.With(e)
			continue
		}
		// The share has ended. Without an entry, a user falls back to the groups or to the others.
		grantsMore := func(other Entry) bool { return other.Tag > NamedUser && other.Perm&^e.Perm != 0 }
		if slices.ContainsFunc(l.Effective(), grantsMore) {
			e.Perm &= l.find(Other).Perm
			l = l.With(e)
		} else {
			l = l.Without(e)
		}
	}
	return l
}

// Within returns the list of a file whose named users and groups have no more than they have on a
// directory, by its owner, its group, its access ACL or its default ACL. Any list may be nil.
func (l List) Within(dir *fs.Attr, access, inherited List) List {
	if access == nil {
		access = FromMode(dir.Mode)
	}
	access, inherited = access.entries(), inherited.entries()
	var all, shared List
	for _, e := range l {
		perm := access.permFor(e) | inherited.permFor(e)
		if e.Tag == NamedUser && e.ID == dir.UID {
			perm = mayAll
		}
		if e.Tag == NamedGroup && e.ID == dir.GID {
			perm |= access.find(OwningGroup).Perm
		}
		all = append(all, Entry{e.Tag, mayAll, e.ID})
		shared = append(shared, Entry{e.Tag, perm, e.ID})
	}
	return l.follow(all, shared)
}

// WithoutNewcomers returns the list of a file that grants nothing to the users and groups who have
// got a share of its directory, between the access ACLs before and now, unless it names them. Those
// two lists may be nil.
func (l List) WithoutNewcomers(before, now List) List {
	if l.find(Other).Perm == 0 {
		return l
	}
	before = before.entries()
	for _, e := range now.entries() {
		isNewcomer := e.Named() && e.Perm > passagePerm && before.permFor(e)&passagePerm == 0
		if isNewcomer && !slices.ContainsFunc(l, e.Same) {
			l = l.With(Entry{Tag: e.Tag, ID: e.ID})
		}
	}
	return l
}

// MayGrantMore reports whether the list may give somebody a permission that another one denies, on
// files with the same owner and group.
func (l List) MayGrantMore(than List) bool {
	l, than = l.entries(), than.entries()
	var ofStrangers uint16 // what a user whom l does not name may get
	for _, e := range l {
		if e.Perm&^than.permFor(e) != 0 {
			return true
		}
		if e.Tag > NamedUser {
			ofStrangers |= e.Perm
		}
	}
	return slices.ContainsFunc(than, func(e Entry) bool {
		return !slices.ContainsFunc(l, e.Same) && ofStrangers&^e.Perm != 0
	})
}

// OwningGroupPerm returns what the list, which must not be nil, grants to the owning group.
func (l List) OwningGroupPerm() uint16 { return l.find(OwningGroup).Perm & l.groupClass().Perm }

// permFor returns the permissions of the list's entry for the same user, group or class, or 0.
func (l List) permFor(e Entry) uint16 {
	if i := slices.IndexFunc(l, e.Same); i >= 0 {
		return l[i].Perm
	}
	return 0
}

// HasPassageBeyond reports whether a directory's list has a passage that an earlier one lacks. Both
// may be nil.
func (l List) HasPassageBeyond(earlier List) bool {
	earlier = earlier.entries()
	return slices.ContainsFunc(l.entries(), func(e Entry) bool { return e.IsPassage() && !slices.Contains(earlier, e) })
}
