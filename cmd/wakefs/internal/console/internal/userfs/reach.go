package userfs

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// A Reach says who can use a file or folder, given the folders above it. Root does not count.
type Reach string

// The reaches. Pages use them as labels and as classes.
const (
	Private Reach = "private" // its owner
	Common  Reach = "shared"  // some other users or groups
	Open    Reach = "open to all"
)

// A guarded is an inode with its access ACL.
type guarded struct {
	attr fs.Attr
	list acl.List
}

func (g *guarded) permits(cred *fs.Cred, perm uint32) bool {
	return g.list.Permits(&g.attr, cred, perm)
}

// parallelReads is how many ACLs Reaches asks for at a time. Each may cross the network.
const parallelReads = 16

// Reaches returns the reach of some entries of a folder.
func (u *FS) Reaches(ctx context.Context, dir string, entries []*fs.Attr) ([]Reach, error) {
	var way []fs.Attr
	err := u.view(ctx, func(o *op) error {
		_, err := o.follow(dir, func(a fs.Attr) { way = append(way, a) })
		return err
	})
	if err != nil {
		return nil, err
	}
	all := make([]guarded, len(way), len(way)+len(entries))
	for i := range way {
		all[i].attr = way[i]
	}
	for _, a := range entries {
		all = append(all, guarded{attr: *a})
	}
	if err := u.readLists(ctx, all); err != nil {
		return nil, at(dir, err)
	}
	folders := all[:len(way)]
	reaches := make([]Reach, len(entries))
	for i := range entries {
		reaches[i] = u.reachOf(&all[len(way)+i], folders)
	}
	return reaches, nil
}

func (u *FS) readLists(ctx context.Context, all []guarded) error {
	var readers errgroup.Group
	readers.SetLimit(parallelReads)
	for i := range all {
		g := &all[i]
		g.list = acl.FromMode(g.attr.Mode)
		if !g.attr.HasXattr || g.attr.Mode&0o070 == 0 { // then Linux ignores the ACL
			continue
		}
		readers.Go(func() (err error) {
			g.list, err = u.listOf(ctx, &g.attr)
			if IsMissing(err) { // it has just been deleted
				return nil
			}
			return err
		})
	}
	return readers.Wait()
}

func (u *FS) reachOf(entry *guarded, folders []guarded) Reach {
	uses := func(cred fs.Cred) bool {
		hasAccess := entry.permits(&cred, PermRead) || entry.permits(&cred, PermWrite)
		return hasAccess && passes(&cred, folders)
	}
	if uses(fs.Cred{UID: nobody, GID: nobody}) {
		return Open
	}
	// What an administrator has put into a user's folder is that user's.
	owner, known := u.account(entry.attr.UID)
	if !known {
		owner = fs.Cred{UID: entry.attr.UID, GID: entry.attr.GID}
	}
	isGift := owner.UID == 0 || !passes(&owner, folders)
	isColleague := func(cred fs.Cred) bool {
		if cred.UID == 0 || cred.UID == owner.UID || !uses(cred) {
			return false
		}
		ownsFolder := slices.ContainsFunc(folders, func(dir guarded) bool { return dir.attr.UID == cred.UID })
		return !isGift || !ownsFolder
	}
	namesColleague := func(g guarded) bool { return slices.ContainsFunc(u.strangersIn(&g), isColleague) }
	if slices.ContainsFunc(u.accounts(), isColleague) {
		return Common
	}
	if namesColleague(*entry) || slices.ContainsFunc(folders, namesColleague) {
		return Common
	}
	return Private
}

// strangersIn returns the users without an account whom a list names, and a member for each of its
// groups that is not one user's own.
func (u *FS) strangersIn(g *guarded) (creds []fs.Cred) {
	for _, e := range g.list {
		switch {
		case e.Tag == acl.Owner:
			e = acl.Entry{Tag: acl.NamedUser, ID: g.attr.UID}
		case e.Tag == acl.OwningGroup && g.attr.GID != g.attr.UID:
			e = acl.Entry{Tag: acl.NamedGroup, ID: g.attr.GID}
		}
		if !e.Named() || e.ID == 0 {
			continue
		}
		cred, known := u.account(e.ID)
		isOwnGroup := known && cred.GID == e.ID
		if e.Tag == acl.NamedGroup && !isOwnGroup {
			creds = append(creds, fs.Cred{UID: nobody, GID: e.ID})
		} else if e.Tag == acl.NamedUser && !known {
			creds = append(creds, fs.Cred{UID: e.ID, GID: nobody})
		}
	}
	return creds
}
