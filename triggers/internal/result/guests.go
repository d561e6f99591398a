package result

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// withoutGuests closes a directory of results to those who have only a passage through the sealed
// directory above it, as any new directory there is. Otherwise a guest who may change the sources
// could change a folder that nobody has shared with her.
func (d *Deriver) withoutGuests(name string, dir *Inode, list acl.List, s *sources) (_ acl.List, err error) {
	if d.Above == nil {
		return list, nil
	}
	above, err := d.Above(name)
	if err != nil || above.ACL == nil || len(above.ACL.Passages()) == 0 {
		return list, err
	}
	inherited, err := d.DefaultACL(name)
	if err != nil || inherited.ACL == nil || inherited.ACL.Mode()&0o007 != 0 { // new entries are open
		return list, err
	}

	account := func(uid uint32) (fs.Cred, bool) {
		var cred *fs.Cred
		if err == nil {
			cred, err = s.account(uid)
		}
		if cred == nil {
			return fs.Cred{UID: uid, GID: noGroup}, false
		}
		return *cred, true
	}
	list = acl.NewSeal(&above.Attr, above.ACL, account).Entry(&dir.Attr, list)

	hasGuestTeam := false
	for _, e := range above.ACL.Passages() {
		cred, known := account(e.ID)
		isOwnGroup := known && cred.GID == e.ID
		switch {
		case e.Tag == acl.NamedGroup && !isOwnGroup:
			hasGuestTeam = true
		case e.ID != dir.UID && !above.ACL.Permits(&above.Attr, &cred, mayRead):
			list = withoutGuest(&above, dir, list, &cred)
		}
	}
	if err != nil || !hasGuestTeam {
		return list, err
	}
	return s.forInsiders(&above, dir, list)
}

// withoutGuest closes a directory to one guest. An entry that denies her would outlast her joining
// the team. So she gets one only if the sources deny her, or a group could admit her as a guest.
func withoutGuest(above, dir *Inode, list acl.List, guest *fs.Cred) acl.List {
	denial := acl.Entry{Tag: acl.NamedUser, ID: guest.UID}
	opensNothingNew := func(gid uint32) bool {
		member := &fs.Cred{UID: guest.UID, GID: guest.GID, Groups: []uint32{gid}}
		return above.ACL.Permits(&above.Attr, member, mayRead)
	}
	needsDenial := slices.ContainsFunc(list.Effective(), func(e acl.Entry) bool {
		switch {
		case e.Same(denial):
			return e.Perm&mayRead == 0
		case e.Perm == 0:
			return false
		case e.Tag == acl.OwningGroup:
			return dir.GID != dir.UID && !opensNothingNew(dir.GID)
		case e.Tag == acl.NamedGroup:
			return !opensNothingNew(e.ID)
		}
		return e.Tag == acl.Other
	})
	if needsDenial {
		return list.With(denial)
	}
	return list.Without(denial)
}

// forInsiders leaves on the list of a directory only the users and groups that may list the one
// above. An ACL cannot deny a group what another group grants, and a guest may be in any.
func (s *sources) forInsiders(above, dir *Inode, list acl.List) (acl.List, error) {
	for _, e := range list.Effective() {
		cred := &fs.Cred{UID: noGroup, GID: e.ID} // any member
		switch e.Tag {
		case acl.OwningGroup:
			cred.GID = dir.GID
		case acl.NamedGroup:
		case acl.NamedUser:
			known, err := s.account(e.ID)
			if err != nil {
				return nil, err
			}
			cred = cmp.Or(known, &fs.Cred{UID: e.ID, GID: noGroup})
		default:
			continue
		}
		if !above.ACL.Permits(&above.Attr, cred, mayRead) {
			e.Perm = 0
			list = list.With(e)
		}
	}

	// The users whom the directory above names may have had their right from such a group.
	for _, e := range above.ACL.Effective() {
		if e.Tag == acl.Owner {
			e.Tag, e.ID = acl.NamedUser, above.UID
		}
		isInsider := e.Tag == acl.NamedUser && e.Perm&mayRead != 0
		if !isInsider || e.ID == 0 || e.ID == dir.UID || slices.ContainsFunc(list, e.Same) {
			continue
		}
		reads, err := s.areReadableBy(e.ID)
		if err != nil {
			return nil, err
		}
		if reads {
			list = list.With(e)
		}
	}
	return list, nil
}
