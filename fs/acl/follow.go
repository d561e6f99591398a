package acl

import "slices"

// A share of a directory is copied onto all below it, and so is a change of that share. A file that
// was away has missed the change. What it would have become is one more barrier for Confine.

// Following returns b as it would be after a change of its directory's access ACL. Each named user
// and group loses what it has lost on the directory.
func (b Barrier) Following(before, now List) Barrier {
	before, now = before.entries(), now.entries()
	return b.lowered(func(e Entry) (had, has uint16) { return before.permFor(e), now.permFor(e) })
}

// Within is Following for a directory whose former ACL is not known. The named users and groups
// keep no more than they have on it, by its owner, its group, its access ACL or its default ACL.
func (b Barrier) Within(dir Barrier) Barrier {
	access, inherited := dir.List.entries(), dir.Default.entries()
	return b.lowered(func(e Entry) (had, has uint16) {
		has = access.permFor(e) | inherited.permFor(e)
		if e.Tag == NamedUser && e.ID == dir.UID {
			has = mayAll
		}
		if e.Tag == NamedGroup && e.ID == dir.GID {
			has |= dir.List.OwningGroupPerm()
		}
		return mayAll, has
	})
}

// lowered applies what has become of each share of the directory.
func (b Barrier) lowered(share func(Entry) (had, has uint16)) Barrier {
	for _, l := range []*List{&b.List, &b.Default} {
		for _, e := range l.entries() {
			had, has := share(e)
			switch lost := had &^ has; {
			case !e.Named() || lost == 0:
			case has <= passagePerm:
				*l = l.Without(e)
			case e.Perm&lost != 0:
				*l = l.With(Entry{e.Tag, e.Perm &^ lost, e.ID})
			}
		}
	}
	return b
}

// entries is Effective for a list that may be nil.
func (l List) entries() List {
	if l == nil {
		return nil
	}
	return l.Effective()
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
