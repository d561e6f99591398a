package acl

import "slices"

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
func (l List) Follow(before, now List) List {
	before, now = before.entries(), now.entries()
	for _, e := range slices.Backward(l.entries()) { // groups first
		had, has := before.permFor(e), now.permFor(e)
		if !e.Named() || had&^has == 0 {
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
