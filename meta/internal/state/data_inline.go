package state

import (
	"bytes"
	"crypto/sha256"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Inline data leaves the metadata record by record, and not file by file. Each record is checked by
// its own content, so the move never depends on a file's version, and treats before-images like the
// present.

// inlineKeyOf parses the key of an extent, or of its before-image. ok is false for any other key.
func inlineKeyOf(k []byte) (key fs.InlineKey, ok bool) {
	const extentKeyLen = 1 + 2*8
	if len(k) == 1+extentKeyLen+9 && k[0] == tagImage {
		key.Died = fs.TxNum(number(k[1+extentKeyLen:]))
		k = k[1 : 1+extentKeyLen]
	}
	if len(k) != extentKeyLen || k[0] != tagExtent {
		return key, false
	}
	key.Ino = fs.Ino(number(k))
	key.Off = int64(number(k[8:]))
	return key, true
}

// EachExtentChange calls fn for each extent and before-image of one that a Tx has written or
// deleted, with the bytes of inline data that the record has now.
func EachExtentChange(delta *kv.Overlay, fn func(key fs.InlineKey, inline int)) {
	delta.Changes(func(k, v []byte, deleted bool) bool {
		key, ok := inlineKeyOf(k)
		switch {
		case ok && deleted:
			fn(key, 0)
		case ok:
			fn(key, inlineBytes(k, v))
		}
		return true
	})
}

// inlineBytes returns the length of the inline data in an extent or its before-image. A corrupt
// record, which Inspect reports, has none.
func inlineBytes(k, v []byte) int {
	if k[0] == tagImage {
		m, err := parseImage(k, v)
		if err != nil {
			return 0
		}
		v = m.val
	}
	var e fs.Extent
	e.Decode(&fs.Decoder{B: v})
	return len(e.Inline)
}

// ScanInline reads up to limit extents and before-images from the position from on, which is nil at
// first, and calls fn for those with inline data. next is where to continue, or nil at the end.
func ScanInline(r kv.Reader, from []byte, limit int, fn func(key fs.InlineKey, inline int)) (next []byte, err error) {
	err = eachExtentRecord(r, from, func(k []byte, _ *image, e *fs.Extent) bool {
		if limit == 0 {
			next = bytes.Clone(k)
			return false
		}
		limit--
		if key, ok := inlineKeyOf(k); ok && e.Inline != nil {
			fn(key, len(e.Inline))
		}
		return true
	})
	return next, wrapErr("find inline data", "", err)
}

// ReadInline returns a copy of a record's inline data, or nil if it has none.
func ReadInline(r kv.Reader, key fs.InlineKey) ([]byte, error) {
	_, e, err := getInline(r, key)
	return bytes.Clone(e.Inline), wrapErr("read inline data", "", err)
}

// getInline returns a record and its extent, which alias the reader's memory. Inline is nil if the
// record is gone, refers to a stripe, or is corrupt, which Inspect reports.
func getInline(r kv.Reader, key fs.InlineKey) (m image, e fs.Extent, err error) {
	var ok bool
	if k := keyExtent(nil, key.Ino, key.Off); key.Died == 0 {
		m, ok, err = getPresent(r, k)
	} else {
		m, ok, err = getImage(r, keyImage(k, key.Died))
	}
	if ok && err == nil {
		err = parse(m.key, m.val, extentOf(m.key, &e))
	}
	if unreadable(err) {
		return m, fs.Extent{}, err
	}
	if err != nil {
		return m, fs.Extent{}, nil
	}
	return m, e, nil
}

// moveInline implements a Move of inline data. It needs no indexes.
func (t *txn) moveInline(op *fs.Move) error {
	if t.m.NoEvents || len(t.tx.Ops) != 1 || len(op.Ranges) > 0 || len(op.Stripes) != 1 || op.Stripes[0].ID != op.To {
		return invalid("a move of inline data must be alone in its Tx, and add its stripe")
	}
	if err := t.addStripes(op.Stripes); err != nil {
		return err
	}
	list, err := t.findMovedInline(op.Inline, &op.Stripes[0])
	if err != nil {
		return err
	}

	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n].continues(&list[n-1]) && t.sameSnapshots(&list[n], &list[n-1]) {
			n++
		}
		if err := t.moveRun(list[:n]); err != nil {
			return err
		}
		list = list[n:]
	}
	t.eff.KeptFor = 0 // the Tx frees metadata, so a full disk must not refuse it
	return nil
}

// findMovedInline returns the records that still hold the data that was copied.
func (t *txn) findMovedInline(copies []fs.MovedInline, to *fs.Stripe) (list []moved, err error) {
	seen := make(map[fs.InlineKey]bool, len(copies))
	for i := range copies {
		c := &copies[i]
		if seen[c.InlineKey] {
			return nil, invalid("the extent of inode %d at %d is moved twice", c.Ino, c.Off)
		}
		seen[c.InlineKey] = true

		m, e, err := getInline(t.v, c.InlineKey)
		if err != nil {
			return nil, err
		}
		if e.Inline == nil || sha256.Sum256(e.Inline) != c.Sum {
			continue
		}
		if int64(c.ToOff)+e.Len > int64(to.Len) {
			return nil, invalid("the extent of inode %d at %d is not within stripe %d", c.Ino, c.Off, to.ID)
		}
		list = append(list, moved{m, fs.Extent{
			Off: e.Off, Len: e.Len, PG: to.PG, Stripe: to.ID, StripeLen: to.Len, StripeOff: c.ToOff,
		}})
	}
	return list, nil
}

// continues reports whether an extent of the present follows another, in its file and in the new
// stripe.
func (m *moved) continues(last *moved) bool {
	present := m.record.died == 0 && last.record.died == 0
	sameFile := number(m.record.key) == number(last.record.key)
	adjacent := m.to.Off == last.to.End() && int64(m.to.StripeOff) == int64(last.to.StripeOff)+last.to.Len
	return present && sameFile && adjacent
}

// sameSnapshots reports whether each of the newest snapshots sees both extents or neither. Merging
// across a snapshot would make a before-image of every line that a log had before it.
func (t *txn) sameSnapshots(a, b *moved) bool {
	same := func(at fs.TxNum) bool { return (a.record.born < at) == (b.record.born < at) }
	return same(t.c.History.Named) && same(t.c.History.Automatic)
}

// moveRun points records that continue each other to their copies, if possible as one extent.
func (t *txn) moveRun(run []moved) error {
	if len(run) > 1 {
		n, err := t.inode(fs.Ino(number(run[0].record.key)))
		if err != nil {
			return err
		}
		if n.Nlink > 0 && !t.isOverwritten(n.Ino) { // the records of an orphan have died already
			return t.merge(n, run)
		}
	}
	for i := range run {
		if err := t.repoint(&run[i].record, &run[i].to); err != nil {
			return err
		}
	}
	return nil
}

// isOverwritten reports whether a file's extents must keep their bounds; see Machine.Overwritten.
func (t *txn) isOverwritten(ino fs.Ino) bool { return t.m.Overwritten != nil && t.m.Overwritten(ino) }

// merge replaces a run of inline extents by one, which is as old as the youngest of them. An older
// one that a hold sees becomes a before-image, as with Relocate, but refers to the new stripe too.
func (t *txn) merge(n *inode, run []moved) error {
	n.dirty, n.changed, n.relocated = true, true, true
	n.Extents -= uint64(len(run) - 1)
	n.youngest = n.Purged
	for i := range run {
		n.youngest = max(n.youngest, run[i].record.born)
	}

	for i := range run {
		old := run[i].record
		t.v.Delete(old.key)
		t.noteRepointed(old.key)
		if t.num == 0 {
			continue
		}
		old.val = fs.AppendUint(run[i].to.Append(nil), old.born)
		old.born = max(old.born, n.Purged)
		if err := t.keepImage(&change{old: old, deleted: true, had: true, n: n}); err != nil {
			return err
		}
	}

	whole := run[0].to
	whole.Len = run[len(run)-1].to.End() - whole.Off
	val := whole.Append(nil)
	if t.num != 0 {
		val = fs.AppendUint(val, n.youngest)
	}
	t.v.Set(run[0].record.key, val)
	t.addUse(n.Ino, &whole, 0)
	return t.refer(&whole, whole.Len)
}
