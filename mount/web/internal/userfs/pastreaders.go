package userfs

import (
	"cmp"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// A copy from the past gives no right that has been taken away since: its ACLs are limited to the
// last ones of the original, which since.go finds. It also admits no reader who cannot get to the
// original, through the folders of then and those to which it has moved. The metadata service
// decides that, so this file asks it about each party that the copy admits.

// A party is a user, a group or everybody else: its entry in an ACL, and one user whom that covers.
type party struct {
	entry acl.Entry
	cred  fs.Cred
}

// A pastQuestion asks whether a user may read or search a folder in the past.
type pastQuestion struct {
	folder fs.Ino
	access string // from fs.AccessXattr
}

// A comparison holds an entry in the past beside its copy.
type comparison struct {
	*op
	original, restored guarded
	pastWay, way       []guarded // the folders above them
	later, laterWay    []guarded // what has become of the original and of pastWay
	lost               bool      // see sequel
}

// closeLikeOriginal closes the copy that has the path to, or will get it, to all who cannot read
// the original, and takes from it the rights that the original has lost.
func (o *op) closeLikeOriginal(from Entry, restored fs.Ino, to string) error {
	c, err := o.compareCopy(from, restored, to)
	if err != nil {
		return err
	}
	if err := c.findSequels(from.Path, to); err != nil {
		return err
	}
	if err := c.checkOwner(); err != nil {
		return err
	}
	if c.lost {
		return c.makePrivate()
	}
	for i := range c.later {
		if err := c.limitTo(&c.later[i]); err != nil {
			return err
		}
	}
	for _, p := range c.parties() {
		refused, err := c.refusedTo(&p.cred)
		if err != nil {
			return err
		}
		if refused == 0 {
			continue
		}
		if err := c.withdraw(p, refused); err != nil {
			return err
		}
	}
	return nil
}

func (o *op) compareCopy(from Entry, restored fs.Ino, to string) (*comparison, error) {
	pastWay, err := o.wayTo(path.Dir(from.Path))
	if err != nil {
		return nil, err
	}
	way, err := o.wayTo(path.Dir(to))
	if err != nil {
		return nil, err
	}
	c := &comparison{op: o, pastWay: pastWay, way: way}
	c.original, err = o.guard(from.Attr)
	if err != nil {
		return nil, err
	}
	return c, c.readCopy(restored)
}

// findSequels finds out what has become of the original, which is at from, and of its folders.
func (c *comparison) findSequels(from, to string) error {
	a := &c.original.attr
	// Now says nothing about a default ACL, of which only the trash has the last.
	mayDiffer := a.Now != 0 || a.IsDir() && !InTrash(from)
	hasChanged := func(dir guarded) bool { return dir.attr.Now != 0 }
	if !mayDiffer && !slices.ContainsFunc(c.pastWay, hasChanged) {
		return nil
	}
	k, err := c.StatKept(c.ctx, from)
	if err != nil {
		return err
	}
	memory := cmp.Or(c.memory, newRecollection())
	if mayDiffer {
		s, err := c.sequelOf(a, k.Former, memory)
		if err != nil {
			return err
		}
		c.later = s.later
		c.lost = s.lost
	}
	leavesItsFolder := path.Dir(to) != path.Dir(k.Former)
	former := k.Former
	for _, dir := range slices.Backward(c.pastWay) {
		former = path.Dir(former)
		if !hasChanged(dir) {
			continue
		}
		s, err := c.sequelOf(&dir.attr, former, memory)
		if err != nil {
			return err
		}
		c.laterWay = append(c.laterWay, s.later...)
		c.lost = c.lost || s.lost && leavesItsFolder
	}
	return nil
}

// makePrivate closes the copy to all but its owner.
func (c *comparison) makePrivate() error {
	a := &c.restored.attr
	if err := c.setACL(a, acl.Access, acl.FromMode(a.Mode&ownerAll)); err != nil || !a.IsDir() {
		return err
	}
	return c.setACL(a, acl.Default, acl.FromMode(ownerAll))
}

func (c *comparison) readCopy(restored fs.Ino) error {
	a, err := c.spec.GetAttr(c.ctx, restored)
	if err != nil {
		return err
	}
	c.restored, err = c.guard(a)
	return err
}

func (o *op) guard(a fs.Attr) (guarded, error) {
	list, err := accessList(o.ctx, o.spec, &a)
	return guarded{a, list}, err
}

// wayTo returns the root and each folder of a path.
func (o *op) wayTo(dir string) (way []guarded, err error) {
	var folders []fs.Attr
	if _, err := o.follow(dir, func(a fs.Attr) { folders = append(folders, a) }); err != nil {
		return nil, err
	}
	for _, a := range folders {
		g, err := o.guard(a)
		if err != nil {
			return nil, err
		}
		way = append(way, g)
	}
	return way, nil
}

// checkOwner takes the copy from an owner who has lost the original, as by a chown. Only root's
// copies have another owner than the user who restores them.
func (c *comparison) checkOwner() error {
	a := &c.restored.attr
	owner, known := c.account(a.UID)
	if !known {
		owner = fs.Cred{UID: a.UID, GID: a.GID}
	}
	if a.UID == 0 || a.UID == c.Cred.UID {
		return nil
	}
	if lost, err := c.hasLostOriginal(&owner); err != nil || !lost {
		return err
	}
	if err := c.revoke(a, acl.Entry{Tag: acl.NamedUser, ID: a.UID}); err != nil {
		return err
	}
	if _, err := c.propose(&fs.SetAttr{Ino: a.Ino, Set: fs.SetUID, UID: c.Owner.UID}); err != nil {
		return err
	}
	return c.readCopy(a.Ino)
}

// hasLostOriginal reports whether the original has got another owner, or is closed to its owner of
// then.
func (c *comparison) hasLostOriginal(owner *fs.Cred) (bool, error) {
	if slices.ContainsFunc(c.later, func(g guarded) bool { return g.attr.UID != owner.UID }) {
		return true, nil
	}
	if !c.original.permits(owner, PermRead) {
		return false, nil
	}
	reads, err := c.pastPermits(&c.original, owner, PermRead)
	return !reads, err
}

// parties returns all whom the copy could admit. The wider ones come first, so that a user needs an
// entry of her own only if she is an exception.
func (c *comparison) parties() []party {
	groups := []party{
		{acl.Entry{Tag: acl.Other}, fs.Cred{UID: nobody, GID: nobody}},
		{acl.Entry{Tag: acl.OwningGroup}, fs.Cred{UID: nobody, GID: c.restored.attr.GID}},
	}
	var users, strangers []party
	for _, g := range slices.Concat([]guarded{c.original, c.restored}, c.way, c.pastWay, c.laterWay) {
		owners := []acl.Entry{{Tag: acl.NamedUser, ID: g.attr.UID}, {Tag: acl.NamedGroup, ID: g.attr.GID}}
		for _, e := range append(owners, g.list...) {
			if e.Tag == acl.NamedGroup {
				groups = append(groups, party{e, fs.Cred{UID: nobody, GID: e.ID}})
			}
			if e.Tag != acl.NamedUser {
				continue
			}
			cred, known := c.account(e.ID)
			if !known {
				strangers = append(strangers, party{e, fs.Cred{UID: e.ID, GID: nobody}})
			} else if slices.ContainsFunc(c.original.list, e.Same) {
				// Her share may have ended although one of her teams still admits her.
				users = append(users, party{e, fs.Cred{UID: e.ID, GID: cred.GID}})
			}
		}
	}
	var allGroups []uint32
	for _, p := range groups {
		allGroups = append(allGroups, p.cred.GID)
	}
	users = append(users, strangers...)
	for _, p := range strangers { // any group may admit her to the copy
		p.cred.Groups = allGroups
		users = append(users, p)
	}
	for _, cred := range c.accounts() {
		users = append(users, party{acl.Entry{Tag: acl.NamedUser, ID: cred.UID}, cred})
	}
	needsNoEntry := func(p party) bool { return p.cred.UID == 0 || p.cred.UID == c.restored.attr.UID }
	return append(groups, slices.DeleteFunc(users, needsNoEntry)...)
}

// refusedTo returns those of the permissions to read and to search that the copy gives a user, and
// the original does not.
func (c *comparison) refusedTo(cred *fs.Cred) (refused uint16, err error) {
	perms := []uint32{PermRead}
	if c.restored.attr.IsDir() {
		perms = append(perms, PermSearch)
	}
	for _, perm := range perms {
		if !c.restored.permits(cred, perm) {
			continue
		}
		permitted, err := c.pastPermits(&c.original, cred, perm)
		if err != nil {
			return 0, err
		}
		isNewcomer, err := c.reachesOnlyCopy(cred)
		if err != nil {
			return 0, err
		}
		if !permitted || isNewcomer {
			refused |= uint16(perm)
		}
	}
	return refused, nil
}

// reachesOnlyCopy reports whether a user can get to the copy's folder, but not to the original's.
// A file may have been private only because its folder was.
func (c *comparison) reachesOnlyCopy(cred *fs.Cred) (bool, error) {
	if slices.ContainsFunc(c.way, func(dir guarded) bool { return !dir.permits(cred, PermSearch) }) {
		return false, nil
	}
	for i := range c.pastWay {
		passes, err := c.pastPermits(&c.pastWay[i], cred, PermSearch)
		if err != nil || !passes {
			return true, err
		}
	}
	return false, nil
}

// pastPermits reports whether a user may read or search an inode in the past.
func (o *op) pastPermits(g *guarded, cred *fs.Cred, perm uint32) (bool, error) {
	permittedThen := g.permits(cred, perm)
	if !permittedThen || g.attr.Now == 0 {
		return permittedThen, nil
	}
	q := pastQuestion{g.attr.Ino, fs.AccessXattr(cred, perm)}
	if permitted, known := o.answers[q]; known {
		return permitted, nil
	}
	_, err := o.Files.Meta().GetXattr(o.ctx, g.attr.Ino, q.access)
	isRefusal := IsDenied(err) || fs.KindOf(err) == fs.KindNoAttr
	if err != nil && !isRefusal {
		return false, err
	}
	if o.answers != nil && g.attr.IsDir() {
		o.answers[q] = !isRefusal
	}
	return !isRefusal, nil
}

// withdraw takes permissions on the copy from a party, and with them the permission to write. A
// folder no longer passes anything on to a party that may not read it.
func (c *comparison) withdraw(p party, refused uint16) error {
	a := &c.restored.attr
	var kept uint16
	for _, perm := range []uint16{PermRead, PermSearch} {
		if a.IsDir() && refused&perm == 0 && c.restored.permits(&p.cred, uint32(perm)) {
			kept |= perm
		}
	}
	c.restored.list = c.reduced(c.restored.list, p, kept)
	if err := c.setACL(a, acl.Access, c.restored.list); err != nil {
		return err
	}
	inherited, err := acl.Read(c.ctx, c.spec, a, acl.Default)
	if err != nil || !slices.ContainsFunc(inherited, p.entry.Same) {
		return err
	}
	return c.setACL(a, acl.Default, c.reduced(inherited, p, 0))
}

// reduced returns a list that leaves a party at most the permissions in kept. It has an entry that
// denies everything only if the party could otherwise fall back to another entry.
func (c *comparison) reduced(list acl.List, p party, kept uint16) acl.List {
	e := p.entry
	e.Perm = kept
	if kept != 0 || !e.Named() {
		return list.With(e)
	}
	_, known := c.account(e.ID)
	mayBeInAnyGroup := e.Tag == acl.NamedUser && !known
	without := list.Without(e)
	fallsBackTo := func(other acl.Entry) bool {
		gid := other.ID
		if other.Tag == acl.OwningGroup {
			gid = c.restored.attr.GID
		}
		covers := other.Tag == acl.Other || mayBeInAnyGroup || p.cred.Member(gid)
		return other.Tag > acl.NamedUser && other.Perm != 0 && covers
	}
	if slices.ContainsFunc(without.Effective(), fallsBackTo) {
		return list.With(e)
	}
	return without
}
