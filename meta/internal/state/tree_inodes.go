package state

import (
	"errors"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// dirSize is the size that every directory reports: one block, as on ext4.
const dirSize = 4096

// inode returns an inode to read or modify, or KindNotFound. A caller that modifies it must call
// touch, bump or edit.
func (t *txn) inode(ino fs.Ino) (*inode, error) {
	if ino.IsPast() {
		return nil, fs.KindReadOnly
	}
	if n := t.inodes.get(ino); n != nil {
		if n.gone {
			return nil, fs.KindNotFound
		}
		return n, nil
	}
	n := new(inode)
	t.key = key1(t.key[:0], tagInode, ino)
	ok, err := load(t.v, t.key, n.decode)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fs.KindNotFound
	}
	t.inodes.add(ino, n)
	return n, nil
}

// file returns a regular file.
func (t *txn) file(ino fs.Ino) (*inode, error) {
	n, err := t.inode(ino)
	if err != nil {
		return nil, err
	}
	if !n.IsRegular() {
		return nil, invalid("inode %d is not a regular file", ino)
	}
	return n, nil
}

// dir returns a directory that has not been removed.
func (t *txn) dir(ino fs.Ino) (*inode, error) {
	n, err := t.inode(ino)
	if err != nil {
		return nil, err
	}
	if !n.IsDir() {
		return nil, fs.KindNotDir
	}
	if n.Nlink == 0 {
		return nil, fs.KindNotFound
	}
	return n, nil
}

// touch marks the inode as dirty, without a change that clients can see.
func (n *inode) touch() { n.dirty = true }

// bump increments the version after a change to the attributes.
func (t *txn) bump(n *inode) {
	n.dirty, n.changed = true, true
	n.Version++
	n.Ctime = t.tx.Time
}

// edit increments a directory's version after a change to its entries.
func (t *txn) edit(dir *inode) {
	t.bump(dir)
	dir.Mtime = t.tx.Time
}

// write increments a file's version after a change to its data. The caller updates the times.
func (n *inode) write() {
	n.dirty, n.changed, n.data, n.edited = true, true, true, true
	n.Version++
	n.DataVersion, n.Digest = n.Version, ""
}

// entry looks up a directory entry.
func (t *txn) entry(dir fs.Ino, name string) (e entry, ok bool, err error) {
	t.key = keyName(t.key[:0], tagEntry, dir, name)
	ok, err = load(t.v, t.key, e.decode)
	return e, ok, err
}

// child returns the inode for a name in dir. It returns KindNotFound, or KindAccess without search
// permission.
func (t *txn) child(dir *inode, name string) (*inode, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	if err := t.may(dir, MayExec); err != nil {
		return nil, err
	}
	e, ok, err := t.entry(dir.Ino, name)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fs.KindNotFound
	}
	n, err := t.inode(e.Ino)
	if err == fs.KindNotFound {
		return nil, fs.Errorf("", fs.KindCorrupt, name, "the entry in directory %d refers to inode %d, which does not exist",
			dir.Ino, e.Ino)
	}
	return n, err
}

func checkName(name string) error {
	switch {
	case len(name) > fs.MaxName:
		return fs.KindNameTooLong
	case name == "" || name == "." || name == "..":
		return invalid("invalid name %q", name)
	case strings.ContainsAny(name, "/\x00"):
		return invalid("name contains a slash or NUL")
	}
	return nil
}

// setEntry points a directory entry to an inode. The caller updates the directory's times and
// Entries.
func (t *txn) setEntry(dir *inode, name string, n *inode) {
	e := entry{Ino: n.Ino, Type: n.Mode & fs.ModeType}
	t.set(keyName(t.key[:0], tagEntry, dir.Ino, name), e.append(t.buf[:0]))
	t.entryChanged(dir.Ino, name)
}

func (t *txn) deleteEntry(dir *inode, name string) {
	t.remove(keyName(t.key[:0], tagEntry, dir.Ino, name))
	t.entryChanged(dir.Ino, name)
}

func (t *txn) entryChanged(dir fs.Ino, name string) {
	t.entries = append(t.entries, fs.Change{Parent: dir, Name: name})
}

// addName records a new hard link to a non-directory. From the second link on, each link has a back
// link, so that another name can be found when the primary one is removed.
func (t *txn) addName(n *inode, dir fs.Ino, name string) {
	switch n.Nlink {
	case 0:
		t.c.Orphans--
		t.remove(key1(t.key[:0], tagOrphan, n.Ino))
	case 1:
		t.set(keyBack(t.key[:0], n.Ino, n.Parent, n.Name), nil)
		fallthrough
	default:
		t.set(keyBack(t.key[:0], n.Ino, dir, name), nil)
	}
	n.Nlink++
	t.leaveName(n, n.Parent, n.Name)
	n.Parent, n.Name = dir, name
}

// dropName removes a hard link from a non-directory.
func (t *txn) dropName(n *inode, dir fs.Ino, name string) error {
	n.Nlink--
	if n.Nlink == 0 {
		return t.orphan(n)
	}
	t.remove(keyBack(t.key[:0], n.Ino, dir, name))
	t.leaveName(n, dir, name)
	if n.Nlink > 1 && (n.Parent != dir || n.Name != name) {
		return nil
	}
	lo := key1(nil, tagBack, n.Ino)
	err := scan(t.v, lo, key1(nil, tagBack, n.Ino+1), false, func(k, _ []byte) (bool, error) {
		at := nameOfBack(k)
		n.Parent, n.Name = at.dir, at.name
		return false, nil
	})
	if err == nil && n.Nlink == 1 {
		t.remove(keyBack(t.key[:0], n.Ino, n.Parent, n.Name))
	}
	return err
}

// nameIn is a name in a directory.
type nameIn struct {
	dir  fs.Ino
	name string
}

// nameOfBack returns the directory and name in the key of a back link.
func nameOfBack(k []byte) nameIn { return nameIn{fs.Ino(number(k[8:])), string(k[17:])} }

// moveName renames one hard link of a non-directory.
func (t *txn) moveName(n *inode, dir fs.Ino, name string, newDir fs.Ino, newName string) {
	if n.Nlink > 1 {
		t.remove(keyBack(t.key[:0], n.Ino, dir, name))
		t.set(keyBack(t.key[:0], n.Ino, newDir, newName), nil)
	}
	n.Parent, n.Name = newDir, newName
}

// orphan adds an inode without links to the orphan index, for the reaper.
func (t *txn) orphan(n *inode) error {
	folders, err := t.tokenFoldersAbove(n)
	t.listOrphan(n, folders)
	return err
}

func (t *txn) listOrphan(n *inode, tokenFolders []byte) {
	n.Name = ""
	n.orphaned = true
	t.c.Orphans++
	t.set(key1(t.key[:0], tagOrphan, n.Ino), tokenFolders)
}

// path returns the path of an inode, or "" for an orphan.
func (t *txn) path(n *inode) (string, error) { return path(n, t.inode) }

// path builds an inode's path by walking up to the root.
func path(n *inode, get func(fs.Ino) (*inode, error)) (string, error) {
	if n.Ino == fs.RootIno {
		return "/", nil
	}
	var names []string
	for n.Ino != fs.RootIno {
		if n.Nlink == 0 {
			return "", nil
		}
		names = append(names, n.Name)
		if len(names) > maxDepth {
			return "", fs.Errorf("", fs.KindCorrupt, "", "at inode %d: %w", n.Ino, errTooDeep)
		}
		var err error
		if n, err = get(n.Parent); err != nil {
			return "", err
		}
	}
	size := 0
	for _, s := range names {
		size += 1 + len(s)
	}
	b := make([]byte, 0, size)
	for i := len(names) - 1; i >= 0; i-- {
		b = append(append(b, '/'), names[i]...)
	}
	return string(b), nil
}

// maxDepth limits walks to the root, which could be endless in a corrupt database.
const maxDepth = 1 << 16

var errTooDeep = errors.New("directories form a cycle, or are nested too deeply")

// isTooDeep reports whether an inode has no path, because it has more than maxDepth ancestors.
func (t *txn) isTooDeep(n *inode) bool {
	_, err := t.path(n)
	return errors.Is(err, errTooDeep)
}

// below joins a directory path and a name.
func below(dir, name string) string {
	if dir == "/" {
		return "/" + name
	}
	return dir + "/" + name
}

// eachPath calls f with up to limit paths of an inode that has a name.
func (t *txn) eachPath(n *inode, limit int, f func(path string) error) error {
	if n.IsDir() || n.Nlink < 2 {
		p, err := t.path(n)
		if err != nil || p == "" {
			return err
		}
		return f(p)
	}
	var names []nameIn
	err := scan(t.v, key1(nil, tagBack, n.Ino), key1(nil, tagBack, n.Ino+1), false, func(k, _ []byte) (bool, error) {
		names = append(names, nameOfBack(k))
		return len(names) < limit, nil
	})
	if err != nil {
		return err
	}
	for _, at := range names {
		dir, err := t.inode(at.dir)
		if err != nil {
			return err
		}
		p, err := t.path(dir)
		if err != nil {
			return err
		}
		if err := f(below(p, at.name)); err != nil {
			return err
		}
	}
	return nil
}
