package state

import (
	"bytes"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file has what an undo does for directories, besides giving them their names.

// untouchedFolders returns the former mtimes of the directories whose entries a record's Tx changed
// and nothing has changed since. It returns none if the undo leaves some files alone.
func (u *txUndo) untouchedFolders(h *Hold) (map[fs.Ino]int64, error) {
	if len(u.leave) > 0 {
		return nil, nil
	}
	times := make(map[fs.Ino]int64, len(h.times))
	for _, x := range h.times {
		n, err := u.inode(x.dir)
		if err != nil && err != fs.KindNotFound {
			return nil, err
		}
		if err != nil {
			continue
		}
		byEarlierPiece := h.isPiece() && n.Mtime == x.before
		if n.Mtime == x.after || n.reverted || byEarlierPiece || (n.Nlink == 0 && u.revised()) {
			times[x.dir] = x.before
		}
	}
	return times, nil
}

// deletedOnlyObject reports whether a record is of the deletion of a directory's object, which has
// left the directory to its entries.
func (h *Hold) deletedOnlyObject() bool {
	return h.Kind == RemovalRecord && len(h.Steps) == 0 && len(h.Files) == 1 && h.Files[0].Type == fs.ModeDir
}

// giveObjectBack makes a directory an object again. Its attributes stay as they are now.
func (u *txUndo) giveObjectBack(f *File) error {
	ino, err := u.standIn(f.Ino)
	if err != nil {
		return err
	}
	n, err := u.dir(ino)
	if err == fs.KindNotFound {
		return Conflicts{{ConflictGone, f.Ino, f.Path, nil}}.err()
	}
	if err == nil {
		u.setImplied(n, false)
	}
	return err
}

// standIn returns the directory into which an undo puts the entries of dir. That is dir itself,
// unless it was removed and then made anew with the same attributes, as S3 does with a prefix.
func (u *txUndo) standIn(dir fs.Ino) (fs.Ino, error) {
	if !u.upgraded() {
		return dir, nil
	}
	_, err := u.dir(dir)
	if err != fs.KindNotFound {
		return dir, err
	}
	n, err := u.madeAnew(dir)
	if err == fs.KindNotFound {
		return dir, nil
	}
	if err != nil {
		return 0, err
	}
	return n.Ino, nil
}

// madeAnew returns the directory that is like a removed one and has its place, or KindNotFound.
func (u *txUndo) madeAnew(removed fs.Ino) (*inode, error) {
	last, err := newestPin(u.shared(), removed, 0, math.MaxUint64)
	if err != nil || last.show == 0 {
		return nil, orElse(err, fs.KindNotFound)
	}
	old, err := findAt(u.shared(), last.hold, removed)
	if err != nil {
		return nil, err
	}
	parent, err := u.standIn(old.n.Parent)
	if err != nil {
		return nil, err
	}
	e, taken, err := u.entry(parent, old.n.Name)
	if err != nil || !taken {
		return nil, orElse(err, fs.KindNotFound)
	}
	n, err := u.inode(e.Ino)
	if err != nil {
		return nil, dangling(err, e.Ino)
	}
	alike := n.Mode == old.n.Mode && n.UID == old.n.UID && n.GID == old.n.GID && n.Flags == old.n.Flags
	if !alike || old.n.HasQuota && !n.HasQuota {
		return nil, fs.KindNotFound
	}
	if u.hasStep(n.Ino) && u.revised() { // the undo takes it away again
		return nil, fs.KindNotFound
	}
	had, err := xattrs(old.view, old.n)
	if err != nil {
		return nil, err
	}
	has, err := xattrs(u.v, n)
	same := func(a, b xattr) bool { return a.name == b.name && bytes.Equal(a.value, b.value) }
	if err == nil && !slices.EqualFunc(had, has, same) {
		err = fs.KindNotFound
	}
	return n, err
}

// hasStep reports whether the record that is being undone has changed a name of an inode.
func (u *txUndo) hasStep(ino fs.Ino) bool {
	if u.stepped == nil {
		u.stepped = inodesOf(u.journal.undoes.Steps)
	}
	return u.stepped[ino]
}

// LostQuotas returns the paths of the directories that a record's Tx removed with a quota that the
// record lacks, because it is from before format 5.
func LostQuotas(r kv.Reader, h *Hold) (paths []string, err error) {
	for i := range h.Steps {
		s := &h.Steps[i]
		if s.Kind != StepRemove || s.Type != fs.ModeDir || s.quota.set {
			continue
		}
		old, err := findAt(r, h.Num, s.Ino)
		if err != nil && err != fs.KindNotFound {
			return nil, wrapErr("history", s.Path, err)
		}
		if err == nil && old.n.HasQuota {
			paths = append(paths, s.Path)
		}
	}
	return paths, nil
}
