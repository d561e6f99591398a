package state

import (
	"slices"
	"strconv"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file says what is inside the folder of an fs.Scope: the folder itself, each inode that has a
// name below it, and each orphan that had its last name there.
//
// An orphan's directory may have been deleted or moved since, so the orphan index records those
// folders. A note marks each folder that has ever had a token, and one more says that there is any.

const tokenFolderNotes = "folder/"

func keyTokenFolder(ino fs.Ino) []byte {
	return strconv.AppendUint(NoteKey(tokenFolderNotes), uint64(ino), 10)
}

// A getter reads inodes, in a Tx or outside.
type getter func(fs.Ino) (*inode, error)

func getterOf(r kv.Reader) getter {
	return func(ino fs.Ino) (*inode, error) { return getInode(r, ino) }
}

// ascend calls visit for a directory and those above it, until that returns false or an error.
func ascend(dir fs.Ino, get getter, visit func(*inode) (more bool, err error)) error {
	for range maxDepth {
		n, err := get(dir)
		if err != nil {
			return err
		}
		if more, err := visit(n); !more || err != nil || dir == fs.RootIno {
			return err
		}
		dir = n.Parent
	}
	return fs.Errorf("", fs.KindCorrupt, "", "directories form a cycle at inode %d", dir)
}

// A passage reports whether a walk may pass through a directory.
type passage func(dir *inode) (bool, error)

// A climb counts the directories that one request passes, since all writers wait for it.
type climb int

// pass is a passage through any directory, up to a limit for all walks together.
func (c *climb) pass(*inode) (bool, error) {
	*c++
	if *c > maxDepth {
		return false, fs.KindNameTooLong
	}
	return true, nil
}

// nameInside returns a name that an inode has below a folder. Its dir is 0 if there is none.
func nameInside(r kv.Reader, get getter, folder fs.Ino, n *inode, passes passage) (nameIn, error) {
	names, err := namesOfInode(r, n)
	for i := 0; i < len(names) && err == nil; i++ {
		if i > 0 && names[i].dir == names[i-1].dir {
			continue
		}
		found := false
		err = ascend(names[i].dir, get, func(dir *inode) (bool, error) {
			open, err := passes(dir)
			found = open && dir.Ino == folder
			return open && !found, err
		})
		if found {
			return names[i], nil
		}
	}
	return nameIn{}, err
}

func isInside(r kv.Reader, get getter, folder, ino fs.Ino, passes passage) (bool, error) {
	if ino == folder || ino.IsPast() {
		return ino == folder, nil
	}
	n, err := get(ino)
	if err == fs.KindNotFound {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if n.Nlink > 0 {
		at, err := nameInside(r, get, folder, n, passes)
		return at.dir != 0, err
	}

	folders, _, err := r.Get(key1(nil, tagOrphan, ino))
	if err != nil {
		return false, storage(err)
	}
	for d := (fs.Decoder{B: folders}); len(d.B) > 0; {
		if fs.Ino(d.Uint()) == folder {
			return true, nil
		}
	}
	return false, nil
}

// Inside reports whether an inode is inside a folder that has a token.
func Inside(r kv.Reader, folder, ino fs.Ino) (bool, error) {
	inside, err := isInside(r, getterOf(r), folder, ino, new(climb).pass)
	return inside, wrapErr("confine", "", err)
}

// PathInside is Path for an inode that is inside a folder. It passes over the names outside.
func PathInside(r kv.Reader, folder, ino fs.Ino) (string, error) {
	n, err := getInode(r, ino)
	if err != nil || !n.linked() {
		return Path(r, ino)
	}
	at, err := nameInside(r, getterOf(r), folder, n, new(climb).pass)
	if err != nil {
		return "", wrapErr("path", "", err)
	}
	dir, err := Path(r, at.dir)
	return below(dir, at.name), err
}

// A Turn is an entry on the way from the root to a folder.
type Turn struct {
	Dir  fs.Ino
	Name string
	To   fs.Ino
}

// WayTo returns the entries that lead to a folder, from the root on, or none if it is removed.
func WayTo(r kv.Reader, folder fs.Ino) ([]Turn, error) {
	way, err := turnsTo(getterOf(r), folder)
	return way, wrapErr("confine", "", err)
}

func turnsTo(get getter, folder fs.Ino) (way []Turn, err error) {
	err = ascend(folder, get, func(n *inode) (bool, error) {
		if n.Nlink > 0 && n.Ino != fs.RootIno {
			way = append(way, Turn{n.Parent, n.Name, n.Ino})
		}
		return n.Nlink > 0, nil
	})
	if err == fs.KindNotFound {
		return nil, nil
	}
	slices.Reverse(way)
	return way, err
}

// noteTokenFolder marks the folder of a member.
func (t *txn) noteTokenFolder(m *fs.Member) {
	if m.Folder != 0 && t.revised() {
		t.v.Set(NoteKey(tokenFolderNotes), []byte{1})
		t.v.Set(keyTokenFolder(m.Folder), []byte{1})
	}
}

// tokenFolderXattr returns the value of fs.TokenFolderXattr.
func tokenFolderXattr(r kv.Reader, ino fs.Ino) ([]byte, error) {
	p, err := findPastDir(r, ino)
	if err != nil {
		return nil, err
	}
	if marked, err := exists(r, keyTokenFolder(p.n.Ino)); err != nil || !marked {
		return nil, orElse(err, fs.KindNoAttr)
	}
	if way, err := turnsTo(getterOf(r), p.n.Ino); err != nil || len(way) > 0 {
		return nil, orElse(err, fs.KindNoAttr)
	}
	return fs.AppendUint(nil, p.n.Ino), nil
}

// tokenFoldersAbove returns the value of a new orphan in the index.
func (t *txn) tokenFoldersAbove(n *inode) (folders []byte, err error) {
	if t.m.NoEvents || t.m.Replay {
		return nil, nil
	}
	if some, err := exists(t.v, NoteKey(tokenFolderNotes)); err != nil || !some {
		return nil, err
	}

	err = ascend(n.Parent, t.inode, func(dir *inode) (bool, error) {
		marked, err := exists(t.v, keyTokenFolder(dir.Ino))
		if marked && t.revised() {
			folders = fs.AppendUint(folders, dir.Ino)
		}
		return true, err
	})
	if err == fs.KindNotFound { // it is in no folder
		err = nil
	}
	return folders, err
}
