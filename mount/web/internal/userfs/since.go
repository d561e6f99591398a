package userfs

import (
	"cmp"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// This file finds the last permissions of an entry in the past. The metadata service checks a given
// user against them, but does not return them. So they are read from the inode, or from the trash
// if that is gone. Only fs.Attr.Now tells whether an entry in the past has the last ones.

// A sequel is what has become of an entry in the past.
type sequel struct {
	// later has the entry as it is or was last, and the file that has replaced it. It may be empty
	// if the permissions have not changed.
	later []guarded
	// lost is set if the permissions or the folder have changed, and the last ones cannot be found.
	lost bool
}

// A recollection keeps what one restoration has found out about folders.
type recollection struct {
	sequels map[fs.Ino]sequel  // by the number in the past
	inTrash map[string][]Entry // the folders of the trash that stand for a path
}

func newRecollection() *recollection {
	return &recollection{map[fs.Ino]sequel{}, map[string][]Entry{}}
}

// sequelOf returns what has become of an entry in the past, which had the path former.
func (o *op) sequelOf(a *fs.Attr, former string, memory *recollection) (sequel, error) {
	if s, known := memory.sequels[a.Ino]; known {
		return s, nil
	}
	found, err := o.findLater(a, former, memory)
	if err != nil {
		return sequel{}, err
	}
	s := sequel{lost: a.Now != 0 && len(found) == 0}
	for _, later := range found {
		list, err := accessList(o.ctx, o.Files.Meta(), &later)
		if err != nil {
			return sequel{}, err
		}
		s.later = append(s.later, guarded{later, list})
	}
	if a.IsDir() {
		memory.sequels[a.Ino] = s
	}
	return s, nil
}

// findLater returns the inodes of sequel.later.
func (o *op) findLater(a *fs.Attr, former string, memory *recollection) ([]fs.Attr, error) {
	var found []fs.Attr
	if a.Now != 0 {
		now, err := o.Files.Meta().GetAttr(o.ctx, a.Now)
		if err == nil {
			found = append(found, now)
		} else if !IsMissing(err) {
			return nil, err
		}
		if now.Nlink > 0 {
			return found, nil
		}
	}
	if a.IsDir() {
		return o.deletedFolder(a, former, memory)
	}
	successor, err := o.successorOf(a, former)
	if err != nil || len(found) > 0 {
		return append(found, successor...), err
	}
	found, err = o.deletedFile(a, former, memory)
	// A successor with other permissions sets Now too. Without one, the file has lived on elsewhere.
	if len(found) == 0 || found[0].Now != 0 && len(successor) == 0 {
		return nil, err
	}
	return append(found, successor...), nil
}

// successorOf returns the file of the same owner that has a deleted file's path, if there is one.
func (o *op) successorOf(a *fs.Attr, former string) ([]fs.Attr, error) {
	now, err := o.Files.Resolve(o.ctx, former, false)
	if IsMissing(err) {
		return nil, nil
	}
	if err != nil || !now.IsRegular() || !a.IsRegular() || now.UID != a.UID {
		return nil, err
	}
	return []fs.Attr{now}, nil
}

// deletedFolder returns the folder of the trash that has a folder's last permissions, if there is
// one. Later ones stand for other folders with its name.
func (o *op) deletedFolder(a *fs.Attr, former string, memory *recollection) ([]fs.Attr, error) {
	folders, err := o.foldersInTrash(former, memory)
	var found []fs.Attr
	for _, e := range folders {
		if e.Attr.Now == 0 && e.Attr.Ctime >= a.Ctime {
			found = append(found, e.Attr)
		}
	}
	if len(found) == 0 {
		return nil, err
	}
	return []fs.Attr{slices.MinFunc(found, byCtime)}, nil
}

// deletedFile returns the newest version of a file that the trash has under its name, if any.
func (o *op) deletedFile(a *fs.Attr, former string, memory *recollection) ([]fs.Attr, error) {
	folders, err := o.foldersInTrash(path.Dir(former), memory)
	if err != nil {
		return nil, err
	}
	var found []fs.Attr
	for _, dir := range folders {
		versions, err := o.versionsIn(dir.Attr.Ino, path.Base(former), a)
		if err != nil && !IsMissing(err) {
			return nil, err
		}
		found = append(found, versions...)
	}
	if len(found) == 0 {
		return nil, nil
	}
	return []fs.Attr{slices.MaxFunc(found, byCtime)}, nil
}

func byCtime(a, b fs.Attr) int { return cmp.Compare(a.Ctime, b.Ctime) }

// versionsIn returns a file's deletion in a folder of the trash or, if another file has the plain
// name, all its versions there. They have numbers of their own, but the file's time of birth.
func (o *op) versionsIn(dir fs.Ino, name string, file *fs.Attr) ([]fs.Attr, error) {
	isVersion := func(a *fs.Attr) bool {
		return a.Mode&fs.ModeType == file.Mode&fs.ModeType && a.Btime == file.Btime
	}
	a, err := o.Files.Meta().Lookup(o.ctx, dir, name)
	if err != nil && !IsMissing(err) {
		return nil, err
	}
	if isVersion(&a) {
		return []fs.Attr{a}, nil
	}
	var found []fs.Attr
	for after := name + "~"; ; {
		page, err := o.Files.Meta().ReadDir(o.ctx, dir, after, maxSuperseded)
		if err != nil || len(page) == 0 {
			return found, err
		}
		for _, d := range page {
			if !strings.HasPrefix(d.Name, name+"~") {
				return found, nil
			}
			if plain, _, _ := fs.CutTrashSuffix(d.Name); plain == name && isVersion(&d.Attr) {
				found = append(found, d.Attr)
			}
			after = d.Name
		}
	}
}

func (o *op) foldersInTrash(p string, memory *recollection) ([]Entry, error) {
	if folders, known := memory.inTrash[p]; known {
		return folders, nil
	}
	s := trashScan{scan: scan{op: o, left: math.MaxInt}}
	folders, err := s.foldersFor(p)
	if err != nil {
		return nil, err
	}
	memory.inTrash[p] = folders
	return folders, nil
}

// limitTo takes from the copy what a later state of the original denies.
func (c *comparison) limitTo(later *guarded) error {
	a := &c.restored.attr
	c.restored.list = c.restored.list.Limit(a, later.list, &later.attr, c.account)
	if err := c.setACL(a, acl.Access, c.restored.list); err != nil || !a.IsDir() {
		return err
	}
	inherited, err := acl.Read(c.ctx, c.spec, a, acl.Default)
	if err != nil {
		return err
	}
	limit, err := acl.Read(c.ctx, c.Files.Meta(), &later.attr, acl.Default)
	if err != nil || inherited == nil && limit == nil {
		return err
	}
	// Without a default ACL, a folder passes on no share, and the usual umask decides.
	byUmask := acl.FromMode(0o755)
	if inherited == nil {
		inherited = byUmask
	}
	if limit == nil {
		limit = byUmask
	}
	newEntry := func(list acl.List) *fs.Attr { return &fs.Attr{UID: nobody, GID: nobody, Mode: list.Mode()} }
	return c.setACL(a, acl.Default, inherited.Limit(newEntry(inherited), limit, newEntry(limit), c.account))
}
