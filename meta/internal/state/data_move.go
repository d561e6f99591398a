package state

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

func (t *txn) move(op *fs.Move, r *fs.OpResult) error {
	if len(op.Inline) > 0 && t.revised() {
		return t.moveInline(op)
	}
	if t.m.NoEvents {
		return fs.KindUnsupported
	}
	if err := t.addStripes(op.Stripes); err != nil {
		return err
	}
	to, err := t.stripe(op.To)
	if err == fs.KindNotFound || err == nil && to.wasDead {
		return fs.Errorf("", fs.KindConflict, "", "stripe %d is no longer in use", op.To)
	}
	if err != nil {
		return err
	}
	if err := checkMovedRanges(op.Ranges, &to.Stripe); err != nil {
		return err
	}
	left := t.stepBudget().extents
	for ranges := op.Ranges; len(ranges) > 0; {
		n := 1
		for n < len(ranges) && ranges[n].From == ranges[0].From {
			n++
		}
		list, err := t.findMoved(ranges[:n], &to.Stripe, left+1)
		if err != nil {
			return err
		}
		for i := range list {
			if left == 0 {
				r.ID = 1
				return nil
			}
			if err := t.repoint(&list[i].record, &list[i].to); err != nil {
				return err
			}
			to.Cloned = to.Cloned || t.stripes.get(ranges[0].From).Cloned
			left--
		}
		ranges = ranges[n:]
	}
	return nil
}

func checkMovedRanges(ranges []fs.MovedRange, to *fs.Stripe) error {
	var last fs.MovedRange
	for i, r := range ranges {
		ordered := r.From > last.From || r.From == last.From && int64(r.Off) >= last.End()
		fits := int64(r.ToOff)+int64(r.Len) <= int64(to.Len)
		if !ordered || !fits || r.Len == 0 || r.From == to.ID {
			return invalid("range %d is empty, out of order, or not copied into stripe %d", i, to.ID)
		}
		last = r
	}
	return nil
}

// moved is an extent or a before-image, and what replaces its extent.
type moved struct {
	record image
	to     fs.Extent
}

// findMoved returns up to limit references that lie within the ranges, which are those of one
// stripe. A reference outside them was committed after the copy was planned, and stays.
func (t *txn) findMoved(ranges []fs.MovedRange, to *fs.Stripe, limit int) (list []moved, err error) {
	err = eachUseOf(t.v, ranges[0].From, func(m *image, e *fs.Extent) bool {
		i, exact := slices.BinarySearchFunc(ranges, e.StripeOff, func(r fs.MovedRange, off uint32) int {
			return cmp.Compare(r.Off, off)
		})
		if !exact {
			i--
		}
		if i >= 0 && int64(e.StripeOff)+e.Len <= ranges[i].End() {
			list = append(list, moved{*m, fs.Extent{
				Off: e.Off, Len: e.Len, PG: to.PG, Stripe: to.ID, StripeLen: to.Len,
				StripeOff: ranges[i].ToOff + (e.StripeOff - ranges[i].Off),
			}})
		}
		return len(list) < limit
	})
	return list, err
}

// repoint replaces the extent in a before-image or, if m.died is 0, in a present record with e. The
// record keeps its key and its lifetime, so history does not notice.
func (t *txn) repoint(m *image, e *fs.Extent) error {
	val := e.Append(nil)
	if t.num != 0 {
		val = fs.AppendUint(val, m.born)
	}
	if m.died != 0 {
		if err := t.countImage(m, -1); err != nil {
			return err
		}
		m.val = val
		return t.putImage(m)
	}
	ino := fs.Ino(number(m.key))
	if t.v.Changed(m.key) && !t.journal.repointed[string(m.key)] {
		return invalid("the extent of inode %d at %d is moved twice", ino, e.Off)
	}
	n, err := t.inode(ino)
	if err != nil {
		return err
	}
	var old fs.Extent
	if err := parse(m.key, m.val, old.Decode); err != nil {
		return err
	}
	n.changed = true
	t.noteRepointed(m.key)
	t.v.Set(m.key, val)
	t.removeUse(ino, &old, 0)
	t.addUse(ino, e, 0)
	return orElse(t.refer(&old, -old.Len), t.refer(e, e.Len))
}

// noteRepointed exempts the key of an extent from keepImages.
func (t *txn) noteRepointed(key []byte) {
	if t.journal.repointed == nil {
		t.journal.repointed = map[string]bool{}
	}
	t.journal.repointed[string(key)] = true
}
