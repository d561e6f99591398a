package acl

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Follow confines the list, which may be nil, by [Barrier.Following].
//
// Deprecated: Use Confine.
func (l List) Follow(before, now List) List {
	return l.confinedBy(l.unowned().Following(before, now))
}

// Within confines the list, which may be nil, by [Barrier.Within].
//
// Deprecated: Use Confine.
func (l List) Within(dir *fs.Attr, access, inherited List) List {
	b := NewBarrier(dir, access)
	b.Default = inherited
	return l.confinedBy(l.unowned().Within(b))
}

// WithoutNewcomers returns the list of a file that grants nothing to the users and groups who have
// got a share of its directory between two access ACLs, which may be nil, unless it names them.
//
// Deprecated: Use Confine.
func (l List) WithoutNewcomers(before, now List) List {
	for _, e := range now.entries() {
		isNewcomer := e.Named() && e.Perm > passagePerm && before.entries().permFor(e)&passagePerm == 0
		if isNewcomer && l.find(Other).Perm != 0 && !slices.ContainsFunc(l, e.Same) {
			l = l.With(Entry{Tag: e.Tag, ID: e.ID})
		}
	}
	return l
}

// MayGrantMore reports whether the list may give somebody a permission that another one denies, on
// files with the same owner and group.
//
// Deprecated: Use Confine.
func (l List) MayGrantMore(than List) bool {
	b, other := l.unowned(), than.unowned()
	return b.List[0].Perm&^other.List[0].Perm != 0 || !slices.Equal(l.confinedBy(other), l)
}

// HasPassageBeyond reports whether a directory's list has a passage that an earlier one lacks. Both
// may be nil.
//
// Deprecated: Use Confine.
func (l List) HasPassageBeyond(earlier List) bool {
	isNew := func(e Entry) bool { return e.IsPassage() && !slices.Contains(earlier.entries(), e) }
	return slices.ContainsFunc(l.entries(), isNew)
}

func (l List) unowned() Barrier { return NewBarrier(&fs.Attr{UID: noID, GID: noID - 1}, l) }

func (l List) confinedBy(b Barrier) List {
	if l == nil {
		return nil
	}
	return Confine(l.unowned(), []Barrier{b}, nil, nil).List
}
