package state

import (
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Quota is the record of a directory with a quota.
type Quota fs.Quota

func (q *Quota) append(b []byte) []byte { return (*fs.Quota)(q).Append(b) }
func (q *Quota) decode(d *fs.Decoder)   { (*fs.Quota)(q).Decode(d) }

func getQuota(r kv.Reader, dir fs.Ino) (q Quota, ok bool, err error) {
	ok, err = load(r, key1(nil, tagQuota, dir), q.decode)
	return q, ok, err
}

func (t *txn) putQuota(q *Quota) { t.set(key1(t.key[:0], tagQuota, q.Dir), q.append(t.buf[:0])) }

func (t *txn) setQuota(op *fs.SetQuota, r *fs.OpResult) error {
	if err := t.needHistory(); err != nil {
		return err
	}
	if len(t.tx.Ops) != 1 || op.MaxBytes < 0 || op.MaxFiles < 0 {
		return invalid("a quota needs a Tx of its own, and limits that are not negative")
	}
	n, err := t.dir(op.Dir)
	if err != nil {
		return err
	}
	if op.Remove {
		t.removeQuota(n)
		return nil
	}
	q, ok, err := getQuota(t.v, op.Dir)
	if err == nil && q.Counting != 0 {
		ok, err = exists(t.v, key1(nil, tagHold, q.Counting))
	}
	if err != nil {
		return err
	}
	if !ok {
		q = (Quota{Dir: op.Dir})
		if n.Entries > 0 {
			if err := t.snapshot(&fs.Snapshot{}, r); err != nil {
				return err
			}
			q.Counting = t.num
		}
	}
	q.MaxBytes, q.MaxFiles = op.MaxBytes, op.MaxFiles
	t.addQuota(n, &q)
	r.ID, r.Attr = uint64(q.Counting), n.Attr
	return nil
}

// addQuota gives a directory a quota, in place of any that it has.
func (t *txn) addQuota(n *inode, q *Quota) {
	if !n.HasQuota {
		n.HasQuota, n.dirty = true, true
		t.c.History.Quotas++
	}
	t.putQuota(q)
}

// recountQuotas has the leader count all quotas anew, because format 5 counts hard links otherwise.
func (t *txn) recountQuotas() error {
	list, err := intactQuotas(t.v)
	for i := range list {
		list[i].Counting = noHold
		t.putQuota(&list[i])
	}
	return err
}

func (t *txn) removeQuota(n *inode) {
	if n.HasQuota {
		n.HasQuota, n.dirty = false, true
		t.c.History.Quotas--
		t.remove(key1(t.key[:0], tagQuota, n.Ino))
	}
}

func (t *txn) addUsage(op *fs.AddUsage) error {
	q, _, err := getQuota(t.v, op.Dir)
	if err != nil {
		return err
	}
	if q.Counting == 0 || q.Counting != op.Snapshot {
		return fs.Errorf("", fs.KindConflict, "", "directory %d does not wait for the usage in snapshot %d", op.Dir, op.Snapshot)
	}
	q.Bytes, q.Files, q.Counting = q.Bytes+op.Bytes, q.Files+op.Files, 0
	t.putQuota(&q)
	return nil
}

// noQuotaCounting returns KindConflict if a quota needs its snapshot to stay as it is.
func (t *txn) noQuotaCounting() error {
	list, err := Quotas(t.v)
	for i := 0; i < len(list) && err == nil; i++ {
		var held bool
		if held, err = exists(t.v, key1(nil, tagHold, list[i].Counting)); held {
			err = fs.Errorf("", fs.KindConflict, "", "the usage of a new quota is being counted; try again when that is done")
		}
	}
	return err
}

// quotaDirs returns the directories with a quota from dir up to the root.
func quotaDirs(dir fs.Ino, get func(fs.Ino) (*inode, error)) (list []fs.Ino, err error) {
	for range maxDepth {
		n, err := get(dir)
		if err != nil {
			return nil, err
		}
		if n.HasQuota {
			list = append(list, dir)
		}
		if dir == fs.RootIno {
			return list, nil
		}
		dir = n.Parent
	}
	return nil, fs.Errorf("", fs.KindCorrupt, "", "directories form a cycle at inode %d", dir)
}

// quotasAbove returns the directories with a quota at or above any of dirs, each once.
func quotasAbove(dirs []fs.Ino, get func(fs.Ino) (*inode, error)) (all []fs.Ino, err error) {
	for _, dir := range dirs {
		list, err := quotaDirs(dir, get)
		if err != nil || len(dirs) == 1 {
			return list, err
		}
		all = append(all, slices.DeleteFunc(list, func(q fs.Ino) bool { return slices.Contains(all, q) })...)
	}
	return all, nil
}

// mayCrossQuotas is for each rename. A directory does not know its usage, so its entries are
// charged one by one if it moves to where other quotas apply.
func (t *txn) mayCrossQuotas(m *move, exchange bool) error {
	receivesEntries := exchange && m.old.Entries != 0
	movesEntries := m.n.Entries != 0 || receivesEntries
	if t.c.History.Quotas == 0 || m.from == m.to || !movesEntries {
		return nil
	}
	from, err := quotaDirs(m.from.Ino, t.inode)
	if err != nil {
		return err
	}
	to, err := quotaDirs(m.to.Ino, t.inode)
	if err != nil || slices.Equal(from, to) {
		return err
	}

	switch {
	case !t.revised():
		return fs.KindCrossDevice
	case receivesEntries:
		return t.carryFolders(m.n, m.old)
	}
	return t.carryFolders(m.n)
}

// charge is what a Tx adds to a quota.
type charge struct {
	dir          fs.Ino
	bytes, files int64
	// The part of it that removing a hard link has moved here before format 5. It is never refused.
	freeBytes, freeFiles int64
}

// chargeQuotas takes each changed inode out of the quotas where it was, and adds it to those where
// it is. A file counts once in each quota that has one of its names, and before format 5 only in
// those that have its newest name.
func (t *txn) chargeQuotas() error {
	if t.first.History.Quotas == 0 && t.c.History.Quotas == 0 {
		return nil
	}
	var charges table[fs.Ino, charge]
	add := func(folders []fs.Ino, get func(fs.Ino) (*inode, error), bytes, files int64, free bool) error {
		dirs, err := quotasAbove(folders, get)
		for _, dir := range dirs {
			c := charges.get(dir)
			if c == nil {
				c = &charge{dir: dir}
				charges.add(dir, c)
			}
			c.bytes, c.files = c.bytes+bytes, c.files+files
			if free {
				c.freeBytes, c.freeFiles = c.freeBytes+bytes, c.freeFiles+files
			}
		}
		return err
	}
	for _, n := range t.inodes.list {
		var err error
		switch {
		case !n.dirty && !n.carried, n.Ino == fs.RootIno:
		case t.upgraded() && (n.was.linked || n.linked()):
			var before, after []fs.Ino
			before, after, err = t.foldersOfLinks(n)
			err = orElse(err, add(before, t.inodeBefore, -n.was.used, -1, false))
			err = orElse(err, add(after, t.inode, n.Used, 1, false))
		case n.was.named && n.Nlink > 0 && n.Parent == n.was.at.dir && !t.journal.renamed:
			if n.Used != n.was.used {
				err = add([]fs.Ino{n.Parent}, t.inode, n.Used-n.was.used, 0, false)
			}
		default:
			free := !t.upgraded() && n.dropped && n.Nlink > 0 && n.was.named && n.Used <= n.was.used
			if n.was.named {
				err = add([]fs.Ino{n.was.at.dir}, t.inodeBefore, -n.was.used, -1, free)
			}
			if n.Nlink > 0 && err == nil {
				err = add([]fs.Ino{n.Parent}, t.inode, n.Used, 1, free)
			}
		}
		if err != nil {
			return err
		}
	}
	for _, c := range charges.list {
		if err := t.chargeQuota(c); err != nil {
			return err
		}
	}
	return nil
}

// foldersOfLinks returns the directories in which a file had names before the Tx, and has now.
func (t *txn) foldersOfLinks(n *inode) (before, after []fs.Ino, err error) {
	after, err = foldersOfInode(t.v, n)
	if err != nil || !n.was.named {
		return nil, after, err
	}
	old, err := t.inodeBefore(n.Ino)
	if err != nil {
		return nil, nil, err
	}
	before, err = foldersOfInode(t.v.Base(), old)
	return before, after, err
}

func (t *txn) chargeQuota(c *charge) error {
	if c.bytes == 0 && c.files == 0 {
		return nil
	}
	q, ok, err := getQuota(t.v, c.dir)
	if err != nil || !ok { // this Tx may have removed it
		return err
	}
	q.Bytes, q.Files = q.Bytes+c.bytes, q.Files+c.files
	t.putQuota(&q)
	limit, unit := q.MaxBytes, "bytes"
	if c.bytes <= max(c.freeBytes, 0) || q.MaxBytes == 0 || q.Bytes <= q.MaxBytes {
		if c.files <= max(c.freeFiles, 0) || q.MaxFiles == 0 || q.Files <= q.MaxFiles {
			return nil
		}
		limit, unit = q.MaxFiles, "files"
	}
	dir, err := t.inode(c.dir)
	if err != nil {
		return err
	}
	path, err := t.path(dir)
	return orElse(err, fs.Errorf("", fs.KindQuota, path, "the folder is limited to %d %s; delete files in it, or raise its quota", limit, unit))
}

// announceQuotas tells a writer that there are quotas; see fs.QuotaXattr. A function is not told,
// since its private view refuses an excess at once.
func (t *txn) announceQuotas(res *fs.Result) {
	if t.c.History.Quotas == 0 || t.m.NoEvents || res.Ops == nil {
		return
	}
	for i, op := range t.tx.Ops {
		switch op.(type) {
		case *fs.Create, *fs.SetAttr, *fs.Commit:
			res.Ops[i].ID2 = fs.HasQuotas
		}
	}
}

// quotaXattr returns the value of fs.QuotaXattr.
func quotaXattr(r kv.Reader, ino fs.Ino) ([]byte, error) {
	if c, err := GetCounters(r); err != nil || c.History.Quotas == 0 {
		return nil, orElse(err, fs.E("getxattr", fs.KindNoAttr, fs.QuotaXattr, nil))
	}
	list, err := QuotasOf(r, ino)
	b := []byte{}
	for i := range list {
		b = list[i].append(b)
	}
	return b, err
}

// repairQuotas corrects the usage by the differences that Inspect found.
func (r txRepair) repairQuotas(f *Findings) error {
	for _, by := range f.quotas {
		q, ok, err := getQuota(r.v, by.Dir)
		if unreadable(err) {
			return err
		}
		if ok && err == nil && q.Counting == 0 {
			q.Bytes, q.Files = q.Bytes+by.Bytes, q.Files+by.Files
			r.tree.putQuota(&q)
		}
	}
	return nil
}

// Quotas returns all quotas, ordered by directory.
func Quotas(r kv.Reader) (list []Quota, err error) {
	err = eachNumber(r, tagQuota, 0, math.MaxInt, func(k, v []byte) error {
		list = append(list, Quota{})
		return parse(k, v, list[len(list)-1].decode)
	})
	return list, wrapErr("quotas", "", err)
}

// intactQuotas is like Quotas, but skips corrupt records.
func intactQuotas(r kv.Reader) (list []Quota, err error) {
	err = eachNumber(r, tagQuota, 0, math.MaxInt, func(k, v []byte) error {
		var q Quota
		if parse(k, v, q.decode) == nil {
			list = append(list, q)
		}
		return nil
	})
	return list, err
}

// QuotasOf returns the quotas that limit what is written to a file or created in a directory, the
// nearest first. An orphan and an inode in the past have none.
func QuotasOf(r kv.Reader, ino fs.Ino) (list []Quota, err error) {
	c, err := GetCounters(r)
	if err != nil || c.History.Quotas == 0 || ino.IsPast() {
		return nil, err
	}
	n, err := getInode(r, ino)
	if err != nil || n.Nlink == 0 {
		return nil, wrapErr("quotas", "", err)
	}
	from := []fs.Ino{ino}
	if n.linked() {
		from, err = foldersOfInode(r, n)
	}
	if err != nil {
		return nil, wrapErr("quotas", "", err)
	}
	dirs, err := quotasAbove(from, func(i fs.Ino) (*inode, error) { return getInode(r, i) })
	for i := 0; i < len(dirs) && err == nil; i++ {
		list = append(list, Quota{})
		list[i], _, err = getQuota(r, dirs[i])
	}
	return list, wrapErr("quotas", "", err)
}

// CountUsage walks the tree below a directory and returns its usage, as a Quota counts it. For
// fs.AddUsage, r is At the quota's snapshot, which must exist in the state beneath.
func CountUsage(r kv.Reader, dir fs.Ino) (bytes, files int64, err error) {
	const page = 1024
	type place struct {
		dir   fs.Ino
		after string
	}
	c, err := GetCounters(r)
	if err != nil {
		return 0, 0, err
	}
	linked := map[fs.Ino]bool{} // the files with several names that have been counted
	counts := func(n *inode, at nameIn) bool {
		if !n.linked() || c.Format < FormatIndexed {
			return n.was.at == at && n.Ino != dir
		}
		first := !linked[n.Ino]
		linked[n.Ino] = true
		return first
	}
	for todo := []place{{dir: dir}}; len(todo) > 0; {
		at := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		list, err := names(r, at.dir, at.after, page)
		if len(list) == page {
			todo = append(todo, place{at.dir, list[page-1].Name})
		}
		for i := 0; i < len(list) && err == nil; i++ {
			var n *inode
			n, err = getInode(r, list[i].Attr.Ino)
			if err != nil || !counts(n, nameIn{at.dir, list[i].Name}) {
				continue
			}
			bytes, files = bytes+n.Used, files+1
			if n.IsDir() {
				todo = append(todo, place{dir: n.Ino})
			}
		}
		if err != nil {
			return 0, 0, wrapErr("count usage", "", err)
		}
	}
	return bytes, files, nil
}
