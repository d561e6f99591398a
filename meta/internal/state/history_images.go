package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"iter"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Every record of the tree carries the number of the Tx that wrote it: its birth. Records from
// before history was started have none, which reads as 0. When a record is replaced or deleted
// while a hold lies in (born, died], it is kept as a before-image, and filed under one such hold.
//
// Two rules keep history small. Moving data is invisible: the new extents are as old as the
// youngest that they replace, so packing under a snapshot stores nothing twice. And the records of
// an orphan died when it lost its last name, not when it is reaped.

// inTree reports whether a key is that of a record with a birth.
func inTree(k []byte) bool {
	switch k[0] {
	case tagInode, tagEntry, tagExtent, tagXattr, tagBack:
		return true
	}
	return false
}

// bornOf returns the birth of a record of the tree.
func bornOf(r kv.Reader, k, v []byte) (fs.TxNum, error) {
	d := fs.Decoder{B: v}
	switch k[0] {
	case tagInode, tagExtent:
		d.Bytes()
	case tagEntry:
		new(entry).decode(&d)
	case tagXattr:
		var err error
		if d.B, _, err = r.Get(keyBorn(k)); err != nil {
			return 0, storage(err)
		}
	}
	return fs.TxNum(d.Uint()), corrupt(k, d.Err)
}

func keyBorn(xattr []byte) []byte { return append([]byte{tagBorn}, xattr[1:]...) }

// image is a before-image.
type image struct {
	key, val    []byte // of the record
	born, died  fs.TxNum
	reclaimable bool // the hold that it is filed under is not a named snapshot
}

// keyImage returns the key of a before-image. These sort like the records' own keys, because no
// name contains a NUL.
func keyImage(k []byte, died fs.TxNum) []byte {
	b := append(make([]byte, 0, len(k)+10), tagImage)
	return binary.BigEndian.AppendUint64(append(append(b, k...), 0), uint64(died))
}

func keyFiled(hold fs.TxNum, ik []byte) []byte {
	return append(key1(make([]byte, 0, len(ik)+8), tagFiled, hold), ik[1:]...)
}

// imageOfFiled is the inverse of keyFiled.
func imageOfFiled(k []byte) []byte { return append([]byte{tagImage}, k[min(len(k), 9):]...) }

// parseImage decodes a before-image, which aliases ik and v.
func parseImage(ik, v []byte) (m image, err error) {
	if len(ik) < 1+9+9 {
		return m, corrupt(ik, errors.New("the key is too short"))
	}
	m.key, m.died = ik[1:len(ik)-9], fs.TxNum(binary.BigEndian.Uint64(ik[len(ik)-8:]))
	err = parse(ik, v, func(d *fs.Decoder) { m.born, m.reclaimable = fs.TxNum(d.Uint()), d.Bool(); m.val = d.B })
	return m, err
}

func getImage(r kv.Reader, ik []byte) (m image, ok bool, err error) {
	v, ok, err := r.Get(ik)
	if err != nil {
		return m, false, storage(err)
	}
	if ok {
		m, err = parseImage(ik, v)
	}
	return m, ok, err
}

func (m *image) seenAt(at fs.TxNum) bool { return m.born < at && at <= m.died }

func (m *image) size() int { return len(m.key) + len(m.val) }

// references returns what the before-image of extent e adds to the counts of its stripe.
func (m *image) references(e *fs.Extent) references {
	refs := references{live: e.Len, past: e.Len}
	if m.reclaimable {
		refs.reclaimable = e.Len
	}
	return refs
}

// change is a key of the tree that a Tx has written.
type change struct {
	old     image // its key is always set, and the rest if had
	val     []byte
	deleted bool
	had     bool
	n       *inode // the inode that the key belongs to
}

// keepImages makes before-images of what the Tx has replaced. It examines the keys that were
// written, so no operation can forget it.
func (t *txn) keepImages() error {
	if t.num == 0 {
		return nil
	}
	if err := t.collectChanges(); err != nil {
		return err
	}
	for i := range t.changes {
		if err := t.keepImage(&t.changes[i]); err != nil && (!t.journal.repair || unreadable(err)) {
			return err
		}
	}
	return nil
}

// collectChanges lists the changes for which keepImage has work.
func (t *txn) collectChanges() (err error) {
	oldBytes := 0
	t.v.Changes(func(k, v []byte, deleted bool) bool {
		if !inTree(k) || t.journal.repointed[string(k)] {
			return true
		}
		c := change{old: image{key: k}, val: v, deleted: deleted}
		if err = t.readOld(&c); err != nil && (!t.journal.repair || unreadable(err)) {
			return false
		}
		err = nil

		oldBytes += len(c.old.val)
		if !t.v.Fits(oldBytes) {
			err = kv.ErrFull
			return false
		}
		hasOwnBirth := k[0] == tagXattr || k[0] == tagExtent && c.n != nil && c.n.onlyMoved()
		if c.had || hasOwnBirth {
			t.changes = append(doubled(t.changes), c)
		}
		return true
	})
	return err
}

// readOld fills in a change, and reads the previous value of its key unless no hold can see that.
func (t *txn) readOld(c *change) (err error) {
	h, k := &t.c.History, c.old.key
	h.TxNum = t.num
	c.n = t.inodes.get(fs.Ino(number(k)))
	if c.n == nil { // a repair, which bypasses the table
		if c.n, err = getInode(t.v.Base(), fs.Ino(number(k))); err != nil {
			return err
		}
	}
	n := c.n
	if !n.keepsBirth() {
		h.Changed = t.num
	}
	switch {
	case n.made, k[0] == tagExtent && n.was.extents == 0 && !t.journal.repair:
		return nil
	case k[0] == tagInode && (n.born >= max(h.Named, h.Automatic, n.Pinned) || n.keepsBirth()):
		return nil
	case (k[0] == tagEntry || k[0] == tagBack) && max(h.Named, h.Automatic) == 0:
		return nil
	}
	val, had, err := t.v.Base().Get(k)
	if err != nil {
		return storage(err)
	}
	if !had {
		return nil
	}
	born, err := bornOf(t.v.Base(), k, val)
	c.had, c.old.val, c.old.born = err == nil, val, max(born, n.Purged)
	n.youngest = max(n.youngest, c.old.born)
	return err
}

// onlyMoved reports whether the Tx has moved a file's data and done nothing else to it.
func (n *inode) onlyMoved() bool {
	return n.relocated && n.Nlink > 0 && n.Version == n.was.version && !n.edited && !n.purged
}

// keepsBirth reports whether the inode's new record counts as the old one. The birth of an orphan's
// record is thus when it lost its name.
func (n *inode) keepsBirth() bool { return !n.made && (n.onlyMoved() || n.Nlink == 0 && !n.was.named) }

func (t *txn) keepImage(c *change) error {
	m, n := &c.old, c.n
	m.died = t.num
	switch {
	case m.key[0] == tagXattr && c.deleted:
		t.v.Delete(keyBorn(m.key))
	case m.key[0] == tagXattr:
		t.v.Set(keyBorn(m.key), fs.AppendUint(nil, t.num))
	case m.key[0] == tagExtent && n.onlyMoved():
		m.died = n.youngest
		if !c.deleted {
			d := fs.Decoder{B: c.val}
			t.v.Set(m.key, fs.AppendUint(fs.AppendBytes(nil, d.Bytes()), m.died))
		}
	}
	if !c.had {
		return nil
	}
	// An orphan that gets a name keeps extents that the snapshots of its nameless time see. They
	// must see its record too, or the before-images of those extents could never be moved.
	if !n.was.named && (n.Nlink == 0 || m.key[0] != tagInode) {
		m.died = n.born
	}
	p, err := holder(t.v, &t.c.History, m, n.Pinned)
	if p.hold == 0 || err != nil {
		return err
	}
	m.reclaimable = p.ino != allNamed
	if !m.reclaimable {
		t.eff.KeptFor = p.hold
	}
	if err := t.putImage(m); err != nil {
		return err
	}
	t.v.Set(keyFiled(p.hold, keyImage(m.key, m.died)), nil)
	return nil
}

func (t *txn) putImage(m *image) error {
	if err := t.countImage(m, 1); err != nil {
		return err
	}
	t.buf = append(fs.AppendBool(fs.AppendUint(t.buf[:0], m.born), m.reclaimable), m.val...)
	t.v.Set(keyImage(m.key, m.died), t.buf)
	t.eff.Copied += m.size()
	return nil
}

func (t *txn) deleteImage(m *image) error {
	t.v.Delete(keyImage(m.key, m.died))
	err := t.countImage(m, -1)
	if err == nil && m.key[0] == tagInode {
		ino := fs.Ino(number(m.key))
		err = orElse(t.dropRights(ino), t.dropOutcomesOfReaped(ino))
	}
	return err
}

// countImage counts a before-image in or out. That of an extent keeps its stripe alive like any
// extent, so collection, repair and rebalancing need not know of history.
func (t *txn) countImage(m *image, sign int64) error {
	if m.key[0] == tagExtent {
		var e fs.Extent
		if err := parse(m.key, m.val, e.Decode); err != nil {
			return err
		}
		if err := t.refer(&e, sign*e.Len); err != nil {
			return err
		}
		if e.Inline == nil {
			s, refs := t.stripes.get(e.Stripe), m.references(&e)
			s.Past += sign * refs.past
			s.Reclaimable += sign * refs.reclaimable
		}
		if sign > 0 {
			t.addUse(fs.Ino(number(m.key)), &e, m.died)
		} else {
			t.removeUse(fs.Ino(number(m.key)), &e, m.died)
		}
	}
	t.c.History.Images += uint64(sign)
	t.c.History.ImageBytes += uint64(sign * int64(m.size()))
	return nil
}

// firstKeys returns copies of up to limit keys in [lo, hi).
func firstKeys(r kv.Reader, lo, hi []byte, limit int) (keys [][]byte, err error) {
	err = scan(r, lo, hi, false, func(k, _ []byte) (bool, error) {
		keys = append(keys, bytes.Clone(k))
		return len(keys) < limit, nil
	})
	return keys, err
}

func (t *txn) trim(op *fs.Trim, r *fs.OpResult) error {
	if op.Max <= 0 || op.Max == math.MaxInt {
		return invalid("limit of %d before-images", op.Max)
	}
	released := key1(nil, tagReleased, op.Hold)
	rest, ok, err := t.v.Get(released)
	if err != nil {
		return storage(err)
	} else if !ok {
		return nil
	}
	r.ID = 1
	if t.moved >= stepBytes {
		return nil
	}
	filed, err := firstKeys(t.v, append(key1(nil, tagFiled, op.Hold), rest...), key1(nil, tagFiled, op.Hold+1), op.Max+1)
	if err != nil {
		return err
	}
	for i, k := range filed {
		if i == op.Max || t.moved >= stepBytes {
			t.v.Set(released, k[9:]) // so that the next scan need not skip the tombstones
			return nil
		}
		if err := t.trimImage(imageOfFiled(k)); err != nil {
			return err
		}
		t.v.Delete(k)
	}
	r.ID = 0
	t.v.Delete(released)
	return nil
}

// trimImage files a before-image under another hold that sees it, or deletes it.
func (t *txn) trimImage(ik []byte) error {
	m, ok, err := getImage(t.v, ik)
	t.moved += len(ik) + m.size()
	if err != nil || !ok { // it may have been purged
		return err
	}
	p, err := holder(t.v, &t.c.History, &m, math.MaxUint64)
	if err != nil {
		return err
	}
	if p.hold == 0 {
		return t.deleteImage(&m)
	}
	t.v.Set(keyFiled(p.hold, ik), nil)
	if m.reclaimable == (p.ino != allNamed) {
		return nil
	}
	if err := t.countImage(&m, -1); err != nil {
		return err
	}
	m.reclaimable = !m.reclaimable
	return t.putImage(&m)
}

// relocatePast points the extents of a file in the past to new stripes. Each keeps its key and its
// lifetime, whether it is a before-image or still part of the present file.
func (t *txn) relocatePast(op *fs.Relocate) error {
	p, err := findPast(t.v, op.Ino)
	if err != nil {
		return err
	}
	if !p.n.IsRegular() {
		return invalid("inode %d is not a regular file", op.Ino)
	}
	if err := orElse(t.addStripes(op.Stripes), t.checkExtents(op.Extents)); err != nil {
		return err
	}
	for i := range op.Extents {
		to := &op.Extents[i]
		var list []fs.Extent
		err := walkExtents(p.view, p.n.Ino, to.Off, to.End(), func(e fs.Extent) bool {
			if e.Off >= to.Off && e.End() <= to.End() {
				list = append(list, to.Slice(e.Off, e.End()))
			}
			return true
		})
		for j := 0; j < len(list) && err == nil; j++ {
			var m image
			m, _, err = view{t.v, p.at}.find(keyExtent(nil, p.n.Ino, list[j].Off))
			if err == nil {
				err = t.repoint(&m, &list[j])
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// At returns the state just before the Tx with a number. All reads of this package work on it. It
// is complete if the number is a snapshot's, except for purged files. If it is an undo record's, it
// has the attributes and content of the files that the record holds.
func At(r kv.Reader, at fs.TxNum) kv.Reader { return view{r, at} }

type view struct {
	r  kv.Reader
	at fs.TxNum
}

// find returns the before-image that the view has for a key of the tree, or else the present record
// with died 0. A record that has not changed since costs no search.
func (p view) find(key []byte) (m image, ok bool, err error) {
	if m.val, ok, err = p.r.Get(key); err != nil {
		return m, false, storage(err)
	}
	m.key = key
	if ok {
		if m.born, err = bornOf(p.r, key, m.val); err != nil || m.born < p.at {
			return m, err == nil, err
		}
	}
	ok = false
	err = scan(p.r, keyImage(key, p.at), keyImage(key, math.MaxUint64), false, func(ik, v []byte) (_ bool, err error) {
		m, err = parseImage(ik, bytes.Clone(v))
		m.key, ok = key, err == nil && m.seenAt(p.at)
		return false, err
	})
	return m, ok, err
}

// Get implements kv.Reader.
func (p view) Get(key []byte) ([]byte, bool, error) {
	if !inTree(key) {
		return p.r.Get(key)
	}
	m, ok, err := p.find(key)
	if !ok {
		return nil, false, err
	}
	return m.val, true, nil
}

// Scan implements kv.Reader for a range within one tag. It merges the records with the
// before-images; at one time, a key has at most one of either.
func (p view) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	if len(lo) == 0 || !inTree(lo) {
		return p.r.Scan(lo, hi, reverse, fn)
	}
	var failed error
	next, stop := iter.Pull(func(yield func(image) bool) { failed = p.eachImage(lo, hi, reverse, yield) })
	defer stop()
	m, ok := next()
	more := true
	imagesBefore := func(key []byte) {
		for more && ok && (key == nil || bytes.Compare(m.key, key) < 0 != reverse) {
			if m.seenAt(p.at) && bytes.Compare(m.key, lo) >= 0 {
				more = fn(m.key, m.val)
			}
			if more {
				m, ok = next()
			}
		}
	}
	err := scan(p.r, lo, hi, reverse, func(k, v []byte) (bool, error) {
		born, err := bornOf(p.r, k, v)
		imagesBefore(k)
		if more && err == nil && failed == nil && born < p.at {
			more = fn(k, v)
		}
		return more, orElse(err, failed)
	})
	if err == nil {
		imagesBefore(nil)
	}
	return orElse(err, failed)
}

// HeldBytes returns how many bytes of stripes the before-images under a hold refer to. It stops
// counting at enough. With exclusive, it leaves out the stripes that a present file may share.
func HeldBytes(r kv.Reader, hold fs.TxNum, enough int64, exclusive bool) (sum int64, err error) {
	if enough <= 0 {
		return 0, nil
	}
	lo := append(key1(nil, tagFiled, hold), tagExtent)
	err = scan(r, lo, kv.PrefixEnd(lo), false, func(k, _ []byte) (bool, error) {
		var e fs.Extent
		m, ok, err := getImage(r, imageOfFiled(k))
		err = orElse(err, parse(k, m.val, e.Decode))
		if err != nil || !ok || e.Inline != nil { // it may have been purged
			return true, err
		}
		s, err := GetStripe(r, e.Stripe)
		if !exclusive || !s.Cloned || s.Live == s.Past {
			sum += e.Len
		}
		return sum < enough, err
	})
	return sum, wrapErr("history", "", err)
}

// FileCost is what the before-images of one file's extents refer to.
type FileCost struct {
	Ino   fs.Ino
	Bytes int64  // data that several of them share counts for each
	Shown fs.Ino // an inode in the past that shows one of them, or 0
}

// Costliest returns the limit files with the most bytes in before-images, the largest first. It
// reads the before-images of all extents.
func Costliest(r kv.Reader, limit int) (top []FileCost, err error) {
	var file FileCost
	var last image
	rank := func() (err error) {
		i, _ := slices.BinarySearchFunc(top, file, func(a, b FileCost) int { return cmp.Compare(b.Bytes, a.Bytes) })
		if file.Bytes > 0 && i < limit {
			file.Shown, err = inodeShowing(r, file.Ino, last.born, last.died)
			top = slices.Insert(top, i, file)[:min(len(top)+1, limit)]
		}
		return err
	}
	err = scan(r, []byte{tagImage, tagExtent}, []byte{tagImage, tagExtent + 1}, false, func(ik, v []byte) (bool, error) {
		m, err := parseImage(ik, v)
		var e fs.Extent
		if err = orElse(err, parse(ik, m.val, e.Decode)); err != nil {
			return false, err
		}
		if ino := fs.Ino(number(m.key)); ino != file.Ino {
			err = rank()
			file = FileCost{Ino: ino}
		}
		file.Bytes, last = file.Bytes+e.Len, m
		return true, err
	})
	if err == nil {
		err = rank()
	}
	return top, wrapErr("history", "", err)
}
