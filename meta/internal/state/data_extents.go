package state

import (
	"cmp"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

func (t *txn) commit(op *fs.Commit, r *fs.OpResult) error {
	n, err := t.file(op.Ino)
	if err != nil {
		return err
	}
	if err := t.mayCommit(n, op); err != nil {
		return err
	}
	if op.MinSize < 0 {
		return invalid("size %d", op.MinSize)
	}
	if err := t.addStripes(op.Stripes); err != nil {
		return err
	}
	extents := op.Extents
	if op.Append && op.Base != n.Size {
		extents = shifted(extents, n.Size-op.Base)
	}
	if err := t.checkExtents(extents); err != nil {
		return err
	}
	size := max(n.Size, op.MinSize)
	for i := range extents {
		e := &extents[i]
		if err := t.overwrite(n, e.Off, e.End()); err != nil {
			return err
		}
		if err := t.add(n, e); err != nil {
			return err
		}
		size = max(size, e.End())
	}
	wrote := len(op.Extents) > 0 || size != n.Size
	n.Size = size
	if wrote && op.Append {
		n.Appended = true
	} else if wrote {
		t.endLog(n)
	}
	if wrote || op.Mtime != 0 && !op.KeepTimes {
		if err := t.dropCapability(n); err != nil {
			return err
		}
	}
	t.commitAttr(op, n, wrote)
	if op.Close {
		if err := t.unmarkCompleted(n); err != nil {
			return err
		}
	}
	r.Attr = n.Attr
	if op.Held {
		return t.hold(n, op.Close)
	}
	if op.Close {
		return t.events.emitClosed(n)
	}
	return nil
}

// hold marks a file as open for writing, so that the end of the Tx's session emits its close event.
// If done is set, it removes the mark and emits the event now.
func (t *txn) hold(n *inode, done bool) error {
	key := keyHeld(nil, t.tx.Session, n.Ino)
	value, held, err := t.v.Get(key)
	if err != nil {
		return storage(err)
	}
	if !done {
		if !held {
			t.v.Set(key, nil)
		}
		return nil
	}
	before := string(value) // see deferArrival
	t.v.Delete(key)
	return t.events.emitClosedAfterMove(n, before)
}

// shifted returns a copy of the extents with their offsets shifted.
func shifted(list []fs.Extent, by int64) []fs.Extent {
	list = slices.Clone(list)
	for i := range list {
		list[i].Off += by
	}
	return list
}

// commitAttr applies a Commit to the inode's attributes.
func (t *txn) commitAttr(op *fs.Commit, n *inode, wrote bool) {
	mode := n.Mode
	if op.KillPriv || wrote && t.tx.Check && t.tx.Cred.UID != 0 {
		mode = t.withoutPrivileges(n)
	}
	mtime, ctime := n.Mtime, n.Ctime
	switch {
	case op.KeepTimes:
	case op.Mtime != 0:
		// otherwise another session has written since; a future time was set explicitly
		if mtime < op.Mtime || mtime >= t.tx.Time {
			mtime = op.Mtime
		}
	case wrote:
		mtime = t.tx.Time
	}
	if wrote {
		n.write()
		n.Ctime = t.tx.Time
	} else if mode != n.Mode || mtime != n.Mtime {
		t.bump(n)
		n.edited = true
	}
	n.Mode, n.Mtime = mode, mtime
	if op.KeepTimes {
		n.Ctime = ctime
	}
}

// mayWrite checks for permission to write file data. A file created in the same Tx is writable, as
// if its creator still had it open.
func (t *txn) mayWrite(n *inode) error {
	if n.made || t.onlyKeepsOpen() {
		return nil
	}
	if t.tx.Check && n.protected() {
		return fs.KindPermission
	}
	return t.may(n, MayWrite)
}

// checkExtents checks that extents are sorted, do not overlap, and lie within live stripes.
func (t *txn) checkExtents(list []fs.Extent) error {
	end := int64(0)
	for i := range list {
		e := &list[i]
		switch {
		case e.Len <= 0 || e.Off < end || e.Off > math.MaxInt64-e.Len:
			return invalid("extent %d of %d bytes at %d is empty, out of order, or out of range", i, e.Len, e.Off)
		case e.Inline != nil && (int64(len(e.Inline)) != e.Len || e.Stripe != 0):
			return invalid("inline extent of %d bytes holds %d", e.Len, len(e.Inline))
		}
		end = e.End()
		if e.Inline != nil {
			continue
		}
		s, err := t.stripe(e.Stripe)
		if err == fs.KindNotFound || err == nil && s.wasDead {
			return invalid("unknown stripe %d", e.Stripe)
		}
		if err != nil {
			return err
		}
		if e.PG != s.PG || e.StripeLen != s.Len || e.Len > int64(s.Len)-int64(e.StripeOff) {
			return invalid("extent at %d is not within stripe %d", e.Off, e.Stripe)
		}
	}
	return nil
}

// add inserts an extent into a hole. The caller updates Size.
func (t *txn) add(n *inode, e *fs.Extent) error {
	if err := t.refer(e, e.Len); err != nil {
		return err
	}
	t.set(keyExtent(t.key[:0], n.Ino, e.Off), e.Append(t.buf[:0]))
	t.addUse(n.Ino, e, 0)
	n.Extents++
	n.ExtEnd = max(n.ExtEnd, e.End())
	n.Used += e.Len
	t.c.Used += uint64(e.Len)
	n.touch()
	return nil
}

// refer adds n, which may be negative, to the live bytes of an extent's stripe.
func (t *txn) refer(e *fs.Extent, n int64) error {
	if e.Inline != nil {
		return nil
	}
	s, err := t.stripe(e.Stripe)
	if err == fs.KindNotFound {
		return fs.Errorf("", fs.KindCorrupt, "", "an extent refers to stripe %d, which does not exist", e.Stripe)
	}
	if err != nil {
		return err
	}
	s.Live += n
	s.dirty = true
	return nil
}

// cut turns [off, end) into a hole and returns how many of those bytes extents covered. The caller
// updates Size.
func (t *txn) cut(n *inode, off, end int64) (covered int64, err error) {
	if n.Extents == 0 || off >= n.ExtEnd || off >= end {
		return 0, nil
	}
	list, err := t.overlapping(n, off, end)
	if err != nil {
		return 0, err
	}
	for i := range list {
		e := &list[i]
		lo, hi := max(e.Off, off), min(e.End(), end)
		covered += hi - lo
		if err := t.refer(e, lo-hi); err != nil {
			return 0, err
		}
		if e.Off < lo {
			left := e.Slice(e.Off, lo)
			t.set(keyExtent(t.key[:0], n.Ino, left.Off), left.Append(t.buf[:0]))
		} else {
			t.remove(keyExtent(t.key[:0], n.Ino, e.Off))
			t.removeUse(n.Ino, e, 0)
			n.Extents--
		}
		if e.End() > hi {
			right := e.Slice(hi, e.End())
			t.set(keyExtent(t.key[:0], n.Ino, right.Off), right.Append(t.buf[:0]))
			t.addUse(n.Ino, &right, 0)
			n.Extents++
		}
	}
	if end >= n.ExtEnd {
		n.ExtEnd = off
	}
	if n.Extents == 0 {
		n.ExtEnd = 0
	}
	n.Used -= covered
	t.c.Used -= uint64(covered)
	n.touch()
	return covered, nil
}

// overwrite is cut for a change of the content, after which the caller must call n.write. Appending
// destroys nothing, and neither does filling a hole.
func (t *txn) overwrite(n *inode, off, end int64) error {
	covered, err := t.cut(n, off, end)
	hasArrivedSince := n.Arrived != 0 && n.Arrived >= n.Overwritten
	if covered > 0 && hasArrivedSince && t.events.wants(fs.EventArrive) && t.revised() {
		err = orElse(err, t.announceDestroyed(n, maxOverwrittenParts, func() (string, error) { return t.path(n) }))
		n.Overwritten = n.Version + 1
	}
	return err
}

// overlapping returns copies of the extents that overlap [off, end), untrimmed and in order.
// Inline data is included only for extents that reach outside the range.
func (t *txn) overlapping(n *inode, off, end int64) ([]fs.Extent, error) {
	var list []fs.Extent
	err := walkExtents(t.v, n.Ino, off, end, func(e fs.Extent) bool {
		if e.Inline != nil {
			if e.Off < off || e.End() > end {
				e.Inline = append([]byte(nil), e.Inline...)
			} else {
				e.Inline = []byte{}
			}
		}
		list = append(list, e)
		return true
	})
	return list, err
}

// An operation that may be done in steps changes at most this many extents and inline bytes in one
// Tx. Inline bytes count when they are deleted too, because they may become before-images.
const (
	stepExtents = 512
	stepBytes   = 1 << 20
)

// inSteps reports whether the Tx's operation may stop early. A function's may not: its Tx is
// executed twice, and must do the same both times.
func (t *txn) inSteps() bool { return len(t.tx.Ops) == 1 && !t.m.NoEvents }

// stepBudget is what a step may still take.
type stepBudget struct{ extents, bytes int }

func (t *txn) stepBudget() stepBudget {
	return stepBudget{cmp.Or(t.m.stepExtents, stepExtents), stepBytes}
}

// take adds an extent, unless the step is full.
func (b *stepBudget) take(e *fs.Extent) bool {
	if b.extents <= 0 || b.bytes <= 0 {
		return false
	}
	b.extents--
	b.bytes -= len(e.Inline)
	return true
}

// stepEnd returns where the first step through [off, end) of a file ends.
func (t *txn) stepEnd(r kv.Reader, ino fs.Ino, off, end int64) (int64, error) {
	b, stop := t.stepBudget(), end
	err := walkExtents(r, ino, off, end, func(e fs.Extent) bool {
		if !b.take(&e) {
			stop = e.Off
		}
		return stop == end
	})
	return stop, err
}

// stepStart returns where the first step from the end of a file back to off ends.
func (t *txn) stepStart(r kv.Reader, ino fs.Ino, off int64) (int64, error) {
	b, stop := t.stepBudget(), off
	err := scan(r, keyExtent(nil, ino, off), key1(nil, tagExtent, ino+1), true, func(k, v []byte) (bool, error) {
		var e fs.Extent
		if err := parse(k, v, extentOf(k, &e)); err != nil {
			return false, err
		}
		if !b.take(&e) {
			stop = e.End()
		}
		return stop == off, nil
	})
	return stop, err
}

func (t *txn) punch(op *fs.Punch, r *fs.OpResult) error {
	n, err := t.file(op.Ino)
	if err != nil {
		return err
	}
	if err := t.mayWrite(n); err != nil {
		return err
	}
	if op.Off < 0 || op.Len <= 0 || op.Off > math.MaxInt64-op.Len {
		return invalid("range of %d bytes at %d", op.Len, op.Off)
	}
	if op.Off < n.Size {
		end := op.Off + op.Len
		if op.Step && t.inSteps() {
			if end, err = t.stepEnd(t.v, n.Ino, op.Off, end); err != nil {
				return err
			}
			r.ID = uint64(op.Off + op.Len - end)
		}
		if err := t.overwrite(n, op.Off, end); err != nil {
			return err
		}
		if err := t.wrote(n); err != nil {
			return err
		}
	}
	r.Attr = n.Attr
	return nil
}

// wrote records a change to file data: it updates the versions and times, and drops privileges.
func (t *txn) wrote(n *inode) error {
	n.write()
	t.endLog(n)
	n.Mtime, n.Ctime = t.tx.Time, t.tx.Time
	if t.tx.Check && t.tx.Cred.UID != 0 {
		n.Mode = t.withoutPrivileges(n)
	}
	return t.dropCapability(n)
}

func (t *txn) clone(op *fs.Clone, r *fs.OpResult) error {
	from, src, err := t.cloneSource(op.Src)
	if err != nil {
		return err
	}
	dst, err := t.file(op.Dst)
	if err != nil {
		return err
	}
	if err := t.mayWrite(dst); err != nil {
		return err
	}
	switch {
	case op.SrcOff < 0 || op.DstOff < 0 || op.Len < 0 || op.Len > src.Size-op.SrcOff || op.DstOff > math.MaxInt64-op.Len:
		return invalid("range of %d bytes from %d to %d", op.Len, op.SrcOff, op.DstOff)
	case src == dst && op.SrcOff < op.DstOff+op.Len && op.DstOff < op.SrcOff+op.Len:
		return invalid("the ranges overlap")
	case op.Len == 0:
		r.Attr = dst.Attr
		return nil
	}
	if op.Step && t.inSteps() {
		step := *op
		if step.Len, err = t.cloneStep(op, from, src.Ino); err != nil {
			return err
		}
		r.ID, op = uint64(op.Len-step.Len), &step
	}
	if err := t.share(op, from, src, dst); err != nil {
		return err
	}
	dst.Size = max(dst.Size, op.DstOff+op.Len)
	if err := orElse(t.wrote(dst), t.markCopy(op, src, dst)); err != nil {
		return err
	}
	r.Attr = dst.Attr
	return orElse(t.inheritSuccesses(op, src, dst), t.noteCopy(op, src, dst))
}

// cloneSource returns a file that the Tx may read, and the view that has its extents.
func (t *txn) cloneSource(ino fs.Ino) (kv.Reader, *inode, error) {
	if !ino.IsPast() {
		n, err := t.file(ino)
		if err == nil && !n.made {
			err = t.may(n, MayRead)
		}
		return t.v, n, err
	}
	p, err := findPast(t.shared(), ino)
	switch {
	case err != nil:
		return nil, nil, err
	case !p.n.IsRegular():
		return nil, nil, invalid("inode %d is not a regular file", ino)
	case t.tx.Check && !t.upgraded():
		err = p.accessAsInFormat4(t.shared(), &t.tx.Cred, MayRead)
	case t.tx.Check:
		err = p.access(t.shared(), &t.tx.Cred, MayRead, t.replay)
	}
	return p.view, p.n, err
}

// cloneStep returns how many bytes of a Clone fit into one Tx.
func (t *txn) cloneStep(op *fs.Clone, from kv.Reader, src fs.Ino) (int64, error) {
	end, err := t.stepEnd(from, src, op.SrcOff, op.SrcOff+op.Len)
	if err == nil {
		end, err = t.stepEnd(t.v, op.Dst, op.DstOff, op.DstOff+end-op.SrcOff)
	}
	return end - op.DstOff, err
}

// share replaces the destination range with the source's extents.
func (t *txn) share(op *fs.Clone, from kv.Reader, src, dst *inode) error {
	var list []fs.Extent
	end := op.SrcOff + op.Len
	err := walkExtents(from, src.Ino, op.SrcOff, end, func(e fs.Extent) bool {
		e = e.Slice(max(e.Off, op.SrcOff), min(e.End(), end))
		if e.Inline != nil {
			e.Inline = append([]byte{}, e.Inline...)
		}
		e.Off += op.DstOff - op.SrcOff
		list = append(list, e)
		return true
	})
	if err != nil {
		return err
	}
	if err := t.overwrite(dst, op.DstOff, op.DstOff+op.Len); err != nil {
		return err
	}
	for i := range list {
		e := &list[i]
		if err := t.add(dst, e); err != nil {
			return err
		}
		if e.Inline == nil && t.keepsIndexes() {
			t.stripes.get(e.Stripe).Cloned = true
		}
	}
	return nil
}

func (t *txn) relocate(op *fs.Relocate, r *fs.OpResult) error {
	if op.Ino.IsPast() {
		return t.relocatePast(op)
	}
	n, err := t.file(op.Ino)
	if err != nil {
		return err
	}
	if n.DataVersion != op.IfData || t.isOverwritten(n.Ino) {
		return fs.KindConflict
	}
	if err := t.addStripes(op.Stripes); err != nil {
		return err
	}
	if err := t.checkExtents(op.Extents); err != nil {
		return err
	}
	for i := range op.Extents {
		e := &op.Extents[i]
		covered, err := t.cut(n, e.Off, e.End())
		if err != nil {
			return err
		}
		if covered != e.Len {
			return invalid("%d of the %d bytes at %d are a hole", e.Len-covered, e.Len, e.Off)
		}
		if err := t.add(n, e); err != nil {
			return err
		}
	}
	n.changed, n.relocated = true, true // the data moved, but the version is unchanged
	r.Attr = n.Attr
	return nil
}

func (t *txn) reap(op *fs.Reap, r *fs.OpResult) error {
	if op.Max <= 0 {
		return invalid("extent limit %d is not positive", op.Max)
	}
	n, err := t.inode(op.Ino)
	if err == fs.KindNotFound || err == nil && n.Nlink > 0 {
		return nil
	}
	if err != nil {
		return err
	}
	if n.Extents > 0 {
		// Only with history do deleted bytes travel in the Tx's changes. Without it, replaying the
		// log of an earlier release must delete what that did.
		left, end := op.Max, int64(0)
		err := walkExtents(t.v, n.Ino, 0, math.MaxInt64, func(e fs.Extent) bool {
			if t.num != 0 && t.moved >= stepBytes {
				return false
			}
			left, end, t.moved = left-1, e.End(), t.moved+len(e.Inline)
			return left > 0
		})
		if err != nil {
			return err
		}
		if _, err := t.cut(n, 0, end); err != nil {
			return err
		}
		if end > 0 && t.num != 0 {
			n.Partial, n.restore = true, progress{}
		}
	}
	r.ID = n.Extents
	if n.Extents > 0 {
		return nil
	}
	if more, err := t.reapXattrs(n); more || err != nil {
		r.ID = n.Xattrs
		return err
	}
	return t.deleteInode(n)
}

// deleteInode removes the remaining records of an orphan that has no extents.
func (t *txn) deleteInode(n *inode) error {
	if err := t.dropOutcomes(n.Ino); err != nil {
		return err
	}
	if err := t.keepRights(n); err != nil {
		return err
	}
	var keys [][]byte
	if n.Xattrs > 0 {
		err := scan(t.v, key1(nil, tagXattr, n.Ino), key1(nil, tagXattr, n.Ino+1), false, func(k, _ []byte) (bool, error) {
			keys = append(keys, append([]byte(nil), k...))
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	for _, k := range keys {
		t.v.Delete(k)
	}
	t.remove(key1(t.key[:0], tagOrphan, n.Ino))
	n.gone = true
	t.c.Inodes--
	t.c.Orphans--
	return nil
}
