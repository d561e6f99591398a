package userfs

import (
	"context"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// A Holder is a user, a group or everybody, with what it can use of a tree.
type Holder struct {
	Who acl.Entry // a named entry without permissions, or that of the class Other
	// Reads and Changes are the first path that the holder can use in that way, or empty. A folder
	// that the asking user may not list stands for all below it.
	Reads, Changes string

	cred    fs.Cred
	isNamed bool // in the ACL of something that it can read
}

// Holders returns what each user and group can use of a path and all below it, by the present
// permissions. It leaves out root and the owner of the path.
func (u *FS) Holders(ctx context.Context, p string) ([]Holder, error) {
	way, err := u.guardsTo(ctx, p)
	if err != nil {
		return nil, err
	}
	top := way[len(way)-1]
	holders, err := u.holdersOf(ctx, way[:len(way)-1], p, top)
	return slices.DeleteFunc(holders, func(h Holder) bool { return h.cred.UID == top.attr.UID }), err
}

// LockedOut returns the colleagues who have shares at or below paths that have moved, and could
// reach them in their former folder, but cannot now. The paths must be in one folder.
func (u *FS) LockedOut(ctx context.Context, former string, paths []string) (out []acl.Entry, err error) {
	before, err := u.guardsTo(ctx, former)
	if err != nil {
		return nil, err
	}
	now, err := u.guardsTo(ctx, path.Dir(paths[0]))
	if err != nil {
		return nil, err
	}
	isNewBarrier := func(dir guarded) bool {
		isKnown := slices.ContainsFunc(before, func(old guarded) bool { return old.attr.Ino == dir.attr.Ino })
		return !isKnown && dir.attr.Mode&PermSearch == 0
	}
	if !slices.ContainsFunc(now, isNewBarrier) {
		return nil, nil
	}

	for _, p := range paths {
		a, list, err := u.Permissions(ctx, p)
		if IsMissing(err) { // a function has taken it
			continue
		}
		if err != nil {
			return nil, err
		}
		holders, err := u.holdersOf(ctx, before, p, guarded{a, list})
		if err != nil {
			return nil, err
		}
		for _, h := range holders {
			if h.isNamed && !passes(&h.cred, now) && !slices.Contains(out, h.Who) {
				out = append(out, h.Who)
			}
		}
	}
	return out, nil
}

func (u *FS) guardsTo(ctx context.Context, p string) (way []guarded, err error) {
	err = u.view(ctx, func(o *op) (err error) {
		way, err = o.wayTo(p)
		return err
	})
	return way, at(p, err)
}

// passes reports whether a user may search all folders.
func passes(cred *fs.Cred, folders []guarded) bool {
	return !slices.ContainsFunc(folders, func(dir guarded) bool { return !dir.permits(cred, PermSearch) })
}

// A census finds the holders of a tree. It reads as root, because closed folders count too.
type census struct {
	*FS
	holders []Holder // the accounts, everybody, and the strangers that it has met
}

func (u *FS) holdersOf(ctx context.Context, folders []guarded, p string, top guarded) ([]Holder, error) {
	c := &census{FS: u}
	c.meet(u.accounts())
	c.meet([]fs.Cred{{UID: nobody, GID: nobody}})
	for i := range folders {
		c.meet(u.strangersIn(&folders[i]))
	}
	err := c.visit(ctx, slices.Clip(folders), p, false, top)
	return c.holders, at(p, err)
}

func (c *census) meet(creds []fs.Cred) {
	for _, cred := range creds {
		who := acl.Entry{Tag: acl.NamedUser, ID: cred.UID}
		switch {
		case cred.UID == nobody && cred.GID == nobody:
			who = acl.Entry{Tag: acl.Other}
		case cred.UID == nobody:
			who = acl.Entry{Tag: acl.NamedGroup, ID: cred.GID}
		}
		if cred.UID != 0 && !slices.ContainsFunc(c.holders, func(h Holder) bool { return h.Who == who }) {
			c.holders = append(c.holders, Holder{Who: who, cred: cred})
		}
	}
}

// visit notes who can use an entry and all below it. If isHidden, p is that of a folder above.
func (c *census) visit(ctx context.Context, folders []guarded, p string, isHidden bool, entry guarded) error {
	c.note(folders, p, &entry)
	if !entry.attr.IsDir() {
		return nil
	}

	folders = append(folders, entry)
	isHidden = isHidden || c.Cred.UID != 0 && !entry.permits(&c.Cred, PermRead|PermSearch)
	var last guarded // most files of a folder have the same permissions
	for after, more := "", true; more; {
		page, entries, err := c.readPage(ctx, entry.attr.Ino, after)
		if err != nil {
			return unlessOutOfReach(err)
		}
		for i, e := range entries {
			after = page[i].Name
			if !e.attr.IsDir() && (!e.attr.IsRegular() || e.isLike(&last)) {
				continue
			}
			last = e
			shown := p
			if !isHidden {
				shown = path.Join(p, after)
			}
			if err := c.visit(ctx, folders, shown, isHidden, e); err != nil {
				return err
			}
		}
		more = len(page) == walkPage
	}
	return nil
}

func (c *census) readPage(ctx context.Context, dir fs.Ino, after string) ([]fs.Dirent, []guarded, error) {
	limited, cancel := c.WithTimeout(ctx)
	defer cancel()
	page, err := c.Files.Meta().ReadDir(limited, dir, after, walkPage)
	if err != nil {
		return nil, nil, err
	}
	entries := make([]guarded, len(page))
	for i := range page {
		entries[i].attr = page[i].Attr
	}
	return page, entries, c.readLists(ctx, entries)
}

func (g *guarded) isLike(other *guarded) bool {
	a, b := &g.attr, &other.attr
	return a.UID == b.UID && a.GID == b.GID && a.Mode == b.Mode && a.Flags == b.Flags && slices.Equal(g.list, other.list)
}

func (c *census) note(folders []guarded, p string, entry *guarded) {
	c.meet(c.strangersIn(entry))
	change := uint32(PermWrite)
	if entry.attr.IsDir() {
		change |= PermSearch
	}
	for i := range c.holders {
		h := &c.holders[i]
		reads := entry.permits(&h.cred, PermRead)
		changes := entry.permits(&h.cred, change) && entry.attr.Flags&fs.Immutable == 0
		if !reads && !changes || !passes(&h.cred, folders) {
			continue
		}
		if reads && h.Reads == "" {
			h.Reads = p
		}
		if changes && h.Changes == "" {
			h.Changes = p
		}
		h.isNamed = h.isNamed || reads && namesUser(entry.list, &h.cred)
	}
}
