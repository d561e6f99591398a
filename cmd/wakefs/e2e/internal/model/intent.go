package model

import (
	"maps"
	"path"
	"slices"
)

// An intent records what the people of an office have meant by their steps, in the terms of the
// manual: owners, closed folders, shares and memberships. It knows nothing of ACLs. Its keys are
// paths below the office's folder.
type intent map[string]*meant

// meant is who is meant to use a file or folder.
type meant struct {
	owner party
	isDir bool
	// may has those who are meant to read it, and whether they are also meant to change it.
	may map[party]bool
	// perhaps has those of whom the manual says nothing: mostly those who had it before a move.
	// One who is also in may is meant to read it, and may perhaps change it.
	perhaps map[party]bool
	// onlyFolderCloses is set if it was open to everybody, and a folder above has closed it. Whoever
	// may enter that folder may then read it without a share.
	onlyFolderCloses bool
	// unnamed has those of may who read it only in that way. It is not shared with them.
	unnamed map[party]bool
}

// isSharedWith reports whether a party has it by a share.
func (m *meant) isSharedWith(p party) bool { return p != everybody && m.has(p) && !m.unnamed[p] }

// admitUnnamed lets a party read it without a share.
func (m *meant) admitUnnamed(p party) {
	m.may[p] = false
	m.unnamed[p] = true
}

func (m *meant) has(p party) bool {
	_, ok := m.may[p]
	return ok
}

// doubt moves a party to those of whom nothing is known.
func (m *meant) doubt(p party) {
	m.forget(p)
	m.perhaps[p] = true
}

func (m *meant) forget(p party) {
	delete(m.may, p)
	delete(m.perhaps, p)
	delete(m.unnamed, p)
}

// child returns what is meant for a new entry of a folder.
func (m *meant) child(owner party, isDir bool) *meant {
	return &meant{
		owner: owner, isDir: isDir, may: maps.Clone(m.may), perhaps: maps.Clone(m.perhaps),
		onlyFolderCloses: m.onlyFolderCloses, unnamed: maps.Clone(m.unnamed),
	}
}

// closedTo returns a folder for one party.
func closedTo(p party, owner party) *meant {
	return &meant{
		owner: owner, isDir: true, may: map[party]bool{p: true}, perhaps: map[party]bool{}, unnamed: map[party]bool{},
	}
}

func (in intent) paths() []string { return slices.Sorted(maps.Keys(in)) }

// below returns a path and all below it.
func (in intent) below(dir string) []string {
	return slices.DeleteFunc(in.paths(), func(p string) bool { return !within(p, dir) })
}

// ownersAbove returns the owners of the folders above a path.
func (in intent) ownersAbove(p string) (owners []party) {
	for _, dir := range above(p) {
		owners = append(owners, in[dir].owner)
	}
	return owners
}

// ownsAll reports whether a person owns a path and all below it.
func (in intent) ownsAll(person party, top string) bool {
	return !slices.ContainsFunc(in.below(top), func(p string) bool { return in[p].owner != person })
}

func (in intent) share(top string, with party, change bool) {
	for _, p := range in.below(top) {
		in[p].forget(with)
		in[p].may[with] = change
	}
}

func (in intent) unshare(top string, with party) {
	isInherited := !slices.Contains(in.ownShares(top), with)
	for _, p := range in.below(top) {
		in[p].forget(with)
		if isInherited && in[p].onlyFolderCloses { // the console says that she can still read it
			in[p].doubt(with)
		}
	}
}

// close leaves an open folder to its owner and to those with whom it is shared.
func (in intent) close(top string) {
	dir := in[top]
	delete(dir.may, everybody)
	if dir.owner != administrator {
		dir.may[dir.owner] = true
	}
	for _, p := range in.below(top)[1:] {
		m := in[p]
		wasOpen := m.has(everybody)
		m.onlyFolderCloses = m.onlyFolderCloses || wasOpen
		m.forget(everybody)
		for with := range m.may {
			if !dir.has(with) {
				m.doubt(with)
			}
		}
		for with := range dir.may {
			switch {
			case m.has(with):
			case wasOpen:
				m.admitUnnamed(with)
			default:
				m.doubt(with)
			}
		}
	}
}

// chown gives a tree to a new owner, who takes the old one's place.
func (in intent) chown(top string, to party) {
	former := in[top].owner
	for _, p := range in.below(top) {
		m := in[p]
		for _, owner := range append(in.ownersAbove(p), m.owner) {
			if owner != former && owner != administrator && !m.has(owner) {
				m.doubt(owner)
			}
		}
	}
	for _, p := range in.below(top) {
		in[p].forget(former)
		in[p].forget(to)
		in[p].may[to] = true
		in[p].owner = to
	}
}

// move moves a tree into a folder. With reshare it is then shared as that folder is. What goes into
// a closed folder is closed in either case.
func (in intent) move(top, dir string, reshare bool) {
	from, to := in[path.Dir(top)], in[dir]
	moved := intent{}
	for _, p := range in.below(top) {
		old := in[p]
		m := arriving(old, to)
		for with := range joined(old.may, old.perhaps) {
			isLost := with == everybody || reshare && from.has(with)
			if !isLost && !m.has(with) {
				m.doubt(with)
			}
		}
		for with, change := range to.may {
			// The console applies the difference between the shares of the two folders, and names it.
			isDifference := !from.isSharedWith(with) || from.may[with] != change
			if reshare && to.isSharedWith(with) && isDifference {
				m.forget(with)
				m.may[with] = change
			}
		}
		for _, owner := range in.ownersAbove(p) {
			if owner != administrator && !m.has(owner) && !from.has(owner) {
				m.doubt(owner)
			}
		}
		moved[path.Join(dir, path.Base(top), p[len(top):])] = m
	}
	in.remove(top)
	maps.Copy(in, moved)
}

// arriving returns what is meant for an entry that comes into a folder with the permissions that it
// had: it is for those who had it, and have the folder.
func arriving(old, dir *meant) *meant {
	m := dir.child(old.owner, old.isDir)
	m.onlyFolderCloses = old.onlyFolderCloses || old.has(everybody)
	for with := range dir.may {
		switch {
		case old.has(with):
			m.may[with] = old.may[with]
			m.unnamed[with] = old.unnamed[with]
			if old.perhaps[with] {
				m.perhaps[with] = true
			}
		case old.has(everybody):
			m.admitUnnamed(with)
		default:
			m.doubt(with)
		}
	}
	return m
}

// remove returns the entries that it has removed.
func (in intent) remove(top string) intent {
	removed := intent{}
	for _, p := range in.below(top) {
		removed[p] = in[p]
		delete(in, p)
	}
	return removed
}

// restore puts a tree back, which was removed from a folder that was then as former says. That
// revives no share of the folder that has ended since.
func (in intent) restore(top string, removed intent, former *meant) {
	dir := in[path.Dir(top)]
	for p, old := range removed {
		m := arriving(old, dir)
		for with := range m.may {
			if m.may[with] && !dir.may[with] && !former.may[with] { // it had a wider share of its own
				m.perhaps[with] = true
			}
			m.may[with] = m.may[with] && dir.may[with]
		}
		for with := range joined(old.may, old.perhaps) {
			if !former.has(with) && !m.has(with) {
				m.doubt(with)
			}
		}
		in[p] = m
	}
}

// keepClosed closes a restored tree to the parties who had it in the snapshot, and had lost it when
// it was removed. Nor does it promise more than the snapshot gave: a later share does not return.
func (in intent) keepClosed(inSnapshot, removed intent) {
	for p, last := range removed {
		then := inSnapshot[p]
		for with, change := range in[p].may {
			switch {
			case then.has(with):
				in[p].may[with] = change && then.may[with]
			case then.has(everybody):
				in[p].admitUnnamed(with)
			default:
				in[p].doubt(with)
			}
		}

		if last.has(everybody) || last.perhaps[everybody] {
			continue
		}
		for with := range then.may {
			if !last.has(with) && !last.perhaps[with] {
				in[p].forget(with)
			}
		}
	}
}

func joined(a, b map[party]bool) map[party]bool {
	both := maps.Clone(a)
	maps.Copy(both, b)
	return both
}
