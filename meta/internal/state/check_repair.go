package state

import (
	"errors"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Repair makes one pass of repairs, and changes nothing if it can repair none of the findings. Txs
// may have been applied since Inspect, but no other repair. Call Inspect again after each pass:
// names and inodes are repaired first, then stripes, indexes and counters, each from fresh counts.
//
// An inode that is in use but has no directory entry gets one in /lost+found. Repair emits no
// events. After an error, the overlay must be discarded.
func (m *Machine) Repair(v *kv.Overlay, f *Findings, now int64) (Effects, error) {
	t := m.start(v, &fs.Tx{Time: now})
	defer t.end()
	if ok, err := load(v, []byte{tagCounters}, t.c.decode); err != nil || !ok {
		return Effects{}, wrapErr("repair", "", err)
	}
	t.begin()
	t.journal.repair = true
	r := txRepair{txContext: &t.txContext, tree: t}
	for _, step := range []func(*Findings) error{r.repairTree, r.repairStripes, r.repairIndexes, r.repairCounters} {
		if err := step(f); err != nil {
			return Effects{}, wrapErr("repair", "", err)
		}
		if v.Len() > 0 {
			break
		}
	}
	err := t.finish(&fs.Result{})
	return t.eff, wrapErr("repair", "", err)
}

// txRepair is the part of a Tx that corrects what Inspect has found. It writes records directly,
// because the operations of a Tx assume that the invariants hold.
type txRepair struct {
	*txContext
	tree repairedTree
}

// repairedTree is the rest of a txn, as a repair uses it.
type repairedTree interface {
	entry(dir fs.Ino, name string) (e entry, ok bool, err error)
	setEntry(dir *inode, name string, n *inode)
	entryChanged(dir fs.Ino, name string)
	putQuota(*Quota)
	addToCensus(changes census) error
}

func (r txRepair) repairTree(f *Findings) error {
	inodes := slices.Clone(f.inodes)
	for _, k := range f.strays {
		r.v.Delete(k) // IDs are never reused, so its owner still does not exist
	}
	for _, at := range f.entries {
		e, ok, err := r.tree.entry(at.dir, at.name)
		if err != nil {
			return err
		}
		if bad, err := r.badEntry(at, e); err != nil {
			return err
		} else if ok && bad {
			r.v.Delete(keyName(nil, tagEntry, at.dir, at.name))
			r.tree.entryChanged(at.dir, at.name)
			inodes = append(inodes, at.dir, e.Ino)
		}
	}
	slices.Sort(inodes)
	for _, ino := range slices.Compact(inodes) {
		if err := r.repairInode(ino); unreadable(err) {
			return err
		}
	}
	return nil
}

// unreadable reports whether err is a storage failure. Other errors mean that one record is missing
// or corrupt, and the repair continues with the next.
func unreadable(err error) bool { return errors.Is(err, kv.ErrIO) }

func (r txRepair) badEntry(at nameIn, e entry) (bool, error) {
	dir, err := getInode(r.v, at.dir)
	if err == fs.KindNotFound || err == nil && !dir.inUse() {
		return true, nil
	}
	fault := ""
	if err == nil {
		fault, err = entryFault(r.v, at, e)
	}
	if !unreadable(err) {
		err = nil // keep the entry of a corrupt inode
	}
	return fault != "", err
}

// repairInode makes an inode's record consistent with the records that belong to it.
func (r txRepair) repairInode(ino fs.Ino) error {
	stored, err := getInode(r.v, ino)
	if err != nil {
		return err
	}
	n := &checked{inode: *stored}
	if err := r.recount(n); err != nil {
		return err
	}
	n.Entries, n.Xattrs, n.HasXattr = n.entries, n.xattrs, n.xattrs > 0
	n.Extents, n.Used, n.ExtEnd = n.extents, n.used, max(n.ExtEnd, n.end)
	if n.IsRegular() {
		n.Size = max(n.Size, n.end)
	}
	if n.inUse() {
		n.Nlink = 2 + n.subdirs
	}
	if err := r.setListed(key1(nil, tagOrphan, ino), n.Nlink == 0); err != nil {
		return err
	}
	if n.Nlink == 0 {
		r.eff.Orphans = append(r.eff.Orphans, ino)
	}
	if ino != fs.RootIno {
		if err := r.repairNames(&n.inode); err != nil {
			return err
		}
	}
	if string(n.append(nil)) != string(stored.append(nil)) {
		r.rewrite(&n.inode)
	}
	return nil
}

// rewrite stores a new version of an inode immediately, so that later repairs see it.
func (r txRepair) rewrite(n *inode) {
	n.Version++
	n.Ctime = r.tx.Time
	r.set(key1(nil, tagInode, n.Ino), n.append(nil))
	r.eff.Changes = append(r.eff.Changes, fs.Change{Ino: n.Ino, Data: n.IsRegular()})
}

// eachOf visits an inode's records with the given tag.
func (r txRepair) eachOf(tag byte, ino fs.Ino, fn func(k, v []byte) error) error {
	lo := key1(nil, tag, ino)
	return scan(r.v, lo, kv.PrefixEnd(lo), false, func(k, v []byte) (bool, error) { return true, fn(k, v) })
}

func (r txRepair) recount(n *checked) error {
	return errors.Join(
		r.eachOf(tagXattr, n.Ino, func(_, _ []byte) error { n.xattrs++; return nil }),
		r.eachOf(tagEntry, n.Ino, func(k, v []byte) error {
			var e entry
			err := parse(k, v, e.decode)
			n.entries++
			if e.Type == fs.ModeDir {
				n.subdirs++
			}
			return err
		}),
		r.eachOf(tagExtent, n.Ino, func(k, v []byte) error {
			var e fs.Extent
			err := parse(k, v, e.Decode)
			n.addExtent(&e)
			return err
		}),
	)
}

// setListed adds a key to an index or removes it. It writes only if the index is wrong.
func (r txRepair) setListed(key []byte, want bool) error {
	is, err := exists(r.v, key)
	switch {
	case err != nil || is == want:
	case want:
		r.set(key, nil)
	default:
		r.v.Delete(key)
	}
	return err
}

// repairNames keeps those of an inode's names that have a directory entry. If none has, it creates
// one.
func (r txRepair) repairNames(n *inode) error {
	claimed := []nameIn{{n.Parent, n.Name}}
	err := r.eachOf(tagBack, n.Ino, func(k, _ []byte) error {
		if at := nameOfBack(k); at != claimed[0] {
			claimed = append(claimed, at)
		}
		return nil
	})
	if err != nil {
		return err
	}
	var names []nameIn
	if n.Nlink > 0 {
		if names, err = r.validNames(n, claimed); err != nil {
			return err
		}
		n.Parent, n.Name = names[0].dir, names[0].name
		if !n.IsDir() {
			n.Nlink = uint32(len(names))
		}
	}
	linked := map[nameIn]bool{}
	for _, at := range names {
		linked[at] = len(names) > 1
	}
	for _, at := range claimed {
		if err := r.setListed(keyBack(nil, n.Ino, at.dir, at.name), linked[at]); err != nil {
			return err
		}
	}
	return nil
}

// validNames returns the claimed names that refer to the inode, or else a new one in /lost+found.
func (r txRepair) validNames(n *inode, claimed []nameIn) (names []nameIn, err error) {
	for _, at := range claimed {
		if named, err := isNamed(r.v, n, at); err != nil {
			return nil, err
		} else if named {
			names = append(names, at)
		}
	}
	if n.IsDir() && len(names) > 0 {
		if cycle, err := inCycle(r.v, n, nil); err != nil {
			return nil, err
		} else if cycle { // the next pass recounts the entries of its parent
			r.v.Delete(keyName(nil, tagEntry, n.Parent, n.Name))
			r.tree.entryChanged(n.Parent, n.Name)
			names = nil
		}
	}
	if len(names) > 0 {
		return names, nil
	}
	dir, err := r.lostAndFound(n.Ino)
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("#%d", n.Ino)
	if n.Name != "" && len(name)+1+len(n.Name) <= fs.MaxName {
		name += "-" + n.Name
	}
	for i := 1; ; i++ {
		if _, taken, err := r.tree.entry(dir.Ino, name); err != nil {
			return nil, err
		} else if !taken {
			break
		}
		name = fmt.Sprintf("#%d.%d", n.Ino, i)
	}
	r.adopt(dir, name, n)
	return []nameIn{{dir.Ino, name}}, nil
}

// adopt adds a directory entry for an inode. The caller updates the inode's own record.
func (r txRepair) adopt(dir *inode, name string, n *inode) {
	r.tree.setEntry(dir, name, n)
	dir.Entries++
	if n.IsDir() {
		dir.Nlink++
	}
	dir.Mtime = r.tx.Time
	r.rewrite(dir)
}

// lostAndFound returns the directory for inodes without a name. Only root may enter it, because the
// directories that protected the inode are unknown. If /lost+found is not such a directory, it
// tries /lost+found.1 and so on.
func (r txRepair) lostAndFound(lost fs.Ino) (*inode, error) {
	root, err := getInode(r.v, fs.RootIno)
	if err != nil {
		return nil, err
	}
	for i, name := 1, "lost+found"; ; i, name = i+1, fmt.Sprintf("lost+found.%d", i) {
		e, taken, err := r.tree.entry(root.Ino, name)
		if err != nil {
			return nil, err
		}
		if !taken {
			return r.makeLostAndFound(root, name), nil
		}
		dir, err := getInode(r.v, e.Ino)
		if unreadable(err) {
			return nil, err
		}
		if err == nil && dir.inUse() && dir.Ino != lost && dir.UID == 0 && dir.Mode&0o077 == 0 {
			return dir, nil
		}
	}
}

func (r txRepair) makeLostAndFound(root *inode, name string) *inode {
	now := r.tx.Time
	dir := &inode{Name: name, Attr: fs.Attr{
		Ino: r.c.NextIno, Parent: root.Ino, Mode: fs.ModeDir | 0o700, Nlink: 2, Size: dirSize,
		Atime: now, Mtime: now, Btime: now, DataVersion: 1,
	}}
	r.c.NextIno++
	r.c.Inodes++
	r.adopt(root, name, dir)
	return dir
}

// repairStripes corrects Live by the difference that Inspect found, which preserves the changes of
// later Txs.
func (r txRepair) repairStripes(f *Findings) error {
	for _, x := range f.stripes {
		s, err := getStripe(r.v, x.id)
		if unreadable(err) {
			return err
		}
		if err != nil {
			continue
		}
		if x.by != (references{}) {
			s.Live, s.Past, s.Reclaimable = s.Live+x.by.live, s.Past+x.by.past, s.Reclaimable+x.by.reclaimable
			r.v.Set(key1(nil, tagStripe, s.ID), s.Append(nil))
		}
		err = errors.Join(
			r.setListed(key1(nil, tagDead, s.ID), s.Live == 0),
			r.setListed(key1(nil, tagMissing, s.ID), s.Live > 0 && s.Missing != 0),
		)
		if err != nil {
			return err
		}
		if s.Live == 0 {
			r.eff.Dead++
		}
	}
	return nil
}

// repairCounters corrects the counters in the same way.
func (r txRepair) repairCounters(f *Findings) error {
	counted, found := f.counted.counts(), f.found.counts()
	for i, c := range r.c.counts() {
		*c.n += *found[i].n - *counted[i].n
	}
	return r.repairQuotas(f)
}
