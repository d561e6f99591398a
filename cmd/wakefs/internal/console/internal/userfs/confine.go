package userfs

import (
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// confine lets a copy from the past admit only users who pass the barriers of its original: those
// of its time, and the last ones since. The copy has the path to, or will get it.
func (o *op) confine(original Entry, restored fs.Ino, to string) error {
	a, err := o.spec.GetAttr(o.ctx, restored)
	if err != nil {
		return err
	}
	// Now says nothing about a default ACL, of which only the trash has the last.
	hasChanged := original.Attr.Now != 0 || original.Attr.IsDir() && !InTrash(original.Path)
	from, err := o.barriersOf(&original.Attr, hasChanged)
	if err != nil {
		return err
	}
	if err := o.checkOwner(&a, from[1:]); err != nil {
		return err
	}

	self, err := acl.ReadBarrier(o.ctx, o.spec, &a)
	if err == nil {
		self.Default, err = acl.Read(o.ctx, o.spec, &a, acl.Default)
	}
	if err != nil {
		return err
	}
	from[0].Default = self.Default // it is the original's, if the past has one

	pastFolders, err := o.foldersTo(path.Dir(original.Path))
	if err != nil {
		return err
	}
	folders, err := o.foldersTo(path.Dir(to))
	if err != nil {
		return err
	}

	// It has missed the changes of its own shares and its folder's, and so has a removed folder.
	followed := following(self, from).Following(pastFolders[0][0].List, folders[0][0].List)
	for _, dir := range pastFolders {
		followed = following(followed, dir)
		if len(dir) == 1 || !dir[1].Removed {
			break
		}
	}

	from = slices.Concat(from, []acl.Barrier{self}, wayThrough(pastFolders))
	confined := acl.Confine(followed, from, wayThrough(folders), o.account)
	if !slices.Equal(confined.List, self.List) {
		err = o.setACL(&a, acl.Access, confined.List)
	}
	if err != nil || slices.Equal(confined.Default, self.Default) {
		return err
	}
	return o.setACL(&a, acl.Default, confined.Default)
}

// following ends and lowers the shares of b as those of an inode were, given barriersOf that.
func following(b acl.Barrier, barriers []acl.Barrier) acl.Barrier {
	for _, later := range barriers[1:] {
		if !later.Above {
			b = b.Following(barriers[0].List, later.List)
		}
	}
	return b
}

// barriersOf returns the barrier of an inode and, for one in the past that may have changed, those
// that have come to count since.
func (o *op) barriersOf(a *fs.Attr, hasChanged bool) ([]acl.Barrier, error) {
	then, err := acl.ReadBarrier(o.ctx, o.spec, a)
	if err != nil || !hasChanged {
		return []acl.Barrier{then}, err
	}

	value, err := o.Files.Meta().GetXattr(o.ctx, a.Ino, acl.BarriersXattr)
	if err != nil {
		return nil, err
	}
	since, err := acl.ParseBarriers(value)
	return append([]acl.Barrier{then}, since...), err
}

// foldersTo returns barriersOf a folder and of each above it, upwards.
func (o *op) foldersTo(dir string) (folders [][]acl.Barrier, err error) {
	var way []fs.Attr
	if _, err := o.follow(dir, func(a fs.Attr) { way = append(way, a) }); err != nil {
		return nil, err
	}
	hasChanged := slices.ContainsFunc(way, func(a fs.Attr) bool { return a.Now != 0 })
	for _, a := range slices.Backward(way) {
		isKept := a.Ino.IsPast() && a.Ino != fs.PastIno
		barriers := o.pastFolders[a.Ino]
		if barriers == nil || hasChanged && len(barriers) == 1 {
			barriers, err = o.barriersOf(&a, hasChanged && isKept)
		}
		if err != nil {
			return nil, err
		}
		if o.pastFolders != nil && isKept {
			o.pastFolders[a.Ino] = barriers
		}
		folders = append(folders, barriers)
	}
	return folders, nil
}

func wayThrough(folders [][]acl.Barrier) (way []acl.Barrier) {
	for _, b := range slices.Concat(folders...) {
		way = append(way, b.OnTheWay())
	}
	return way
}

// checkOwner takes a copy from an owner who has lost the original, by a chown or a move. Only
// root's copies have another owner than the user who restores them. It updates a.
func (o *op) checkOwner(a *fs.Attr, since []acl.Barrier) error {
	owner, known := o.account(a.UID)
	if !known {
		owner = fs.Cred{UID: a.UID, GID: a.GID}
	}
	hasLost := slices.ContainsFunc(since, func(b acl.Barrier) bool {
		return b.Above && !b.Permits(&owner, PermSearch) || !b.Above && b.UID != a.UID
	})
	if !hasLost || a.UID == 0 || a.UID == o.Cred.UID {
		return nil
	}

	if err := o.revoke(a, acl.Entry{Tag: acl.NamedUser, ID: a.UID}); err != nil {
		return err
	}
	a.UID = o.Owner.UID
	_, err := o.propose(&fs.SetAttr{Ino: a.Ino, Set: fs.SetUID, UID: a.UID})
	return err
}
