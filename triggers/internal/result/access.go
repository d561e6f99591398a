package result

import (
	"errors"
	iofs "io/fs"
	"slices"

	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/wake"
)

// SetAccess gives a file the owner, group and mode of a change, and reports whether it could give
// all. It leaves out what the function may not set, and what would add a reader who cannot read the
// sources.
func (d *Deriver) SetAccess(name string, from []string, change wake.Change) (isWhole bool, err error) {
	s, err := d.sourcesOf(name, from)
	if err != nil {
		return false, err
	}
	if d.publishes(name) {
		s.barriers = nil
		if err := s.intersect(); err != nil {
			return false, err
		}
	}
	file, err := d.Files.Inode(name)
	if err != nil {
		return false, err
	}

	isWhole = true
	set := func(isSafe bool, apply func() error) (bool, error) {
		err := iofs.ErrPermission
		if isSafe {
			err = apply()
		}
		if errors.Is(err, iofs.ErrPermission) {
			isWhole = false
			return false, nil
		}
		return err == nil, err
	}

	if gid := change.GID; gid != nil && *gid != file.GID {
		list, _ := s.withMode(&file, *gid, change.Mode)
		allowed := s.audience.List(file.UID, *gid, false)
		// Others include the former group from now on, which the file may deny.
		isSafe := !mayReadAs(list, acl.OwningGroup) || mayReadAs(allowed, acl.OwningGroup)
		isSafe = isSafe && (!mayReadAs(list, acl.Other) || s.audience.IsPublic())

		isSet, err := set(isSafe, func() error { return d.Files.SetAttr(name, wake.Change{GID: gid}) })
		if err != nil {
			return false, err
		}
		if isSet {
			file.GID = *gid
		}
	}

	if change.Mode != nil {
		list, hasAll := s.withMode(&file, file.GID, change.Mode)
		isWhole = isWhole && hasAll
		_, err := set(true, func() error {
			if err := d.Files.SetACL(name, list); err != nil || *change.Mode&iofs.ModeSetgid == 0 {
				return err
			}
			return d.Files.SetAttr(name, wake.Change{Mode: new(iofs.FileMode(list.Mode()) | iofs.ModeSetgid)})
		})
		if err != nil {
			return false, err
		}
	}

	if uid := change.UID; uid != nil && *uid != file.UID {
		isSafe, err := s.areReadableBy(*uid)
		if err == nil {
			_, err = set(isSafe, func() error { return d.Files.SetAttr(name, wake.Change{UID: uid}) })
		}
		return isWhole, err
	}
	return isWhole, nil
}

func mayReadAs(list acl.List, tag acl.Tag) bool {
	return slices.ContainsFunc(list.Effective(), func(e acl.Entry) bool { return e.Tag == tag && e.Perm&mayRead != 0 })
}

// withMode returns the ACL of a file of some group after a chmod, which may be nil. A class of
// users that would read more than the sources allow keeps what it has.
func (s *sources) withMode(file *Inode, gid uint32, mode *iofs.FileMode) (list acl.List, hasAll bool) {
	list = slices.Clone(file.List())
	if mode == nil {
		return list, true
	}

	reads := uint16(mayRead)
	if file.IsDir() {
		reads |= maySearch
	}
	owner, group, other := uint16(*mode>>6&7), uint16(*mode>>3&7), uint16(*mode&7)
	fitsGroup := group&reads == 0 || mayReadAs(s.audience.List(file.UID, gid, false), acl.OwningGroup)
	fitsOther := other&reads == 0 || s.audience.IsPublic()

	for i := range list {
		switch e := &list[i]; {
		case e.Tag == acl.Owner:
			e.Perm = owner
		case (e.Tag == acl.OwningGroup || e.Tag == acl.Mask) && fitsGroup:
			e.Perm = group
		case e.Tag == acl.Other && fitsOther:
			e.Perm = other
		case e.Tag == acl.Other && group == 0: // Linux then ignores the entries that deny
			e.Perm = 0
		}
	}
	return list, fitsGroup && fitsOther
}
