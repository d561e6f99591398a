package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// The trash is an index of the files that undo records hold, by the paths that they had then. Each
// such state of a file is an item, whose ID is its inode number. So is each folder on the way to
// it.
//
// A folder lists all of these states; past_trashnames.go says under which names. The ctime of a
// file is the time of its undo record.
//
// A folder stands for one directory with one set of permissions. If another directory takes its
// name, or its permissions change, the folder is superseded and listed as NAME~ID. What was private
// when it was deleted thus stays private.

// item is a file or folder in the trash.
type item struct {
	parent fs.Ino
	name   string
	list   trashList
	record fs.TxNum // the undo record that holds a file; folderRecord for a folder
	ino    fs.Ino   // the inode that it stands for

	takenFrom fs.Ino // see past_takenout.go; release 0.10.0 did not store it

	// The rest is for folders.
	superseded     bool
	entries        uint64
	mode, uid, gid uint32
	acl            []byte
	time           int64    // when an entry was last added
	changed        fs.TxNum // when one was last added or removed
}

// folderRecord sorts a folder before the files of its name.
const folderRecord fs.TxNum = math.MaxUint64

// trashList is one of the lists of a folder's entries.
type trashList uint8

const (
	listed      trashList = iota // folders and deleted files
	overwritten                  // the other files
	removals                     // the undo records that removed the directory itself
)

func (it *item) append(b []byte) []byte {
	return fs.AppendRecord(b, func(b []byte) []byte {
		b = fs.AppendUint(fs.AppendBytes(fs.AppendUint(b, it.parent&maxIno), it.name), it.list)
		b = fs.AppendUint(fs.AppendUint(b, it.record+1), it.ino)
		if it.record != folderRecord && it.takenFrom == 0 {
			return b
		}
		b = fs.AppendUint(fs.AppendBool(b, it.superseded), it.entries)
		b = fs.AppendBytes(fs.AppendUint(fs.AppendUint(fs.AppendUint(b, it.mode), it.uid), it.gid), it.acl)
		b = fs.AppendUint(fs.AppendInt(b, it.time), it.changed)
		if it.takenFrom == 0 {
			return b
		}
		return fs.AppendUint(b, it.takenFrom)
	})
}

func (it *item) decode(d *fs.Decoder) {
	r := d.Record()
	*it = item{
		parent: trashIno(r.Uint()), name: r.String(), list: trashList(r.Uint()), record: fs.TxNum(r.Uint() - 1),
		ino: fs.Ino(r.Uint()), superseded: r.Bool(), entries: r.Uint(),
		mode: r.Uint32(), uid: r.Uint32(), gid: r.Uint32(), acl: bytes.Clone(r.Bytes()),
		time: r.Int(), changed: fs.TxNum(r.Uint()), takenFrom: fs.Ino(r.Uint()),
	}
	join(d, &r)
}

func trashIno(id uint64) fs.Ino { return fs.TrashIno&^maxIno | fs.Ino(id)&maxIno }

func keyItem(id fs.Ino) []byte { return key1(nil, tagItem, id&maxIno) }

// keyTrashList returns the prefix of the entries in a list whose names start with prefix.
func keyTrashList(dir fs.Ino, list trashList, prefix string) []byte {
	return append(append(key1(make([]byte, 0, 19+len(prefix)), tagTrash, dir&maxIno), byte(list)), prefix...)
}

func keyTrash(dir fs.Ino, list trashList, name string, record fs.TxNum) []byte {
	return binary.BigEndian.AppendUint64(append(keyTrashList(dir, list, name), 0), ^uint64(record))
}

// trashEntry is an entry of a folder.
type trashEntry struct {
	name   string
	record fs.TxNum
	id     fs.Ino
}

// eachTrashEntry calls fn for the entries in [lo, hi), by name and then newest first.
func eachTrashEntry(r kv.Reader, lo, hi []byte, fn func(trashEntry) (bool, error)) error {
	return scan(r, lo, hi, false, func(k, v []byte) (bool, error) {
		if len(k) < 19 {
			return false, corrupt(k, fs.ErrTruncated)
		}
		e := trashEntry{name: string(k[10 : len(k)-9]), record: ^fs.TxNum(binary.BigEndian.Uint64(k[len(k)-8:]))}
		if err := parse(k, v, func(d *fs.Decoder) { e.id = trashIno(d.Uint()) }); err != nil {
			return false, err
		}
		return fn(e)
	})
}

// getTrashEntry returns the item under the key of an entry, or 0.
func getTrashEntry(r kv.Reader, key []byte) (id fs.Ino, err error) {
	_, err = load(r, key, func(d *fs.Decoder) { id = trashIno(d.Uint()) })
	return id, err
}

// entryName returns the name of an item's entry in its parent.
func (it *item) entryName(id fs.Ino) string {
	if it.superseded {
		return numbered(it.name, uint64(id&maxIno))
	}
	return it.name
}

func (it *item) entryKey(id fs.Ino) []byte {
	return keyTrash(it.parent, it.list, it.entryName(id), it.record)
}

func getItem(r kv.Reader, id fs.Ino) (it item, err error) {
	ok, err := load(r, keyItem(id), it.decode)
	if err == nil && !ok {
		err = fs.KindNotFound
	}
	return it, err
}

// addItem stores a new item and its entry, and returns its ID.
func (t *txn) addItem(it *item) (fs.Ino, error) {
	t.c.History.items++
	id := trashIno(t.c.History.items)
	t.v.Set(keyItem(id), it.append(t.buf[:0]))
	t.v.Set(it.entryKey(id), fs.AppendUint(t.buf[:0], id&maxIno))
	return id, t.countEntry(it.parent, 1)
}

// deleteItem undoes addItem.
func (t *txn) deleteItem(id fs.Ino, it *item) error {
	t.v.Delete(keyItem(id))
	t.v.Delete(it.entryKey(id))
	return t.countEntry(it.parent, -1)
}

// countEntry counts an entry of a folder in or out, and deletes the folder with its last.
func (t *txn) countEntry(dir fs.Ino, sign int) error {
	if dir == fs.TrashIno {
		return nil
	}
	it, err := getItem(t.v, dir)
	if err != nil {
		return dangling(err, dir)
	}
	it.entries += uint64(sign)
	if it.entries == 0 {
		return t.deleteItem(dir, &it)
	}
	it.changed = t.num
	if sign > 0 {
		it.time = t.tx.Time
	}
	t.v.Set(keyItem(dir), it.append(t.buf[:0]))
	return nil
}

// trashFolder returns the folder for a directory as it was before the Tx, and creates it if
// necessary. The caller must add an entry to it.
func (t *txn) trashFolder(dir fs.Ino) (fs.Ino, error) {
	var missing []*inode // dir first
	id := fs.TrashIno
	for dir != fs.RootIno {
		if known := t.journal.folders[dir]; known != 0 {
			id = known
			break
		}
		n, err := t.inodeBefore(dir)
		if err != nil {
			return 0, err
		}
		missing, dir = append(missing, n), n.Parent
		if len(missing) > maxDepth {
			return 0, fs.Errorf("", fs.KindCorrupt, "", "directories form a cycle at inode %d", dir)
		}
	}
	for _, n := range slices.Backward(missing) {
		var err error
		if id, err = t.subfolder(id, n); err != nil {
			return 0, err
		}
		if t.journal.folders == nil {
			t.journal.folders = map[fs.Ino]fs.Ino{}
		}
		t.journal.folders[n.Ino] = id
	}
	return id, nil
}

// subfolder finds or creates the folder for the directory n in parent.
func (t *txn) subfolder(parent fs.Ino, n *inode) (fs.Ino, error) {
	list, err := rawACL(t.v.Base(), n)
	if err != nil {
		return 0, err
	}
	want := item{parent: parent, name: n.Name, record: folderRecord, ino: n.Ino, mode: n.Mode, uid: n.UID, gid: n.GID, acl: list}
	id, err := getTrashEntry(t.v, want.entryKey(0))
	for first := true; err == nil && id != 0; first = false {
		var it item
		if it, err = getItem(t.v, id); err != nil {
			return 0, dangling(err, id)
		}
		if first && !it.superseded && it.ino == n.Ino && it.mode == n.Mode && it.uid == n.UID && it.gid == n.GID &&
			bytes.Equal(it.acl, list) {
			return id, nil
		}
		// The new name may be that of a real directory's folder, which then moves aside in turn.
		if it.superseded {
			it.name = it.entryName(id)
		}
		it.superseded = true
		key, moved := it.entryKey(id), id
		t.v.Set(keyItem(id), it.append(t.buf[:0]))
		id, err = getTrashEntry(t.v, key)
		t.v.Set(key, fs.AppendUint(t.buf[:0], moved&maxIno))
	}
	if err != nil {
		return 0, err
	}
	return t.addItem(&want)
}

// addToTrash adds the state of n before the Tx, when it had the name at. It returns the item, or 0
// for a directory that was neither removed nor taken out.
func (t *txn) addToTrash(n *inode, at nameIn) (fs.Ino, error) {
	if n.IsDir() && !n.hasLeft() {
		return 0, nil
	}
	if n.IsDir() {
		id, err := t.trashFolder(n.Ino)
		if err == nil && n.takenFrom != 0 {
			err = t.markTakenOut(id, n.takenFrom)
		}
		if err != nil {
			return 0, err
		}
		t.v.Set(keyTrash(id, removals, "", t.num), nil)
		return id, t.countEntry(id, 1)
	}
	parent, err := t.trashFolder(at.dir)
	if err != nil {
		return 0, err
	}
	it := item{parent: parent, name: at.name, list: overwritten, record: t.num, ino: n.Ino, takenFrom: n.takenFrom}
	if n.hasLeft() {
		it.list = listed
	}
	return t.addItem(&it)
}

// removeFromTrash undoes addToTrash.
func (t *txn) removeFromTrash(id fs.Ino, record fs.TxNum) error {
	it, err := getItem(t.v, id)
	if err != nil {
		return dangling(err, id)
	}
	if it.record != folderRecord {
		return t.deleteItem(id, &it)
	}
	t.v.Delete(keyTrash(id, removals, "", record))
	return t.countEntry(id, -1)
}

// folder returns a folder as an inode in the past, with a view of its own. It has the item's
// access ACL, and the other attributes of the list.
func (it *item) folder(id fs.Ino, list ...xattr) pastInode {
	version := fs.Version(it.changed)
	n := &inode{Attr: fs.Attr{
		Ino: it.ino, Mode: it.mode, UID: it.uid, GID: it.gid, Size: dirSize, Version: version, DataVersion: version,
		Atime: it.time, Mtime: it.time, Ctime: it.time, Btime: it.time, Parent: fs.RootIno,
		Nlink: 1, // the number of subdirectories is unknown, as on btrfs
	}}
	v := kv.NewMem()
	list = slices.DeleteFunc(list, func(x xattr) bool { return x.name == acl.Access })
	if it.acl != nil {
		list = append(list, xattr{acl.Access, it.acl})
	}
	for _, x := range list {
		v.Set(keyName(nil, tagXattr, n.Ino, x.name), x.value)
	}
	n.Xattrs, n.HasXattr = uint64(len(list)), len(list) > 0
	v.Set(key1(nil, tagInode, n.Ino), n.append(nil))
	p := pastInode{attr: n.Attr, view: v, n: n, takenFrom: it.takenFrom}
	p.attr.Ino, p.attr.Parent = id, it.parent
	return p
}

func findInTrash(r kv.Reader, id fs.Ino) (pastInode, error) {
	it, err := getItem(r, id)
	if err != nil {
		return pastInode{}, err
	}
	if it.record == folderRecord {
		return findFolder(r, id, &it)
	}
	p, err := findAt(r, it.record, it.ino)
	if err != nil {
		return p, err
	}
	if it.takenFrom != 0 {
		p.takenFrom, p.attr.Now = it.takenFrom, 0
		if err := p.compareWithNow(r); err != nil {
			return p, err
		}
	}
	held, _, err := getPin(r, it.ino, it.record)
	p.attr.Ino, p.attr.Parent, p.attr.Nlink, p.attr.Ctime = id, it.parent, 1, held.time
	return p, err
}

func findFolder(r kv.Reader, id fs.Ino, it *item) (pastInode, error) {
	p := it.folder(id)
	if it.parent != fs.TrashIno {
		above, err := getItem(r, it.parent)
		if err != nil {
			return p, dangling(err, it.parent)
		}
		p.n.Parent = above.ino
	}
	if err := p.compareWithNow(r); err != nil {
		return p, err
	}
	list, err := p.xattrsOfFolder(r)
	if len(list) > 0 {
		whole := it.folder(id, list...)
		whole.n.Parent, whole.attr.Now = p.n.Parent, p.attr.Now
		p = whole
	}
	return p, err
}

// xattrsOfFolder returns the attributes with which a folder's directory was removed. If it was not,
// they are the present ones, provided that the same users may read those.
func (p *pastInode) xattrsOfFolder(r kv.Reader) ([]xattr, error) {
	removal, err := lastRemoval(r, p.attr.Ino)
	switch {
	case err != nil:
		return nil, err
	case removal != 0:
		r = view{r, removal}
	case p.attr.Now != 0:
		return nil, nil
	}
	n, err := getInode(r, p.n.Ino)
	if err == fs.KindNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return xattrs(r, n)
}

// pathInTrash returns an item's path below the trash. That of a file is NAME~RECORD, which stays
// valid when a newer file of the name is deleted.
func pathInTrash(r kv.Reader, id fs.Ino) (path string, err error) {
	for depth := 0; id != fs.TrashIno; depth++ {
		it, err := getItem(r, id)
		if err != nil || depth > maxDepth {
			return "", orElse(err, fs.Errorf("", fs.KindCorrupt, "", "the trash has a cycle at item %d", id&maxIno))
		}
		name := it.entryName(id)
		if it.record != folderRecord {
			name, err = versionName(r, it.parent, &trashEntry{name, it.record, id})
		}
		if err != nil {
			return "", err
		}
		path, id = "/"+name+path, it.parent
	}
	return path, nil
}

// trashFolders returns the folders that stand for a path, including superseded ones.
func trashFolders(r kv.Reader, path string) ([]fs.Ino, error) {
	folders := []fs.Ino{fs.TrashIno}
	for _, name := range strings.FieldsFunc(path, func(c rune) bool { return c == '/' }) {
		var next []fs.Ino
		for _, dir := range folders {
			lo := keyTrashList(dir, listed, name[:min(len(name), fs.MaxName-16)]) // see numbered
			err := eachTrashEntry(r, lo, kv.PrefixEnd(lo), func(e trashEntry) (bool, error) {
				if e.record != folderRecord {
					return true, nil
				}
				it, err := getItem(r, e.id)
				if it.name == name {
					next = append(next, e.id)
				}
				return true, dangling(err, e.id)
			})
			if err != nil {
				return nil, err
			}
		}
		folders = next
	}
	return folders, nil
}

// KeptAt returns the newest limit former states of the files that had a path, newest first. The
// inode of one that was purged does not exist.
func KeptAt(r kv.Reader, path string, limit int) (list []Kept, err error) {
	name := lastName(path)
	folders, err := trashFolders(r, path[:len(path)-len(name)])
	for _, dir := range folders {
		for _, l := range []trashList{listed, overwritten} {
			left := limit
			lo, hi := keyTrash(dir, l, name, folderRecord-1), keyTrashList(dir, l, name+"\x01")
			err = orElse(err, eachTrashEntry(r, lo, hi, func(e trashEntry) (bool, error) {
				list, left = append(list, Kept{e.record, e.id}), left-1
				return left > 0, nil
			}))
		}
	}
	slices.SortFunc(list, func(a, b Kept) int { return cmp.Compare(b.Record, a.Record) })
	return list[:min(len(list), limit)], wrapErr("history", path, err)
}

// lastDeletedIn returns the item of the file that has last lost a name in a directory, which may
// have been removed too, or KindNotFound.
func lastDeletedIn(r kv.Reader, dir fs.Ino, name string) (id fs.Ino, err error) {
	folder, err := folderFor(r, dir)
	if err != nil {
		return 0, err
	}
	lo, hi := keyTrash(folder, listed, name, folderRecord-1), keyTrashList(folder, listed, name+"\x01")
	err = eachTrashEntry(r, lo, hi, func(e trashEntry) (bool, error) {
		id = e.id
		return false, nil
	})
	if err == nil && id == 0 {
		err = fs.KindNotFound
	}
	return id, err
}

// folderFor returns the newest folder for a directory's path, or for its removal, or KindNotFound.
func folderFor(r kv.Reader, dir fs.Ino) (fs.Ino, error) {
	_, named, err := lastRights(r, dir)
	if err != nil {
		return 0, err
	}
	if named == nil {
		removal, err := newestPin(r, dir, 0, math.MaxUint64)
		if err == nil && removal.show == 0 {
			err = fs.KindNotFound
		}
		return removal.show, err
	}
	p, err := Path(r, dir)
	folder := fs.TrashIno
	for _, name := range strings.FieldsFunc(p, func(c rune) bool { return c == '/' }) {
		folder, err = getTrashEntry(r, keyTrash(folder, listed, name, folderRecord))
		if err != nil || folder == 0 {
			return 0, orElse(err, fs.KindNotFound)
		}
	}
	return folder, err
}

// WalkTrash calls folder for each folder of the trash at or below a directory's path, and fn for
// every former state of a file in them.
func WalkTrash(r kv.Reader, path string, folder func(fs.Ino) error, fn func(Kept) error) error {
	folders, err := trashFolders(r, path)
	for len(folders) > 0 && err == nil {
		dir := folders[len(folders)-1]
		folders = folders[:len(folders)-1]
		if err := folder(dir); err != nil {
			return err
		}
		lo, hi := keyTrashList(dir, listed, ""), keyTrashList(dir, removals, "")
		err = eachTrashEntry(r, lo, hi, func(e trashEntry) (bool, error) {
			if e.record == folderRecord {
				folders = append(folders, e.id)
				return true, nil
			}
			return true, fn(Kept{e.record, e.id})
		})
	}
	return wrapErr("history", path, err)
}
