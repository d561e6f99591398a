package state

import (
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// The tree below fs.PastIno has inode numbers of its own, so the protocol, the client and the
// kernel treat it like any other. A snapshot's inodes have their present numbers in the snapshot's
// slot. Those of the trash are the IDs of its items; see past_trash.go.

// pastInode is an inode in the past.
type pastInode struct {
	attr fs.Attr   // as callers see it
	view kv.Reader // has the inode and its records, under the number that they had then
	n    *inode    // in view
	at   fs.TxNum  // the hold; 0 for fs.PastIno and the folders of the trash

	takenFrom fs.Ino // of its item in the trash
}

func inTrash(ino fs.Ino) bool { return ino.Partition() == fs.TrashIno.Partition() }

// shared returns the state from which the Tx reads the past.
func (t *txn) shared() kv.Reader {
	if t.m.Shared != nil {
		return t.m.Shared
	}
	return t.v.Base()
}

// findPast returns an inode in the past, or KindNotFound.
func findPast(r kv.Reader, ino fs.Ino) (pastInode, error) {
	switch {
	case ino == fs.PastIno || ino == fs.TrashIno:
		return findTop(r, ino)
	case inTrash(ino):
		return findInTrash(r, ino)
	}
	var s slot
	if ok, err := load(r, keySlot(ino), s.decode); err != nil || !ok {
		return pastInode{}, orElse(err, fs.KindNotFound)
	}
	return findInSnapshot(r, s.at, ino)
}

// findTop returns fs.PastIno or fs.TrashIno. Everyone may read them, and they belong to root.
func findTop(r kv.Reader, ino fs.Ino) (pastInode, error) {
	var c Counters
	if _, err := load(r, []byte{tagCounters}, c.decode); err != nil || c.History.Mode == fs.HistoryNever {
		return pastInode{}, orElse(err, fs.KindNotFound)
	}
	root, err := getInode(r, fs.RootIno)
	if err != nil {
		return pastInode{}, err
	}
	it := item{ino: fs.RootIno, parent: fs.RootIno, mode: fs.ModeDir | 0o755, time: root.Btime, changed: c.History.TxNum}
	if ino == fs.PastIno {
		return it.folder(ino), nil
	}
	it.parent = fs.PastIno
	p := it.folder(ino)
	return p, p.compareWithNow(r)
}

func findInSnapshot(r kv.Reader, at fs.TxNum, ino fs.Ino) (pastInode, error) {
	p, err := findAt(r, at, ino&maxIno)
	if err != nil {
		return p, err
	}
	p.attr.Ino, p.attr.Parent = ino, ino&^maxIno|p.n.Parent
	if p.n.Ino == fs.RootIno {
		p.attr.Parent = fs.PastIno
	}
	return p, nil
}

// findAt returns an inode as a hold sees it. The caller sets its numbers in attr.
func findAt(r kv.Reader, at fs.TxNum, ino fs.Ino) (pastInode, error) {
	v := view{r, at}
	m, ok, err := v.find(key1(nil, tagInode, ino))
	if err != nil || !ok {
		return pastInode{}, orElse(err, fs.KindNotFound)
	}
	p := pastInode{view: v, n: new(inode), at: at}
	if err := parse(m.key, m.val, p.n.decode); err != nil {
		return pastInode{}, err
	}
	p.attr = p.n.Attr
	if m.died == 0 {
		return p, nil // the record has not changed since
	}
	return p, p.compareWithNow(r)
}

func findPastDir(r kv.Reader, dir fs.Ino) (pastInode, error) {
	p, err := findPast(r, dir)
	if err == nil && !p.attr.IsDir() {
		err = fs.KindNotDir
	}
	return p, err
}

func lookupPast(r kv.Reader, dir fs.Ino, name string) (fs.Attr, error) {
	if len(name) > fs.MaxName {
		return fs.Attr{}, fs.KindNameTooLong
	}
	if dir != fs.PastIno && !inTrash(dir) {
		return lookupSnapshot(r, dir, name)
	}
	p, err := findPastDir(r, dir)
	switch {
	case err != nil:
		return fs.Attr{}, err
	case dir == fs.PastIno && name == fs.TrashName:
		p, err = findPast(r, fs.TrashIno)
	case dir == fs.PastIno:
		var root fs.Ino
		if root, err = snapshotRoot(r, name); err == nil {
			p, err = findPast(r, root)
		}
	default:
		p, err = lookupTrash(r, dir, name)
	}
	return p.attr, err
}

// lookupSnapshot looks a name up in a directory of a snapshot. It reads the directory itself only
// to explain a miss, because each record that has changed since costs a search.
func lookupSnapshot(r kv.Reader, dir fs.Ino, name string) (fs.Attr, error) {
	var s slot
	var e entry
	ok, err := load(r, keySlot(dir), s.decode)
	if ok && err == nil {
		ok, err = load(view{r, s.at}, keyName(nil, tagEntry, dir&maxIno, name), e.decode)
	}
	if err != nil {
		return fs.Attr{}, err
	}
	if !ok {
		_, err = findPastDir(r, dir)
		return fs.Attr{}, orElse(err, fs.KindNotFound)
	}
	p, err := findInSnapshot(r, s.at, dir&^maxIno|e.Ino)
	return p.attr, err
}

func readDirPast(r kv.Reader, dir fs.Ino, after string, limit int) (list []fs.Dirent, err error) {
	d, err := findPastDir(r, dir)
	switch {
	case err != nil || limit <= 0:
		return nil, err
	case dir == fs.PastIno:
		return readSnapshots(r, after, limit)
	case inTrash(dir):
		return readTrash(r, dir, after, limit)
	}
	for len(list) < limit {
		want := limit - len(list)
		part, err := names(d.view, d.n.Ino, after, want)
		if err != nil {
			return nil, err
		}
		for _, e := range part {
			after = e.Name
			p, err := findInSnapshot(r, d.at, dir&^maxIno|e.Attr.Ino)
			if err == fs.KindNotFound { // it was purged
				continue
			} else if err != nil {
				return nil, err
			}
			list = append(list, fs.Dirent{Name: e.Name, Attr: p.attr})
		}
		if len(part) < want {
			break
		}
	}
	return list, nil
}

// readSnapshots lists fs.PastIno.
func readSnapshots(r kv.Reader, after string, limit int) (list []fs.Dirent, err error) {
	trash := after < fs.TrashName
	err = scan(r, append(keyString(nil, tagSnapshot, after), 0), tagEnd(tagSnapshot), false, func(k, _ []byte) (bool, error) {
		if trash && string(k[1:]) > fs.TrashName {
			trash, list = false, append(list, fs.Dirent{Name: fs.TrashName})
		}
		list = append(list, fs.Dirent{Name: string(k[1:])})
		return len(list) < limit, nil
	})
	if trash {
		list = append(list, fs.Dirent{Name: fs.TrashName})
	}
	list = list[:min(len(list), limit)]
	for i := 0; i < len(list) && err == nil; i++ {
		list[i].Attr, err = lookupPast(r, fs.PastIno, list[i].Name)
	}
	return list, err
}

// pathPast implements Path for an inode in the past.
func pathPast(r kv.Reader, ino fs.Ino) (string, error) {
	const top = "/" + fs.PastName
	p, err := findPast(r, ino)
	switch {
	case err != nil:
		return "", err
	case ino == fs.PastIno:
		return top, nil
	case inTrash(ino):
		path, err := pathInTrash(r, ino)
		return top + "/" + fs.TrashName + path, err
	}
	var s slot
	if _, err := load(r, keySlot(ino), s.decode); err != nil || p.n.Ino == fs.RootIno {
		return top + "/" + s.name, err
	}
	path, err := Path(p.view, p.n.Ino)
	return top + "/" + s.name + path, err
}

// Provenance describes the last change of an inode's content or attributes.
type Provenance struct {
	Ino    fs.Ino    // the inode; for one in the past, the number that it had then
	Edited fs.TxNum  // 0 if that was before history was started
	Origin fs.Origin // empty if a program made it
}

// GetProvenance returns the provenance of an inode, which may be in the past. KindNotFound.
func GetProvenance(r kv.Reader, ino fs.Ino) (Provenance, error) {
	n, err := presentOrPast(r, ino)
	if err != nil {
		return Provenance{}, wrapErr("provenance", "", err)
	}
	return Provenance{n.Ino, n.Edited, n.Origin}, nil
}

// Creator returns the Hold.Actor of the process that has created an inode, which may be in the
// past, or 0 if that is not known. KindNotFound.
func Creator(r kv.Reader, ino fs.Ino) (uint64, error) {
	n, err := presentOrPast(r, ino)
	if err != nil {
		return 0, wrapErr("creator", "", err)
	}
	return n.Creator, nil
}

func presentOrPast(r kv.Reader, ino fs.Ino) (*inode, error) {
	if !ino.IsPast() {
		return getInode(r, ino)
	}
	p, err := findPast(r, ino)
	return p.n, err
}

// isDamage reports whether an error comes from the storage or a corrupt record, and not from a
// rule.
func isDamage(err error) bool { return unreadable(err) || errors.Is(err, fs.KindCorrupt) }
