package userfs

import (
	"context"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/glob"
)

// A copy from the trash has neither the owner of its original, nor its other names, its flags or
// its quota. So a restoration first tries to undo the deletion, which brings back the inode itself.
//
// An undo acts as root. A user gets it only for her own deletion: instead of deleting the entry,
// she could have renamed it, and renamed it back. She must also be allowed to make the copy.

// undelete undoes the deletion of an entry, and reports whether it has. If not, a copy must do.
func (u *FS) undelete(ctx context.Context, k Kept) (done bool, err error) {
	if !InTrash(k.Path) {
		return false, nil
	}

	var record fs.TxNum
	err = u.retryConflicts(ctx, func(o *op) (err error) {
		record, err = o.deletionOf(k)
		return err
	})
	if err != nil || record == 0 {
		return false, unlessRefused(k.Former, err)
	}

	for more := true; more; { // a large file takes several steps
		res, err := u.undo(ctx, record)
		if err != nil {
			return false, unlessRefused(k.Former, err)
		}
		done = res.ID != 0
		more = res.ID2 != 0
	}
	if !done {
		return false, nil
	}

	return true, u.commit(ctx, fs.Accepted, func(o *op) error {
		a, err := o.resolve(k.Former)
		if err != nil || !o.Controls(&a) { // a function may have taken it already
			return unlessRefused(k.Former, err)
		}
		return at(k.Former, o.sealRestored(a.Ino, k.Former))
	})
}

func (u *FS) undo(ctx context.Context, record fs.TxNum) (fs.OpResult, error) {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()

	tx := &fs.Tx{Time: u.Clock(), Cred: u.Cred, Ops: []fs.Op{&fs.Undo{Record: record}}}
	res, err := u.Files.Meta().Propose(ctx, tx, fs.Accepted)
	if err != nil {
		return fs.OpResult{}, client.MarkUndecided(err)
	}
	return res.Ops[0], nil
}

// unlessRefused returns nil for an error after which the caller goes on in another way.
func unlessRefused(p string, err error) error {
	kind := fs.KindOf(err)
	if IsDenied(err) || IsMissing(err) || kind == fs.KindNoAttr || kind == fs.KindConflict {
		return nil
	}
	return at(p, err)
}

// deletionOf returns the undo record of an entry's deletion, or 0 if the user may not take it back.
func (o *op) deletionOf(k Kept) (fs.TxNum, error) {
	resolve := o.resolve
	if k.Attr.IsRegular() {
		resolve = o.readable
	}
	old, err := resolve(k.Path)
	if err != nil {
		return 0, err
	}
	value, err := o.Files.Meta().GetXattr(o.ctx, old.Ino, fs.DeletionXattr)
	if err != nil {
		return 0, err
	}
	dir, err := o.resolve(path.Dir(k.Former))
	if err != nil {
		return 0, err
	}

	d := fs.Decoder{B: value}
	record := fs.TxNum(d.Uint())
	deleter := d.Uint32()
	returnsThere := fs.Ino(d.Uint()) == dir.Ino && d.String() == path.Base(k.Former)
	if d.Err != nil || !returnsThere {
		return 0, d.Err
	}
	if o.Cred.UID == 0 {
		return record, nil
	}
	if deleter != o.Cred.UID || !o.MayRemove(&dir, &old) {
		return 0, nil
	}

	if lends, err := o.lendsRights(o.ctx, &old, k.Former); err != nil || lends {
		return 0, err
	}
	if editable, err := o.MayEdit(o.ctx, &dir); err != nil || !editable {
		return 0, err
	}
	return record, nil
}

// lendsRights reports whether an inode at the path p could act with rights that the user lacks.
// Nobody can take those from it while it is in the trash.
func (u *FS) lendsRights(ctx context.Context, a *fs.Attr, p string) (bool, error) {
	isHers := a.UID == u.Cred.UID && u.Cred.Member(a.GID)
	setsID := !a.IsDir() && a.Mode&(fs.ModeSetUID|fs.ModeSetGID) != 0
	mayBeScript := glob.Within(p, fs.ScriptDir) || path.Ext(p) == ".go" // a link may lead there
	kind := a.Mode & fs.ModeType
	actsAsOwner := setsID || mayBeScript || kind == fs.ModeSymlink // functions trust root's links
	if actsAsOwner && !isHers || kind == fs.ModeChar || kind == fs.ModeBlock {
		return true, nil
	}
	if !a.HasXattr {
		return false, nil
	}

	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	names, err := u.Files.Meta().ListXattr(ctx, a.Ino)
	return slices.Contains(names, "security.capability"), err
}
