package userfs

import (
	"context"
	"errors"
	"path"

	"github.com/wakefs/wakefs/fs"
)

// MaxRemoved is how many files and folders one removal may take.
const MaxRemoved = 100_000

const walkPage = 1024

// Tree sums up a file, or a folder with all below it.
type Tree struct {
	Files, Folders int
	Bytes          int64
}

// walk calls visit for p and all below it, each folder after its entries.
func (u *FS) walk(ctx context.Context, p string, visit func(p string, parent fs.Ino, a *fs.Attr) error) error {
	var parent, a fs.Attr
	err := u.view(ctx, func(o *op) (err error) {
		if a, err = o.resolve(p); err != nil {
			return err
		}
		parent, err = o.resolve(path.Dir(p))
		return errors.Join(err, u.writable(p, a.IsDir()))
	})
	if err != nil {
		return err
	}
	var descend func(p string, parent fs.Ino, a *fs.Attr) error
	descend = func(p string, parent fs.Ino, a *fs.Attr) error {
		if len(p) > MaxPath {
			return tooLong(p)
		}
		for after, more := "", a.IsDir(); more; {
			var page []fs.Dirent
			if err := u.view(ctx, func(o *op) (err error) {
				page, err = o.spec.ReadDir(o.ctx, a.Ino, after, walkPage)
				if err == nil && len(page) > 0 { // the folder may be readable, but not searchable
					_, err = o.spec.Lookup(o.ctx, a.Ino, page[0].Name)
				}
				return at(p, err)
			}); err != nil {
				return err
			}
			for i := range page {
				after = page[i].Name
				if err := descend(path.Join(p, after), a.Ino, &page[i].Attr); err != nil {
					return err
				}
			}
			more = len(page) == walkPage
		}
		return visit(p, parent, a)
	}
	return descend(p, parent.Ino, &a)
}

// Measure returns what RemoveAll would remove. KindTooBig if that is more than MaxRemoved.
func (u *FS) Measure(ctx context.Context, p string) (t Tree, err error) {
	err = u.walk(ctx, p, func(_ string, _ fs.Ino, a *fs.Attr) error {
		if a.IsDir() {
			t.Folders++
		} else {
			t.Files, t.Bytes = t.Files+1, t.Bytes+a.Size
		}
		if t.Files+t.Folders > MaxRemoved {
			return fs.Errorf("delete", fs.KindTooBig, p,
				"it has more than %d entries; delete parts of it, or use rm -r on a mount", MaxRemoved)
		}
		return nil
	})
	return t, err
}

// RemoveAll removes a file, or a folder with all below it. It stops at the first error. Each name
// goes in a Tx of its own, as with rm, so that an undo can bring back a part.
func (u *FS) RemoveAll(ctx context.Context, p string) error {
	m := u.Files.Meta()
	err := u.walk(ctx, p, func(p string, parent fs.Ino, a *fs.Attr) error {
		ctx, cancel := u.WithTimeout(ctx)
		defer cancel()
		_, err := m.Propose(ctx, &fs.Tx{
			Time: u.Clock(), Cred: u.Cred, Check: true,
			Ops: []fs.Op{&fs.Unlink{Parent: parent, Name: path.Base(p), Dir: a.IsDir()}},
		}, fs.Accepted)
		return at(p, err)
	})
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	return errors.Join(err, m.Sync(ctx))
}
