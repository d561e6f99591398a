package userfs

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// The owner of a file can give himself any right to it. So a share ends only if the colleague's
// files pass to the owner of the folder, when he may no longer change the folder that they are in.

// A shareChange gives a colleague permissions, or takes all if perm is 0.
type shareChange struct {
	Colleague
	perm uint16
}

// A sharing applies changes of shares to a tree.
type sharing struct {
	changes []shareChange
	// also, if set, is called for each inode that the user decides about, before it changes.
	also inodeEdit
	// takesTop gives the top of the tree to the user.
	takesTop bool
	// leaver, if set, is the former identity of a user who has left groups.
	leaver *fs.Cred

	way      []guarded // to the top
	top      *treeEntry
	hasGiven bool // something has got another owner
}

func (u *FS) shareTree(ctx context.Context, p string, s *sharing, skipped *Skipped) (err error) {
	if s.way, err = u.guardsTo(ctx, p); err != nil {
		return err
	}
	t := &treeEdit{FS: u, change: u.editDecided, edit: s.edit, skipped: skipped}
	return t.run(ctx, p)
}

func (s *sharing) edit(o *op, e *treeEntry) (err error) {
	if e.parent == nil {
		s.top = e
	}
	a := &e.Attr
	formerOwners := e.formerOwners()
	isOwnersFile := !a.IsDir() && o.Controls(a) && a.UID == s.top.Attr.UID
	if isOwnersFile && len(formerOwners) == 0 { // the common case needs no further reads
		return s.apply(o, a, permAll)
	}

	if e.before, err = o.guard(a); err != nil {
		return err
	}
	e.after = e.before
	decides, err := o.decidesWithin(o.ctx, e.Path, &e.before)
	if err != nil {
		return err
	}
	if !decides {
		e.isLeft = true
		return s.lower(o, a)
	}

	// A colleague's script must neither get another author, nor run as another user.
	actsAsOwner := false
	if !a.IsDir() {
		if actsAsOwner, err = o.lendsRights(o.ctx, a, e.Path); err != nil {
			return err
		}
	}
	most := uint16(permAll)
	if actsAsOwner && !o.Controls(a) {
		most = PermRead
		e.isLeft = slices.ContainsFunc(s.changes, func(c shareChange) bool { return c.perm&PermWrite != 0 })
	}
	if err := s.apply(o, a, most); err != nil {
		return err
	}

	heir, passes := s.heirOf(o, e)
	e.isLeft = e.isLeft || passes && actsAsOwner
	if passes && !actsAsOwner {
		formerOwners = append(formerOwners, a.UID)
		s.hasGiven = true
		if err := o.giveTo(a, heir, s.top.Attr.GID); err != nil {
			return err
		}
	}
	for _, uid := range formerOwners {
		if err := o.dropOwnerEntry(e, uid); err != nil {
			return err
		}
	}
	return o.keepDeciding(e)
}

// guard returns an inode with its access ACL.
func (o *op) guard(a *fs.Attr) (guarded, error) {
	list, err := accessList(o.ctx, o.spec, a)
	return guarded{*a, list}, err
}

// apply makes the changes to one inode, but gives no colleague more than most.
func (s *sharing) apply(o *op, a *fs.Attr, most uint16) error {
	if s.also != nil {
		if err := s.also(o, a); err != nil {
			return err
		}
	}
	for _, c := range s.changes {
		var err error
		if c.perm == 0 {
			err = o.revoke(a, c.entry)
		} else {
			err = o.grant(a, c.Colleague, c.perm&most)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lower is apply for an inode that the user does not decide about. It only takes permissions, and
// leaves an ended share's entry, whose removal could admit the colleague as somebody else.
func (s *sharing) lower(o *op, a *fs.Attr) error {
	return editACL(func(list acl.List) acl.List {
		for _, e := range list.Effective() {
			for _, c := range s.changes {
				kept := c.perm
				if kept != 0 {
					kept |= PermSearch
				}
				if e.Same(c.entry) && e.Perm&^kept != 0 {
					list = list.With(c.with(e.Perm & kept))
				}
			}
		}
		return list
	})(o, a)
}

// heirOf returns who gets an entry, if its owner has lost the right to change its folder.
func (s *sharing) heirOf(o *op, e *treeEntry) (heir uint32, passes bool) {
	owner, heir := e.Attr.UID, s.top.Attr.UID
	switch {
	case o.isAdministrators(owner) || o.IsHome != nil && o.IsHome(e.Path):
		return 0, false
	case ownsFolderAbove(owner, s.way): // or a colleague could take her files by way of his subfolder
		return 0, false
	case e.parent == nil:
		return o.Cred.UID, s.takesTop && !o.Controls(&e.Attr)
	case owner == heir:
		return 0, false
	}

	cred, known := o.account(owner)
	if !known { // he may be in any of the groups
		cred = fs.Cred{UID: owner, GID: e.Attr.GID}
		for _, c := range s.changes {
			if c.entry.Tag == acl.NamedGroup {
				cred.Groups = append(cred.Groups, c.entry.ID)
			}
		}
	}
	const change = PermWrite | PermSearch
	if e.parent.after.permits(&cred, change) {
		return 0, false
	}

	if s.leaver != nil {
		return heir, owner == s.leaver.UID && e.parent.before.permits(s.leaver, change)
	}

	// The entry's own ACL still tells of the share after an interrupted edit, and after its owner has
	// left the group.
	isMadeForHeir := slices.ContainsFunc(e.before.list, acl.Entry{Tag: acl.NamedUser, ID: heir}.Same)
	wasMadeInShare := slices.ContainsFunc(s.changes, func(c shareChange) bool {
		isGroup := c.entry.Tag == acl.NamedGroup
		isHis := c.cred.UID == owner || isGroup && (cred.Member(c.entry.ID) || isMadeForHeir)
		mayChange := func(named acl.Entry) bool { return named.Same(c.entry) && named.Perm&PermWrite != 0 }
		isRemoved := c.cred.UID == owner && (c.perm == 0 || c.perm&PermWrite == 0 && isMadeForHeir)
		return isRemoved || isHis && c.perm&PermWrite == 0 && slices.ContainsFunc(e.before.list, mayChange)
	})
	return heir, wasMadeInShare || e.parent.before.permits(&cred, change)
}

// formerOwners returns the users who have just lost a folder above the entry.
func (e *treeEntry) formerOwners() (uids []uint32) {
	for dir := e.parent; dir != nil; dir = dir.parent {
		if former := dir.before.attr.UID; former != dir.Attr.UID {
			uids = append(uids, former)
		}
	}
	return uids
}

// giveTo changes the owner of an inode, and its group if that is the former owner's own. gid is for
// an heir without an account. It updates a.
func (o *op) giveTo(a *fs.Attr, heir, gid uint32) error {
	set := &fs.SetAttr{Ino: a.Ino, Set: fs.SetUID | fs.SetGID, UID: heir, GID: a.GID}
	if a.GID == a.UID {
		set.GID = gid
		if cred, known := o.account(heir); known {
			set.GID = cred.GID
		}
		if err := editACL(withoutGroupFavor)(o, a); err != nil {
			return err
		}
	}
	if _, err := o.propose(set); err != nil {
		return err
	}
	a.UID, a.GID = set.UID, set.GID

	inherited, err := acl.Read(o.ctx, o.spec, a, acl.Default)
	if err != nil || inherited == nil {
		return err
	}
	return o.setACL(a, acl.Default, withOwner(inherited, heir))
}

// withoutGroupFavor leaves the owning group no more than everybody has.
func withoutGroupFavor(list acl.List) acl.List {
	return list.With(acl.Entry{Tag: acl.OwningGroup, Perm: list.OwningGroupPerm() & uint16(list.Mode())})
}

// dropOwnerEntry takes from a user what he has had as the owner of an entry, or of a folder above
// it. He keeps what the entry's folder shares with him by name.
func (o *op) dropOwnerEntry(e *treeEntry, uid uint32) error {
	own := acl.Entry{Tag: acl.NamedUser, ID: uid}
	var shares []acl.Entry
	if e.parent != nil {
		shares = e.parent.after.list.Effective()
	}
	i := slices.IndexFunc(shares, own.Same)
	if i < 0 || shares[i].IsPassage() {
		return o.revoke(&e.Attr, own)
	}

	for _, name := range []string{acl.Access, acl.Default} {
		list, err := acl.Read(o.ctx, o.spec, &e.Attr, name)
		if err != nil {
			return err
		}
		if j := slices.IndexFunc(list, own.Same); j >= 0 && list[j].Perm&^shares[i].Perm != 0 {
			own.Perm = list[j].Perm & shares[i].Perm
			if err := o.setACL(&e.Attr, name, list.With(own)); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepDeciding lets the user read an edited entry by name, if its owner had closed it to her, or
// she has read it only as a member of the group whose share has ended. It sets e.after.
func (o *op) keepDeciding(e *treeEntry) (err error) {
	if e.after, err = o.guard(&e.Attr); err != nil || o.mayOpen(e.Path, &e.after) {
		return err
	}
	self := o.Colleague(acl.Entry{Tag: acl.NamedUser, ID: o.Cred.UID})
	if err := o.grant(&e.Attr, self, PermRead); err != nil {
		return err
	}
	e.after, err = o.guard(&e.Attr)
	return err
}
