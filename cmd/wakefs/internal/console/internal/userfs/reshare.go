package userfs

import (
	"context"
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// A Resharing is the difference in whom two folders share their new entries with. A rename leaves
// ACLs as they are, but people expect what they move to be shared as its new folder is.
type Resharing struct {
	Lose, Gain []acl.Entry // without the user who moves
	// toSelf is set if the new folder gives that user what others make there, as her home does.
	toSelf bool
	// regain is what the opposite move would grant.
	regain []acl.Entry
}

// IsZero reports whether there is no difference.
func (r Resharing) IsZero() bool { return len(r.Lose)+len(r.Gain) == 0 }

// Resharing compares two folders.
func (u *FS) Resharing(ctx context.Context, from, to string) (r Resharing, err error) {
	err = u.view(ctx, func(o *op) error {
		before, err := o.colleaguesOf(from)
		if err != nil {
			return err
		}
		after, err := o.colleaguesOf(to)
		if err != nil {
			return err
		}
		isSelf := acl.Entry{Tag: acl.NamedUser, ID: o.Cred.UID}.Same
		r.toSelf = slices.ContainsFunc(after, isSelf)
		before = slices.DeleteFunc(before, isSelf)
		after = slices.DeleteFunc(after, isSelf)
		for _, e := range before {
			if !slices.Contains(after, e) {
				r.regain = append(r.regain, e)
			}
			if !slices.ContainsFunc(after, e.Same) {
				r.Lose = append(r.Lose, e)
			}
		}
		for _, e := range after {
			if !slices.Contains(before, e) {
				r.Gain = append(r.Gain, e)
			}
		}
		return nil
	})
	return r, err
}

// colleaguesOf returns the entries of a folder's default ACL that let a user or a group read, and
// one for a team that shares the folder as its owning group.
func (o *op) colleaguesOf(dir string) ([]acl.Entry, error) {
	a, err := o.resolve(dir)
	if err != nil {
		return nil, err
	}
	list, err := acl.Read(o.ctx, o.spec, &a, acl.Default)
	if err != nil {
		return nil, at(dir, err)
	}
	gate, err := accessList(o.ctx, o.spec, &a)
	if err != nil {
		return nil, at(dir, err)
	}

	var entries []acl.Entry
	team := acl.Entry{Tag: acl.NamedGroup, ID: a.GID, Perm: gate.OwningGroupPerm()}
	isFavored := uint32(team.Perm)&^a.Mode != 0 // it may do more than everybody
	if list != nil {
		entries = list.Effective()
		team.Perm &= list.OwningGroupPerm()
	}
	isTeam := a.GID != 0 && a.GID != a.UID && !o.isOwnGroup(a.GID)
	if isTeam && isFavored && !slices.ContainsFunc(entries, team.Same) {
		entries = append(entries, team)
	}
	return slices.DeleteFunc(entries, func(e acl.Entry) bool { return !e.Named() || e.Perm&PermRead == 0 }), nil
}

// closeToOwningGroup leaves the group of an entry no more than everybody has, if it owns the inode.
func (o *op) closeToOwningGroup(a *fs.Attr, e acl.Entry) error {
	if e.Tag != acl.NamedGroup || e.ID != a.GID {
		return nil
	}
	return editACL(withoutGroupFavor)(o, a)
}

// Reshared is the outcome of Reshare.
type Reshared struct {
	Skipped
	// Irreversible is set if something was closed to a colleague of the old folder. The opposite move
	// would open it. It is also set if something has got another owner.
	Irreversible bool
	TookOver     bool // see TakeOver
}

// Reshare applies a difference to a path and all below it, and adds to the outcome.
func (u *FS) Reshare(ctx context.Context, p string, r Resharing, outcome *Reshared) error {
	var former []fs.Cred
	for _, e := range r.regain {
		former = append(former, u.Colleague(e).cred)
	}
	s := new(sharing)
	for _, e := range r.Lose {
		s.changes = append(s.changes, shareChange{u.Colleague(e), 0})
	}
	for _, e := range r.Gain {
		s.changes = append(s.changes, shareChange{u.Colleague(e), e.Perm})
	}
	s.also = func(o *op, a *fs.Attr) error {
		list, err := accessList(o.ctx, o.spec, a)
		if err != nil {
			return err
		}
		excludes := func(cred fs.Cred) bool { return !list.Permits(a, &cred, PermRead) }
		if slices.ContainsFunc(former, excludes) {
			outcome.Irreversible = true
		}
		for _, e := range r.Lose {
			if err := o.closeToOwningGroup(a, e); err != nil {
				return err
			}
		}
		if !r.toSelf || !a.IsDir() {
			return nil
		}
		return o.shareNewEntries(a, acl.Entry{Tag: acl.NamedUser, ID: o.Cred.UID, Perm: permAll})
	}
	var err error
	if s.takesTop, err = u.isShutOutOfFolder(ctx, p); err != nil {
		return err
	}

	err = u.shareTree(ctx, p, s, &outcome.Skipped)
	outcome.Irreversible = outcome.Irreversible || s.hasGiven
	if fs.KindOf(err) == fs.KindPermission {
		outcome.Closed.add(p)
	} else if !errors.Is(err, errSpecial) {
		return err
	}
	return nil
}

// isShutOutOfFolder reports whether the owner of a path may not change the folder that has it.
func (u *FS) isShutOutOfFolder(ctx context.Context, p string) (bool, error) {
	way, err := u.guardsTo(ctx, p)
	if err != nil {
		return false, err
	}
	owner := u.Colleague(acl.Entry{Tag: acl.NamedUser, ID: way[len(way)-1].attr.UID})
	return !way[len(way)-2].permits(&owner.cred, PermWrite|PermSearch), nil
}

// Inherited returns the default ACL of a folder, or nil.
func (u *FS) Inherited(ctx context.Context, dir *fs.Attr) (acl.List, error) {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	return acl.Read(ctx, u.Files.Meta(), dir, acl.Default)
}
