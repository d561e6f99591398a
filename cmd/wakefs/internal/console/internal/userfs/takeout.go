package userfs

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// When a colleague moves others' files out of an fs.Domain, the metadata keeps them in its trash.
// Their owners thus lose nothing, and he could as well have made copies. So if he wants the files
// to be shared as their new folder is, those that he may read pass to him.

// domainOf returns the value of fs.DomainXattr.
func (o *op) domainOf(dir fs.Ino) (domain fs.Domain, err error) {
	value, err := o.Files.Meta().GetXattr(o.ctx, dir, fs.DomainXattr)
	if fs.KindOf(err) == fs.KindNoAttr {
		return domain, nil
	}
	if err != nil {
		return domain, err
	}

	d := fs.Decoder{B: value}
	domain.Decode(&d)
	return domain, d.Err
}

// TakeOver gives the user what he may read of an entry that Move has returned. It reports whether
// anything has got another owner.
func (u *FS) TakeOver(ctx context.Context, top Entry) (hasTaken bool, err error) {
	isInTree := func(o *op, p string) (fs.Attr, error) {
		way, err := o.wayTo(p)
		if err != nil {
			return fs.Attr{}, err
		}
		if !slices.ContainsFunc(way, func(g guarded) bool { return g.attr.Ino == top.Attr.Ino }) {
			return fs.Attr{}, fs.Errorf("", fs.KindNotFound, top.Path, "it has been moved again")
		}
		return way[len(way)-1].attr, nil
	}

	t := &treeEdit{FS: u, skipped: new(Skipped)} // Reshare names the same
	t.change = func(ctx context.Context, p string, edit inodeEdit) (fs.Attr, error) {
		return u.editAsRoot(ctx, p, isInTree, edit)
	}
	t.edit = func(o *op, e *treeEntry) error {
		isLinkedOutside := e.parent == nil && hasSeveralNames(&e.Attr)
		if passes, err := o.mayTakeOver(e.Entry); !passes || isLinkedOutside || err != nil {
			return err
		}
		hasTaken = true
		if err := o.giveTo(&e.Attr, o.Cred.UID, o.Cred.GID); err != nil || e.parent != nil {
			return err
		}
		return o.sealRestored(e.Attr.Ino, e.Path) // which Move could not
	}
	err = t.run(ctx, top.Path)
	return hasTaken, err
}

// mayTakeOver reports whether an entry of another user could pass to the user who takes it out.
func (o *op) mayTakeOver(e Entry) (bool, error) {
	a := &e.Attr
	isPlain := a.IsDir() || a.IsRegular()
	if o.Controls(a) || !isPlain || o.IsHome != nil && o.IsHome(e.Path) {
		return false, nil
	}
	entry, err := o.guard(a)
	if err != nil || !o.mayOpen(e.Path, &entry) {
		return false, err
	}
	if a.IsDir() {
		return true, nil
	}
	actsAsOwner, err := o.lendsRights(o.ctx, a, e.Path)
	return !actsAsOwner, err
}
