package userfs

import (
	"context"
	"math"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// Sharing is done with ACLs alone, so it holds on mounts and in S3 too. A colleague gets an entry
// on a folder, on all below it, and in the default ACLs. Each closed folder above it gets a
// passage: an entry that allows only to search it.

// The permissions of an ACL entry.
const (
	PermRead   = 4
	PermWrite  = 2
	PermSearch = 1
)

// A Colleague is a user or a group to share with.
type Colleague struct {
	entry   acl.Entry // without permissions
	cred    fs.Cred
	members []uint32 // of a group, as far as they are known
}

// UserColleague returns the Colleague for a user.
func UserColleague(cred fs.Cred) Colleague {
	return Colleague{acl.Entry{Tag: acl.NamedUser, ID: cred.UID}, cred, nil}
}

// GroupColleague returns the Colleague for the members of a group.
func GroupColleague(gid uint32, members []uint32) Colleague {
	anyMember := fs.Cred{UID: math.MaxUint32, GID: gid}
	return Colleague{acl.Entry{Tag: acl.NamedGroup, ID: gid}, anyMember, members}
}

func (c Colleague) with(perm uint16) acl.Entry {
	c.entry.Perm = perm
	return c.entry
}

// withoutPassages removes the passages of a group's members, which would override its entry.
func (c Colleague) withoutPassages(list acl.List) acl.List {
	for _, e := range slices.Clone(list) {
		if e.Tag == acl.NamedUser && e.Perm == PermSearch && slices.Contains(c.members, e.ID) {
			list = list.Without(e)
		}
	}
	return list
}

// A Passage is what sharing a path opens above it.
type Passage struct {
	Folders []string // that the colleague cannot pass yet
	// Exposed are some paths beside the way whose own permissions admit the colleague, who could
	// then use them by guessing their names. Unchecked is set if there may be more.
	Exposed   []string
	Unchecked bool
}

// How many entries of each folder are checked for Passage.Exposed, and how many that has.
const maxNeighbours, maxExposed = 2000, 20

// PassageTo returns what Share would open, or the error for which it would fail.
func (u *FS) PassageTo(ctx context.Context, p string, c Colleague) (way Passage, err error) {
	err = u.view(ctx, func(o *op) error {
		if _, err := o.controlled(p); err != nil {
			return err
		}
		var steps []string
		for step := p; step != "/"; step = path.Dir(step) {
			steps = append(steps, step)
		}
		for _, step := range slices.Backward(steps) {
			if err := o.extendPassage(&way, step, c); err != nil {
				return err
			}
		}
		return nil
	})
	return way, at(p, err)
}

// extendPassage adds the folder that has the entry step.
func (o *op) extendPassage(way *Passage, step string, c Colleague) error {
	dir := path.Dir(step)
	a, err := o.resolve(dir)
	if err != nil {
		return err
	}
	list, err := accessList(o.ctx, o.spec, &a)
	if err != nil {
		return err
	}
	if !list.Permits(&a, &c.cred, PermSearch) {
		if !o.Controls(&a) || dir == "/" {
			return fs.Errorf("", fs.KindPermission, dir,
				"your colleague may not enter it; ask its owner to share it")
		}
		way.Folders = append(way.Folders, dir)
	}
	if len(way.Folders) == 0 {
		return nil
	}
	page, err := o.spec.ReadDir(o.ctx, a.Ino, "", maxNeighbours)
	if err != nil && fs.KindOf(err) != fs.KindAccess {
		return err
	}
	way.Unchecked = way.Unchecked || err != nil || len(page) == maxNeighbours
	for _, e := range page {
		if e.Name == path.Base(step) || e.Attr.Mode&fs.ModeType == fs.ModeSymlink {
			continue
		}
		list, err := accessList(o.ctx, o.spec, &e.Attr)
		if err != nil {
			return err
		}
		permits := func(perm uint32) bool { return list.Permits(&e.Attr, &c.cred, perm) }
		if !slices.ContainsFunc([]uint32{PermRead, PermWrite, PermSearch}, permits) {
			continue
		}
		if len(way.Exposed) == maxExposed {
			way.Unchecked = true
			break
		}
		way.Exposed = append(way.Exposed, path.Join(dir, e.Name))
	}
	return nil
}

// Share lets a colleague read, or also change, a path and what is or will be made below it. way is
// from PassageTo.
func (u *FS) Share(ctx context.Context, p string, c Colleague, write bool, way Passage) (skipped Skipped, err error) {
	perm := uint16(PermRead)
	if write {
		perm |= PermWrite
	}
	skipped, err = u.editTree(ctx, p, func(o *op, a *fs.Attr) error {
		if err := o.grant(a, c.with(perm)); err != nil || !a.IsDir() || len(c.members) == 0 {
			return err
		}
		return editACL(c.withoutPassages)(o, a)
	})
	open := editACL(func(list acl.List) acl.List { return list.With(c.with(PermSearch)) })
	for _, dir := range way.Folders {
		if err == nil {
			_, err = u.editOne(ctx, dir, open)
		}
	}
	return skipped, err
}

// grant adds an entry to the ACLs of one inode. It may search or run what the owner may.
func (o *op) grant(a *fs.Attr, e acl.Entry) error {
	e.Perm &^= PermSearch
	if a.IsDir() || a.Mode&0o100 != 0 {
		e.Perm |= PermSearch
	}
	if a.IsDir() {
		if err := o.shareNewEntries(a, e); err != nil {
			return err
		}
	}
	return editACL(func(list acl.List) acl.List { return list.With(e) })(o, a)
}

func (o *op) revoke(a *fs.Attr, e acl.Entry) error {
	for _, name := range []string{acl.Access, acl.Default} {
		list, err := acl.Read(o.ctx, o.spec, a, name)
		if err == nil && slices.ContainsFunc(list, e.Same) {
			err = o.setACL(a, name, list.Without(e))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// shareNewEntries adds an entry to a folder's default ACL, and one with which the folder's owner
// may use what the colleague makes.
func (o *op) shareNewEntries(dir *fs.Attr, e acl.Entry) error {
	inherited, err := acl.Read(o.ctx, o.spec, dir, acl.Default)
	if err != nil {
		return err
	}
	if inherited == nil {
		// A default ACL overrides each user's umask, so it must be as closed as the folder is.
		own, err := accessList(o.ctx, o.spec, dir)
		if err != nil {
			return err
		}
		classes := acl.List(slices.DeleteFunc(own.Effective(), acl.Entry.Named))
		inherited = acl.FromMode(classes.Mode()&^umask | 0o700)
	}
	if dir.UID != 0 {
		inherited = inherited.With(acl.Entry{Tag: acl.NamedUser, ID: dir.UID, Perm: 7})
	}
	return o.setACL(dir, acl.Default, inherited.With(e))
}

// Unshare removes a colleague's entries from a path and all below it, and the passages that then
// lead to nothing.
func (u *FS) Unshare(ctx context.Context, p string, c Colleague) (skipped Skipped, err error) {
	skipped, err = u.editTree(ctx, p, func(o *op, a *fs.Attr) error { return o.revoke(a, c.entry) })
	for dir := path.Dir(p); dir != "/" && err == nil; dir = path.Dir(dir) {
		err = u.closePassage(ctx, dir, c)
	}
	return skipped, err
}

func (u *FS) closePassage(ctx context.Context, dir string, c Colleague) error {
	a, list, err := u.Permissions(ctx, dir)
	if err != nil || !u.Controls(&a) || !slices.Contains(list, c.with(PermSearch)) {
		return err
	}
	others, complete, err := u.findShared(ctx, c.cred, Shared{Path: dir, Attr: a}, nil)
	if err != nil || len(others) > 0 || !complete {
		return err
	}
	_, err = u.editOne(ctx, dir, editACL(func(list acl.List) acl.List { return list.Without(c.entry) }))
	return err
}

// Admits reports whether a colleague can reach a path, and read or search it.
func (u *FS) Admits(ctx context.Context, p string, c Colleague) (bool, error) {
	theirs := *u
	theirs.Cred = c.cred
	a, list, err := theirs.Permissions(ctx, p)
	if fs.KindOf(err) == fs.KindAccess {
		return false, nil
	}
	return list.Permits(&a, &c.cred, PermRead) || list.Permits(&a, &c.cred, PermSearch), err
}
