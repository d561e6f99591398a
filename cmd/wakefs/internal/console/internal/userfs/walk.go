package userfs

import (
	"context"
	"path"

	"github.com/wakefs/wakefs/fs"
)

const walkPage = 1024

// An Entry is a file or folder with its path.
type Entry struct {
	Path string
	Attr fs.Attr
}

// Tree sums up files and folders.
type Tree struct {
	Files, Folders int
	Bytes          int64
}

func (t *Tree) add(a *fs.Attr) {
	if a.IsDir() {
		t.Folders++
		return
	}
	t.Files++
	t.Bytes += a.Size
}

// Entries returns the number of files and folders.
func (t Tree) Entries() int { return t.Files + t.Folders }

// IsDenied reports whether an error says that the user lacks a permission.
func IsDenied(err error) bool {
	return fs.KindOf(err) == fs.KindAccess || fs.KindOf(err) == fs.KindPermission
}

// IsMissing reports whether an error says that a path leads nowhere.
func IsMissing(err error) bool {
	return fs.KindOf(err) == fs.KindNotFound || fs.KindOf(err) == fs.KindNotDir
}

// checkSearch returns an error unless the user may look a name up in a directory. One that may be
// read but not searched gives away its names, and nothing below them.
func (o *op) checkSearch(dir fs.Ino, name string) error {
	_, err := o.spec.Lookup(o.ctx, dir, name)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	return err
}

// Each calls visit for the entries of a folder, in the order of their names, until that fails. The
// folder must come from Stat or Each, which have checked the way to it.
func (u *FS) Each(ctx context.Context, dir Entry, visit func(Entry) error) error {
	if len(dir.Path) > MaxPath {
		return tooLong(dir.Path)
	}
	after := ""
	for more := true; more; {
		var page []fs.Dirent
		err := u.view(ctx, func(o *op) (err error) {
			page, err = o.spec.ReadDir(o.ctx, dir.Attr.Ino, after, walkPage)
			if err != nil || len(page) == 0 {
				return err
			}
			return o.checkSearch(dir.Attr.Ino, page[0].Name)
		})
		if err != nil {
			return at(dir.Path, err)
		}
		for i := range page {
			after = page[i].Name
			e := Entry{path.Join(dir.Path, after), page[i].Attr}
			if !u.covers(e.Path, e.Attr.IsDir()) {
				continue
			}
			if err := visit(e); err != nil {
				return err
			}
		}
		more = len(page) == walkPage
	}
	return nil
}
