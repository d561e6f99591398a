package acl

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A passage lets a guest search a closed directory, to reach one entry that is shared with her. It
// would also let her open every entry that admits "other", if she guesses its name. A seal prevents
// that: it replaces "other" by the users and groups who may really enter the directory. One level
// is enough, because a sealed subdirectory hides all below it.

const passagePerm = 1

// IsPassage reports whether the entry lets a named user or group only search a directory.
func (e Entry) IsPassage() bool { return e.Named() && e.Perm == passagePerm }

// Passages returns the passages of a directory's list, which must not be nil.
func (l List) Passages() []Entry {
	return slices.DeleteFunc(l.Effective(), func(e Entry) bool { return !e.IsPassage() })
}

// A Seal closes the entries of one directory to its guests.
type Seal struct {
	dir     fs.Attr
	gate    List    // the directory's access ACL
	insider []Entry // named entries for those who may really enter, without root; groups first
	account func(uid uint32) (fs.Cred, bool)
}

// NewSeal returns the seal of a directory with an access ACL, which must not be nil. account
// returns the groups of a user, if they are known.
func NewSeal(dir *fs.Attr, gate List, account func(uid uint32) (fs.Cred, bool)) *Seal {
	s := &Seal{dir: *dir, gate: gate, account: account}
	for _, e := range slices.Backward(gate.Effective()) {
		if e.Perm&passagePerm == 0 || e.IsPassage() {
			continue
		}
		switch {
		case e.Tag == Owner:
			e = Entry{Tag: NamedUser, ID: dir.UID, Perm: e.Perm}
		case e.Tag == OwningGroup && dir.GID != dir.UID: // else the group has only the owner
			e = Entry{Tag: NamedGroup, ID: dir.GID}
		}
		if e.Named() && e.ID != 0 {
			s.insider = append(s.insider, e)
		}
	}
	return s
}

// Applies reports whether the directory is closed. If everybody may enter, nothing can be sealed.
func (s *Seal) Applies() bool { return s.gate.Mode()&passagePerm == 0 }

// Passages returns those of the directory.
func (s *Seal) Passages() []Entry { return s.gate.Passages() }

// Entry returns the sealed form of the access ACL l of an entry of the directory. It gives nobody
// a permission that l denies. It returns l itself if there is nothing to close.
func (s *Seal) Entry(a *fs.Attr, l List) List {
	closesGroup := s.closesGroup(a, l)
	isClosed := l.Mode()&7 == 0 && !closesGroup
	if isClosed || !s.Applies() {
		return l
	}
	if l.groupClass().Perm == 0 { // Linux ignores such a list
		l = FromMode(l.Mode())
	}
	sealed := l.With(Entry{Tag: Other})
	if closesGroup {
		sealed = sealed.With(Entry{Tag: OwningGroup})
	}
	for _, e := range s.insider {
		isOwner := e.Tag == NamedUser && e.ID == a.UID
		isOwningGroup := e.Tag == NamedGroup && e.ID == a.GID
		if isOwner || isOwningGroup || slices.ContainsFunc(l, e.Same) {
			continue
		}
		mayReplace := e.Perm&mayWrite != 0
		e.Perm = l.leastOfStrangers()
		if cred, known := s.userOf(e); known {
			// An entry for the user overrides what her groups may do, and outlasts her membership. If a
			// group admits her, she gets one only if she could replace the file anyway.
			e.Perm = l.permOf(a, &cred)
			hasAllAtOnce := l.Permits(&fs.Attr{UID: a.UID, GID: a.GID, Mode: l.Mode()}, &cred, uint32(e.Perm))
			needsEntry := mayReplace && hasAllAtOnce
			if sealed.admitsByGroup(a, &cred) && !needsEntry {
				continue
			}
		}
		if e.Perm != 0 {
			sealed = sealed.With(e)
		}
	}
	return sealed
}

// Default returns the sealed form of the directory's default ACL. If there is none, it starts from
// what the umask 022 leaves.
func (s *Seal) Default(l List) List {
	if l == nil {
		l = FromMode(0o755)
	}
	sealed := s.Entry(&fs.Attr{UID: noID, GID: s.dir.GID}, l)
	if s.dir.Mode&fs.ModeSetGID != 0 || !s.Applies() {
		return sealed
	}
	// A new entry gets the primary group of its maker, which a guest may be in. So the permissions
	// of the owning group go to the directory's group by name.
	group := Entry{Tag: NamedGroup, ID: s.dir.GID}
	group.Perm = sealed.OwningGroupPerm()
	isInsider := slices.ContainsFunc(s.insider, group.Same)
	if isInsider && group.Perm != 0 && !slices.ContainsFunc(sealed, group.Same) {
		sealed = sealed.With(group)
	}
	return sealed.With(Entry{Tag: OwningGroup})
}

// closesGroup reports whether the seal also closes the owning group of an entry. It does if the
// directory does not name that group, and no insider can lose by it.
func (s *Seal) closesGroup(a *fs.Attr, l List) bool {
	hasAccess := l.OwningGroupPerm() != 0
	hasOnlyOwner := a.GID == a.UID
	isNamed := slices.ContainsFunc(s.gate, Entry{Tag: NamedGroup, ID: a.GID}.Same)
	if !hasAccess || hasOnlyOwner || isNamed {
		return false
	}
	return !slices.ContainsFunc(s.insider, func(e Entry) bool {
		_, known := s.userOf(e)
		return !known
	})
}

// userOf returns the identity of the user whom an entry names, if that is known.
func (s *Seal) userOf(e Entry) (fs.Cred, bool) {
	if e.Tag != NamedUser {
		return fs.Cred{}, false
	}
	return s.account(e.ID)
}

// leastOfStrangers returns what a user whom the list does not name may do, whatever her groups are.
func (l List) leastOfStrangers() uint16 {
	least := uint16(7)
	for _, e := range l.Effective() {
		if e.Tag != Owner && e.Tag != NamedUser {
			least &= e.Perm
		}
	}
	return least
}

// admitsByGroup reports whether one of a user's groups has a permission.
func (l List) admitsByGroup(a *fs.Attr, cred *fs.Cred) bool {
	return slices.ContainsFunc(l.Effective(), func(e Entry) bool {
		inOwning := e.Tag == OwningGroup && cred.Member(a.GID)
		inNamed := e.Tag == NamedGroup && cred.Member(e.ID)
		isMember := inOwning || inNamed
		return isMember && e.Perm != 0
	})
}

// permOf returns the permissions that the list gives a user, on an inode with a's owner and group.
func (l List) permOf(a *fs.Attr, cred *fs.Cred) (perm uint16) {
	attr := fs.Attr{UID: a.UID, GID: a.GID, Mode: l.Mode()}
	for _, bit := range []uint16{4, 2, 1} {
		if l.Permits(&attr, cred, uint32(bit)) {
			perm |= bit
		}
	}
	return perm
}
