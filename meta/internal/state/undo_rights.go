package state

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// An undo acts as root, on a tree whose permissions may have changed since its record was made.
// What it puts in place admits only users who pass the barriers of its source; see acl.Confine.
// There are two kinds of source:
//
//   - A former state has the barriers of its time, and the last ones since (confineFormer).
//   - An inode that has lived on has those of its present place (confineLater).

var errWouldOpen = errors.New("its owner, its permissions or its folders have changed since, " +
	"and an undo would open it to more users")

// confine narrows the ACLs of what an undo has just put in place. It returns Conflicts where that
// is no remedy.
func (u *txUndo) confine(h *Hold) error {
	var conflicts Conflicts
	apply := func(ino fs.Ino, path string, rule func(*inode) error) error {
		n, err := u.inode(ino)
		if err != nil || n.Nlink == 0 || n.Mode&fs.ModeType == fs.ModeSymlink || u.leave[ino] {
			return unlessNotFound(err)
		}
		if err := rule(n); err != errWouldOpen {
			return err
		}
		conflicts = append(conflicts, Conflict{ConflictChanged, ino, path, errWouldOpen})
		return nil
	}

	foldersFirst := func(a, b File) int { return cmp.Compare(len(a.Path), len(b.Path)) }
	onlyMoved := h.takenOut()
	for _, f := range slices.SortedStableFunc(slices.Values(h.Files), foldersFirst) {
		if onlyMoved[f.Ino] {
			continue
		}
		if err := apply(f.Ino, f.Path, func(n *inode) error { return u.confineFormer(h, &f, n) }); err != nil {
			return err
		}
	}
	for i, s := range h.Steps {
		err := apply(s.Ino, s.Path, func(n *inode) error {
			if err := u.confineBySuccessor(h, h.Steps[i:], n); err != nil {
				return err
			}
			return u.confineLater(h, &s, n)
		})
		if err != nil {
			return err
		}
	}
	return conflicts.err()
}

// confineFormer confines an inode that has got a name or a state from the trash.
func (u *txUndo) confineFormer(h *Hold, f *File, n *inode) error {
	if f.Before == 0 {
		return nil
	}
	from, home, err := u.barriersInTrash(f.Before, n)
	if err != nil {
		return err
	}
	ours, err := rightsOf(u.v, n)
	if err != nil {
		return err
	}
	last, named, err := lastRights(u.v.Base(), n.Ino)
	if err != nil {
		return dangling(err, n.Ino)
	}

	// Of an inode that the record's Tx has edited, the last rights are those which are to be undone.
	wasEditedSince := named != nil && f.Edited && named.Edited != f.edited
	if wasEditedSince || !f.Edited && n.made {
		b, err := u.laterBarrier(n, &last)
		if err != nil {
			return err
		}
		from = append(from, b)
	}

	last.parent = ours.parent
	rewritten := named != nil && f.Edited && (n.data || u.rehearsal || ours != last)
	var served []fs.Ino // the directories whose users get nothing new
	if named != nil && !rewritten {
		served, err = foldersOfInode(u.v.Base(), named)
	}
	names, other := namesOfInode(u.v, n)
	if err = orElse(err, other); err != nil {
		return err
	}
	for _, at := range names {
		counts := !slices.Contains(served, at.dir)
		if counts && at.dir != home { // the trash does not know the way to another hard link
			counts, err = u.wayHasChanged(h, at, "")
		}
		if counts && err == nil {
			err = u.narrow(n, at.dir, from, rewritten)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// barriersInTrash returns the barriers above an item, and the directory that stands for its folder.
func (u *txUndo) barriersInTrash(id fs.Ino, n *inode) (from []acl.Barrier, home fs.Ino, err error) {
	kept, err := getItem(u.v, id)
	if err != nil || kept.parent == fs.TrashIno {
		return nil, fs.RootIno, dangling(err, id)
	}
	for id = kept.parent; id != fs.TrashIno; {
		folder, err := getItem(u.v, id)
		if err != nil {
			return nil, 0, dangling(err, id)
		}
		then, err := folder.rights().barrier()
		dir, other := u.standIn(folder.ino)
		if err = orElse(err, other); err != nil {
			return nil, 0, err
		}
		last, _, err := lastBarrier(dir, n.UID, u.lastRights)
		if err != nil {
			return nil, 0, err
		}
		from = append(from, then.OnTheWay(), last)
		home, id = cmp.Or(home, dir), folder.parent
	}

	way, err := wayTo(home, n.UID, u.lastRights)
	self, other := barrierOf(u.v, n)
	if kept.list == listed {
		way = append(way, self.Following(from[0].List, from[1].List))
	}
	return append(way, from...), home, orElse(err, other)
}

// laterBarrier returns the barrier of a later state of n. errWouldOpen if that has another owner or
// fewer privileges.
func (u *txUndo) laterBarrier(n *inode, later *rights) (acl.Barrier, error) {
	key := keyName(nil, tagXattr, n.Ino, capability)
	ours, _, err := u.v.Get(key)
	ours = bytes.Clone(ours)
	theirs, _, other := u.v.Base().Get(key)
	if err = orElse(err, other); err != nil {
		return acl.Barrier{}, storage(err)
	}
	regainsCapabilities := !n.made && len(ours) > 0 && !bytes.Equal(ours, theirs)
	regainsSetID := n.Mode&^later.mode&(fs.ModeSetUID|fs.ModeSetGID) != 0
	if n.UID != later.uid || regainsSetID || regainsCapabilities {
		return acl.Barrier{}, errWouldOpen
	}
	b, err := later.barrier()
	if err == nil && n.IsDir() {
		b.Default, err = loadACL(u.v, n.Ino, acl.Default)
	}
	return b, err
}

// confineBySuccessor confines a file that the first step has removed, if the second has put another
// in its place, which has changed since.
func (u *txUndo) confineBySuccessor(h *Hold, steps []Step, n *inode) error {
	if len(steps) < 2 || steps[0].Kind != StepRemove || steps[1].Kind == StepRemove || steps[0].at() != steps[1].at() {
		return nil
	}
	successor, err := getInode(u.v.Base(), steps[1].Ino)
	if err != nil || !n.IsRegular() || !successor.IsRegular() || successor.Edited <= h.Num {
		return unlessNotFound(err)
	}
	later, err := rightsOf(u.v.Base(), successor)
	if err != nil {
		return err
	}
	if n.series() != successor.series() { // a colleague's save hands nothing over
		later.uid = n.UID
	}
	b, err := u.laterBarrier(n, &later)
	if err != nil {
		return err
	}
	return u.narrow(n, n.Parent, []acl.Barrier{b}, false)
}

// confineLater confines an inode that has lived on, and has got back the name that a step took. It
// may be as open as it was there, unless it has later work or that place has changed. History has
// not kept the permissions above a file that was moved.
func (u *txUndo) confineLater(h *Hold, s *Step, n *inode) error {
	base := u.v.Base()
	before, err := getInode(base, n.Ino)
	if err != nil || s.Kind == StepAdd {
		return unlessNotFound(err)
	}
	back, err := u.standIn(cmp.Or(s.oldDir, s.dir))
	dirs, other := foldersOfInode(u.v, n)
	if err = orElse(err, other); err != nil || !slices.Contains(dirs, back) { // it has only passed by
		return err
	}
	moved := s.oldDir != 0 && back != s.dir
	if moved && before.Nlink > 0 {
		if err := u.followShares(h, n, back); err != nil {
			return err
		}
	}

	from, reachesOwner, err := u.barriersAbove(before, n, back)
	if err != nil || from == nil {
		return err
	}
	changed, err := u.mayHaveChanged(n.Ino, h)
	if changed && reachesOwner { // no ACL keeps her from the work of others
		return orElse(err, errWouldOpen)
	}
	if !changed && err == nil && moved {
		changed, err = u.wayHasChanged(h, nameIn{back, lastName(s.OldPath)}, s.OldPath)
	}
	if !changed || err != nil {
		return err
	}
	return u.narrow(n, back, from, false)
}

// barriersAbove returns those above an inode before the undo, or nil if one of its names admitted
// all whom it admits in dir. It also reports whether its owner may be among those who are new.
func (u *txUndo) barriersAbove(before, n *inode, dir fs.Ino) (from []acl.Barrier, reachesOwner bool, err error) {
	self, to, err := u.barriersAt(n, dir)
	dirs, other := foldersOfInode(u.v.Base(), before)
	if err = orElse(err, other); err != nil {
		return nil, false, err
	}
	if len(dirs) == 0 {
		dirs = []fs.Ino{before.Parent}
	}

	owner := acl.Private(0)
	owner.List = owner.List.With(acl.Entry{Tag: acl.NamedUser, ID: n.UID, Perm: MayRead})
	opens := func(b acl.Barrier) bool { return !acl.Confine(b, from, to, nil).Equal(b) }
	for _, dir := range dirs {
		from, err = wayTo(dir, n.UID, lastRightsIn(u.v.Base()))
		if err != nil || !opens(self) && !opens(owner) {
			return nil, false, err
		}
	}
	return from, opens(owner), nil
}

// followShares leaves an inode that has moved back only the present shares of its directory, if
// those may have changed. errWouldOpen if a directory has others, because so may all below it.
func (u *txUndo) followShares(h *Hold, n *inode, back fs.Ino) error {
	dir, err := u.inode(back)
	if err != nil || dir.Edited <= h.Num {
		return err
	}
	self, err := barrierOf(u.v, n)
	shares, other := barrierOf(u.v, dir)
	if err = orElse(err, other); err != nil {
		return err
	}
	return u.narrow(n, back, []acl.Barrier{self.Within(shares)}, n.IsDir())
}

// barriersAt returns the barrier of an inode, and those of the way to a directory.
func (u *txUndo) barriersAt(n *inode, dir fs.Ino) (self acl.Barrier, way []acl.Barrier, err error) {
	self, err = barrierOf(u.v, n)
	way, other := wayTo(dir, n.UID, u.lastRights)
	return self, way, orElse(err, other)
}

// narrow confines an inode in dir. errWouldOpen if that is necessary, but would not stop users who
// have it open, or would also close its other names.
func (u *txUndo) narrow(n *inode, dir fs.Ino, from []acl.Barrier, inUse bool) error {
	self, to, err := u.barriersAt(n, dir)
	if err != nil {
		return err
	}
	confined := self
	for _, b := range from { // a share that has ended goes, even if everybody has as much for now
		if !b.Above {
			confined = confined.Following(self.List, b.List)
		}
	}
	confined = acl.Confine(confined, append(slices.Clip(from), self), to, nil)
	if confined.Equal(self) {
		return nil
	}
	if inUse || n.protected() || !n.IsDir() && n.Nlink > 1 {
		return errWouldOpen
	}

	n.Edited = u.num // see Hold.Narrowed; the undo of an earlier record does not take it back
	err = u.setXattr(&fs.SetXattr{Ino: n.Ino, Name: acl.Access, Value: confined.List.Bytes()}, &fs.OpResult{})
	if err != nil || slices.Equal(confined.Default, self.Default) {
		return err
	}
	return u.setXattr(&fs.SetXattr{Ino: n.Ino, Name: acl.Default, Value: confined.Default.Bytes()}, &fs.OpResult{})
}

// Narrowed returns the paths that the undo with this record has given narrower permissions. Nothing
// else that an undo does counts as an edit of its own.
func (h *Hold) Narrowed() (paths []string) {
	for _, f := range h.Files {
		if f.Exists && f.edited == h.Num {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// lastRights is a rightsSource for the state that the Tx has reached.
func (u *txUndo) lastRights(ino fs.Ino) (rights, error) {
	n, err := u.inode(ino)
	if err == fs.KindNotFound {
		return lastRightsIn(u.v.Base())(ino)
	}
	if err != nil {
		return rights{}, err
	}
	return rightsOf(u.v, n)
}

// wayHasChanged reports whether a name or a directory above it was moved, or one of those was
// edited, since a record's Tx. former is the path that the name had then, if that is known.
func (u *txUndo) wayHasChanged(h *Hold, at nameIn, former string) (bool, error) {
	p, err := pathOf(at, u.inode)
	if err != nil {
		return true, err
	}
	isElsewhere := former != "" && p != former

	for {
		named, err := u.firstNamed(h, at)
		if err != nil || named > h.Num {
			return true, err
		}
		// The record's own move of a directory counts only if the undo leaves it in effect.
		if isElsewhere && named == h.Num && !u.v.Changed(keyName(nil, tagEntry, at.dir, at.name)) {
			return true, nil
		}

		dir, err := u.inode(at.dir)
		if err != nil || dir.Edited > h.Num || dir.Ino == fs.RootIno {
			return err != nil || dir.Edited > h.Num, err
		}
		at = nameIn{dir.Parent, dir.Name}
	}
}

func unlessNotFound(err error) error {
	if err == fs.KindNotFound {
		return nil
	}
	return err
}

// maxCompared limits the inodes that mayHaveChanged reads, because other Txs wait meanwhile.
const maxCompared = 10_000

// mayHaveChanged reports whether an inode, or any below it, has changed or got its name since a
// record's Tx. A tree that is too large to tell counts as changed. A name that this undo has taken
// away does not count: its inode is gone from the tree, or is judged by its own step.
func (u *txUndo) mayHaveChanged(top fs.Ino, h *Hold) (bool, error) {
	r := u.v.Base()
	queue := []fs.Ino{top}
	for i := 0; i < len(queue); i++ {
		n, err := getInode(r, queue[i])
		if err == fs.KindNotFound { // the record's Tx has removed it
			continue
		}
		if err != nil || n.Edited > h.Num {
			return true, err
		}
		if !n.IsDir() || n.Entries == 0 {
			continue
		}
		if uint64(len(queue))+n.Entries > maxCompared {
			return true, nil
		}
		entries, err := names(r, n.Ino, "", maxCompared)
		if err != nil {
			return true, err
		}
		for _, e := range entries {
			now, stays, err := u.entry(n.Ino, e.Name)
			if err != nil {
				return true, err
			}
			if !stays || now.Ino != e.Attr.Ino {
				continue
			}

			named, err := u.firstNamed(h, nameIn{n.Ino, e.Name})
			if err != nil || named > h.Num {
				return true, err
			}
			queue = append(queue, e.Attr.Ino)
		}
	}
	return false, nil
}
