package userfs

import (
	"context"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// HandOver gives the files of a user who has left groups to the owners of the shared folders that
// she may no longer change. former is her former identity. It visits each folder that she could
// enter, since a share may be anywhere, but lists none that has no subfolders.
func (u *FS) HandOver(ctx context.Context, former fs.Cred) error {
	present, _ := u.account(former.UID)
	namesLeftGroup := func(e acl.Entry) bool {
		return e.Tag == acl.NamedGroup && e.Perm&PermWrite != 0 && former.Member(e.ID) && !present.Member(e.ID)
	}

	var search func(dir string, a *fs.Attr) error
	search = func(dir string, a *fs.Attr) error {
		hasSubfolders := a.Nlink > 2
		for after, more := "", hasSubfolders; more; {
			folders, last, err := u.foldersAfter(ctx, a.Ino, after)
			if err != nil {
				return err
			}
			after, more = last, last != ""

			for _, f := range folders {
				switch p := path.Join(dir, f.name); {
				case f.attr.UID != former.UID && slices.ContainsFunc(f.list, namesLeftGroup):
					err = u.shareTree(ctx, p, &sharing{leaver: &former}, new(Skipped))
				case f.permits(&former, PermSearch) && len(p) <= MaxPath:
					err = search(p, &f.attr)
				}
				if err != nil && !IsMissing(err) {
					return err
				}
			}
		}
		return nil
	}

	root, err := u.Stat(ctx, "/")
	if err != nil {
		return err
	}
	return search("/", &root)
}

type guardedFolder struct {
	guarded
	name string
}

// foldersAfter returns the folders on one page of a listing as root. last is empty after the last
// page.
func (u *FS) foldersAfter(ctx context.Context, dir fs.Ino, after string) (folders []guardedFolder, last string, err error) {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	m := u.Files.Meta()
	page, err := m.ReadDir(ctx, dir, after, walkPage)
	if err != nil {
		return nil, "", err
	}
	if len(page) == walkPage {
		last = page[len(page)-1].Name
	}

	for _, e := range page {
		if !e.Attr.IsDir() {
			continue
		}
		list, err := accessList(ctx, m, &e.Attr)
		if err == nil {
			folders = append(folders, guardedFolder{guarded{e.Attr, list}, e.Name})
		} else if !IsMissing(err) {
			return nil, "", err
		}
	}
	return folders, last, nil
}
