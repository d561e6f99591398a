package acl

import (
	"cmp"
	"slices"
)

// Named reports whether the entry is for a user or group that it names.
func (e Entry) Named() bool { return e.Tag == NamedUser || e.Tag == NamedGroup }

func (e Entry) masked() bool { return e.Named() || e.Tag == OwningGroup }

// Same reports whether two entries are for the same user, group or class.
func (e Entry) Same(other Entry) bool {
	return e.Tag == other.Tag && (!e.Named() || e.ID == other.ID)
}

// Effective returns the entries other than the mask, with the permissions that it leaves them. The
// list must not be nil.
func (l List) Effective() []Entry {
	mask := l.groupClass().Perm
	var entries []Entry
	for _, e := range l {
		if e.masked() {
			e.Perm &= mask
		}
		if e.Tag != Mask {
			entries = append(entries, e)
		}
	}
	return entries
}

// With returns a copy of the list, which must not be nil, that has an entry. Unlike setfacl -m, it
// gives the other entries nothing that the mask has denied them.
func (l List) With(e Entry) List {
	if !e.Named() {
		e.ID = noID
	}
	return assemble(append(slices.DeleteFunc(l.Effective(), e.Same), e))
}

// Without is like With, but removes a named entry.
func (l List) Without(e Entry) List { return assemble(slices.DeleteFunc(l.Effective(), e.Same)) }

// assemble sorts entries, and adds a mask that denies nothing if they need one.
func assemble(entries []Entry) List {
	mask := Entry{Tag: Mask, ID: noID}
	for _, e := range entries {
		if e.masked() {
			mask.Perm |= e.Perm
		}
	}
	if mask.Perm == 0 {
		// Linux ignores a list whose mask is empty, and with it the entries that deny access.
		mask.Perm = List(entries).find(Other).Perm
	}
	if slices.ContainsFunc(entries, Entry.Named) {
		entries = append(entries, mask)
	}
	slices.SortFunc(entries, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Tag, b.Tag), cmp.Compare(a.ID, b.ID))
	})
	return entries
}
