package userfs

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// A folder with a passage is sealed: neither its entries nor its default ACL admit "everybody
// else". Package acl computes the lists. Here they are applied before a passage opens, and to what
// the console moves or restores into such a folder. A chmod on a mount undoes that; see Unsealed.

// Exposed names entries that the guests of their folder can open by guessing their names.
type Exposed struct {
	Count int
	Paths []string // the first few
}

func (e *Exposed) add(p string) {
	const named = 20
	e.Count++
	if len(e.Paths) < named {
		e.Paths = append(e.Paths, p)
	}
}

// An ExposedError refuses a move of entries that the user may not seal.
type ExposedError struct{ Exposed }

func (e *ExposedError) Error() string {
	return fmt.Sprintf("guests of the folder could open %s; ask its owner to move it", e.Paths[0])
}

// isSealable reports whether a seal can close an entry. A file with several names is left alone,
// because a seal would also close it in its other folders.
func isSealable(a *fs.Attr) bool {
	isPlainFile := a.IsRegular() && a.Nlink <= 1
	hasOneName := a.IsDir() || isPlainFile
	return hasOneName && a.Flags&protectedFlags == 0
}

// sealOf returns the seal of a folder, or nil if that has no passage or is open to all.
func (o *op) sealOf(dir *fs.Attr) (*acl.Seal, error) {
	gate, err := accessList(o.ctx, o.spec, dir)
	if err != nil {
		return nil, err
	}
	seal := acl.NewSeal(dir, gate, o.account)
	if len(gate.Passages()) == 0 || !seal.Applies() {
		return nil, nil
	}
	return seal, nil
}

// sealEntry seals one entry of a folder, if it is the user's. It reports whether the entry stays
// open to everybody.
func (o *op) sealEntry(seal *acl.Seal, a *fs.Attr) (exposed bool, err error) {
	return o.sealIf(o.Controls(a), seal, a)
}

func (o *op) sealIf(isAllowed bool, seal *acl.Seal, a *fs.Attr) (exposed bool, err error) {
	if a.Mode&fs.ModeType == fs.ModeSymlink || a.Mode&0o077 == 0 {
		return false, nil
	}
	list, err := accessList(o.ctx, o.spec, a)
	if err != nil {
		return false, err
	}
	sealed := seal.Entry(a, list)
	if slices.Equal(sealed, list) {
		return false, nil
	}
	if !isAllowed || !isSealable(a) {
		return true, nil
	}
	return false, o.setACL(a, acl.Access, sealed)
}

func (o *op) sealDefault(seal *acl.Seal, dir *fs.Attr) error {
	inherited, err := acl.Read(o.ctx, o.spec, dir, acl.Default)
	if err != nil {
		return err
	}
	sealed := seal.Default(inherited)
	if slices.Equal(sealed, inherited) {
		return nil
	}
	return o.setACL(dir, acl.Default, sealed)
}

// sealRestored seals a copy from the past that has the path p, or will get it.
func (o *op) sealRestored(restored fs.Ino, p string) error {
	dir, err := o.resolve(path.Dir(p))
	if err != nil {
		return err
	}
	a, err := o.spec.GetAttr(o.ctx, restored)
	if err != nil {
		return err
	}
	seal, err := o.sealOf(&dir)
	if err != nil {
		return err
	}
	if seal != nil {
		if _, err := o.sealEntry(seal, &a); err != nil {
			return err
		}
	}
	if !a.IsDir() {
		return nil
	}
	own, err := o.sealOf(&a) // the trash keeps a folder's passages, but not its default ACL
	if err != nil || own == nil {
		return err
	}
	return o.sealDefault(own, &a)
}

// seal seals a folder's default ACL and then its entries, whoever owns them. It returns the
// folder as it was in between.
func (u *FS) seal(ctx context.Context, p string) (fs.Attr, error) {
	var seal *acl.Seal
	_, err := u.editDecided(ctx, p, func(o *op, dir *fs.Attr) error {
		gate, err := accessList(o.ctx, o.spec, dir)
		if err != nil {
			return err
		}
		seal = acl.NewSeal(dir, gate, u.account)
		if !seal.Applies() {
			return nil
		}
		return o.sealDefault(seal, dir)
	})
	if err != nil {
		return fs.Attr{}, err
	}
	dir, gate, err := u.Permissions(ctx, p)
	if err != nil || !seal.Applies() {
		return dir, err
	}
	after := ""
	for more := true; more; {
		var page []fs.Dirent
		page, more, err = u.List(ctx, p, after, editBatch)
		if err != nil || len(page) == 0 {
			return dir, err
		}
		after = page[len(page)-1].Name
		if err := u.sealPage(ctx, p, page, seal, gate.Passages()); err != nil {
			return dir, err
		}
	}
	return dir, nil
}

// sealPage seals some entries of a folder, and keeps the shares behind them reachable.
func (u *FS) sealPage(ctx context.Context, dir string, page []fs.Dirent, seal *acl.Seal, passages []acl.Entry) error {
	page = slices.DeleteFunc(page, func(e fs.Dirent) bool { return e.Attr.Mode&0o077 == 0 })
	shares, err := u.sharesBehindOpenFolders(ctx, dir, page, passages)
	if err != nil {
		return err
	}
	_, err = u.editDecided(ctx, dir, func(o *op, parent *fs.Attr) error {
		return o.eachOf(parent.Ino, page, func(_ string, a *fs.Attr) error {
			_, err := o.sealIf(true, seal, a)
			return err
		})
	})
	if err != nil {
		return at(dir, err)
	}
	for _, s := range shares {
		if err := u.reopen(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// A share is a path that is shared with a guest.
type share struct {
	path  string
	guest Colleague
}

// sharesBehindOpenFolders returns the shares that a seal would cut off. Release 0.4.0 gave no
// passage to a folder on the way that admitted everybody.
func (u *FS) sharesBehindOpenFolders(
	ctx context.Context, dir string, page []fs.Dirent, passages []acl.Entry,
) (shares []share, err error) {
	for _, e := range page {
		if !e.Attr.IsDir() || e.Attr.Mode&PermSearch == 0 || !isSealable(&e.Attr) {
			continue
		}
		for _, passage := range passages {
			guest := u.Colleague(passage)
			found, _, err := u.sharedBehind(ctx, Entry{path.Join(dir, e.Name), e.Attr}, guest)
			if err != nil {
				return nil, err
			}
			for _, s := range found {
				shares = append(shares, share{s.Path, guest})
			}
		}
	}
	return shares, nil
}

// reopen gives a guest the passages to a share that she no longer reaches.
func (u *FS) reopen(ctx context.Context, s share) error {
	reaches, err := u.Admits(ctx, s.path, s.guest)
	if IsMissing(err) || reaches {
		return nil
	}
	if err != nil {
		return err
	}
	way, err := u.PassageAbove(ctx, s.path, s.guest)
	if IsDenied(err) { // a folder of another owner was closed to her before
		return nil
	}
	if err != nil {
		return err
	}
	return u.openPassage(ctx, way, s.guest)
}

// maxAudited is how many entries of a folder Unsealed looks at.
const maxAudited = 5000

// Unsealed returns the entries of a sealed folder that admit everybody all the same, as after cp -p
// on a mount. complete is false if the folder is too large to look at all entries.
func (u *FS) Unsealed(ctx context.Context, p string) (open Exposed, complete bool, err error) {
	dir, gate, err := u.Permissions(ctx, p)
	if err != nil {
		return open, false, err
	}
	if !dir.IsDir() || len(gate.Passages()) == 0 || dir.Mode&PermSearch != 0 {
		return open, true, nil
	}
	list, more, err := u.List(ctx, p, "", maxAudited)
	if err != nil {
		return open, false, err
	}
	for _, e := range list {
		if e.Attr.Mode&7 != 0 && e.Attr.Mode&fs.ModeType != fs.ModeSymlink {
			open.add(path.Join(p, e.Name))
		}
	}
	return open, !more, nil
}
