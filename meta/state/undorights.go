package state

import (
	"bytes"
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/kv"
)

// An undo acts as root, on a tree whose permissions may have changed since its record was made. It
// gives nobody a right that such a change has withheld:
//
//   - It takes back no change of a file's owner or permissions that came later (wouldOpen),
//     also if that was made to the file which has replaced it (checkSuccessor).
//   - Former content stays below the closed folders that were above it (keepClosed).
//   - What returns to a folder follows the changes of that folder's shares (undoshares.go).
//   - Later work stays below the closed folders that are above it (mayMoveBack, mayLinkBack).
//
// A folder is closed if its mode lets other users not search it.

var (
	errClosedSince = errors.New("its owner or its permissions have changed since, and an undo could open it")
	errMovedOut    = errors.New("it or its folder has left a closed folder since, and an undo could expose its former content")
	errMovesOut    = errors.New("it or its former folder may have changed since, and an undo would move it out of a closed folder")
	errNarrower    = errors.New("it has changed since, and its former version admits users whom it does not")
	errLinksOut    = errors.New("it has changed since under another name, in a closed folder, and an undo would expose that")
)

func isClosed(mode uint32) bool { return mode&MayExec == 0 }

// wouldOpen reports whether a file's former attributes may admit a user whom the present ones do
// not. Keeping the present ones is no remedy: they could expose the former content.
func (t *txn) wouldOpen(v *reversal) (bool, error) {
	old, now := v.old.n, v.n
	if old.UID != now.UID || old.GID != now.GID || old.Mode&^now.Mode&0o6777 != 0 {
		return true, nil
	}
	before, err := xattrs(v.old.view, old)
	if err != nil {
		return false, err
	}
	after, err := xattrs(t.v, now)
	differs := func(name string) bool { return !bytes.Equal(valueOf(before, name), valueOf(after, name)) }
	return differs(acl.Access) || differs(capability), err
}

func valueOf(list []xattr, name string) []byte {
	for _, x := range list {
		if x.name == name {
			return x.value
		}
	}
	return nil
}

// keepClosed examines the files that an undo has just brought back or moved back. The trash has the
// folders of the first kind as they were.
func (t *txn) keepClosed(h *Hold) error {
	var conflicts Conflicts
	for i := range h.Files {
		f := &h.Files[i]
		if f.Before == 0 || t.journal.leave[f.Ino] {
			continue
		}
		err := t.keepFileClosed(f)
		if err == errMovedOut {
			conflicts = append(conflicts, Conflict{ConflictChanged, f.Ino, f.Path, err})
		} else if err != nil {
			return err
		}
	}
	for i := range h.Steps {
		s := &h.Steps[i]
		var err error
		switch {
		case t.journal.leave[s.Ino]:
		case s.oldDir != 0:
			err = t.followSinceMove(s)
		case s.Kind == StepRemove:
			err = t.mayLinkBack(s)
			if err == nil && i+1 < len(h.Steps) {
				err = t.checkSuccessor(s, &h.Steps[i+1])
			}
		}
		if err == errSharedBeyond || err == errLinksOut || err == errNarrower {
			conflicts = append(conflicts, Conflict{ConflictChanged, s.Ino, s.Path, err})
		} else if err != nil {
			return err
		}
	}
	return conflicts.err()
}

func (t *txn) keepFileClosed(f *File) error {
	kept, err := getItem(t.v, f.Before)
	if err != nil || kept.parent == fs.TrashIno {
		return dangling(err, f.Before)
	}
	n, err := t.inode(f.Ino)
	if err == fs.KindNotFound || err == nil && n.Nlink == 0 { // a folder that was made anew stands in
		return nil
	}
	if err != nil {
		return err
	}
	folder, err := getItem(t.v, kept.parent)
	if err != nil {
		return dangling(err, kept.parent)
	}
	dir := n.Parent
	wasRemoved := kept.list == listed
	if wasRemoved { // n.Parent may be that of another hard link
		if dir, err = t.standIn(folder.ino); err != nil {
			return err
		}
	}
	above, err := t.lineage(dir)
	if err != nil {
		return err
	}
	if err := t.checkStillBelow(folder, above); err != nil {
		return err
	}
	if !wasRemoved || len(above) == 0 {
		return nil
	}
	return t.followSinceRemoval(n, &folder, above[0])
}

// checkSuccessor returns errNarrower if the next step has put another file in the place of a
// removed one, and that has been closed since to somebody whom the returning file admits.
func (t *txn) checkSuccessor(removal, next *Step) error {
	replaces := next.Kind != StepRemove && next.at() == removal.at()
	if !replaces || removal.Type != fs.ModeRegular || next.Type != fs.ModeRegular {
		return nil
	}
	successor, err := getInode(t.v.Base(), next.Ino)
	if err == fs.KindNotFound { // the record's Tx has removed it too
		return nil
	}
	if err != nil || successor.Edited <= t.journal.undoes.Num {
		return err
	}
	n, err := t.inode(removal.Ino)
	if err != nil || n.Nlink == 0 { // the record's Tx had created it
		return err
	}
	former, err := accessList(t.v, n)
	if err != nil {
		return err
	}
	present, err := accessList(t.v.Base(), successor)
	if err != nil {
		return err
	}
	// A series has one owner. Without one, it is a colleague's save that has brought another.
	wasHandedOver := n.UID != successor.UID && n.series() == successor.series()
	admitsOtherGroup := n.GID != successor.GID && former.OwningGroupPerm()&^uint16(successor.Mode&7) != 0
	hasMorePrivileges := n.Mode&^successor.Mode&(fs.ModeSetUID|fs.ModeSetGID) != 0
	if wasHandedOver || admitsOtherGroup || hasMorePrivileges || former.MayGrantMore(present) {
		return errNarrower
	}
	return nil
}

// mayLinkBack returns errLinksOut if a file has changed since a step removed one of its names, and
// each of the others is below a closed folder that this one was not in.
func (t *txn) mayLinkBack(s *Step) error {
	n, err := getInode(t.v.Base(), s.Ino)
	if err == fs.KindNotFound { // it had been reaped
		return nil
	}
	if err != nil || n.Nlink == 0 || n.Edited <= t.journal.undoes.Num {
		return err
	}
	back, err := t.standIn(s.dir)
	if err != nil {
		return err
	}
	to, err := t.lineage(back)
	if err != nil {
		return err
	}
	dirs, err := foldersOfInode(t.v.Base(), n)
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		from, err := t.lineage(dir)
		if err != nil || !leavesClosed(from, to) {
			return err
		}
	}
	return errLinksOut
}

// leavesClosed reports whether one lineage has a closed folder that another lacks.
func leavesClosed(from, to []*inode) bool {
	return slices.ContainsFunc(from, func(dir *inode) bool {
		return isClosed(dir.Mode) && !slices.Contains(to, dir)
	})
}

// lineage returns a directory and its ancestors, without the root. It is empty if the directory has
// been removed.
func (t *txn) lineage(dir fs.Ino) (list []*inode, err error) {
	for dir != fs.RootIno {
		n, err := t.dir(dir)
		if err == fs.KindNotFound {
			return list, nil
		}
		if err != nil {
			return nil, err
		}
		if len(list) > maxDepth {
			return nil, fs.Errorf("", fs.KindCorrupt, "", "directories form a cycle at inode %d", dir)
		}
		list = append(list, n)
		dir = n.Parent
	}
	return list, nil
}

// checkStillBelow returns errMovedOut if a folder of the trash, or one above it, is missing from a
// lineage, and was closed then or is now.
func (t *txn) checkStillBelow(folder item, lineage []*inode) error {
	for {
		dir, err := t.standIn(folder.ino)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(lineage, func(n *inode) bool { return n.Ino == dir }) {
			last, _, err := lastRights(t.v, dir)
			if err != nil && err != fs.KindNotFound {
				return err
			}
			if isClosed(folder.mode) || err == nil && isClosed(last.mode) {
				return errMovedOut
			}
		}
		parent := folder.parent
		if parent == fs.TrashIno {
			return nil
		}
		if folder, err = getItem(t.v, parent); err != nil {
			return dangling(err, parent)
		}
	}
}

// mayMoveBack returns errMovesOut if the opposite of a step would take later work out of a closed
// folder, or take the inode out of one to a place where it has never been.
func (t *txn) mayMoveBack(s *Step) error {
	back, err := t.standIn(s.oldDir)
	if err != nil || back == s.dir {
		return err
	}
	if _, err := t.dir(back); err != nil {
		return err
	}
	from, err := t.lineage(s.dir)
	if err != nil {
		return err
	}
	to, err := t.lineage(back)
	if err != nil {
		return err
	}
	if !leavesClosed(from, to) {
		return nil
	}
	p, err := pathOf(nameIn{back, lastName(s.OldPath)}, t.inode)
	if err != nil {
		return err
	}
	changed, err := mayHaveChanged(t.v.Base(), s.Ino, t.journal.undoes)
	if err == nil && (changed || p != s.OldPath) {
		err = errMovesOut
	}
	return err
}

// maxCompared limits the inodes that mayHaveChanged reads, because other Txs wait meanwhile.
const maxCompared = 10_000

// mayHaveChanged reports whether an inode, or any below it, has changed or got its name since a
// record's Tx. A tree that is too large to tell counts as changed.
func mayHaveChanged(r kv.Reader, top fs.Ino, h *Hold) (bool, error) {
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
			named, err := namedBy(r, nameIn{n.Ino, e.Name})
			if err != nil || named > h.Num {
				return true, err
			}
			queue = append(queue, e.Attr.Ino)
		}
	}
	return false, nil
}
