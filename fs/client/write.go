package client

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// The bounds of what a file holds uncommitted; beyond them a write commits first.
const (
	maxBuffers = 16   // stripes
	maxSpans   = 4096 // extents in one Tx
)

// write puts p at off, or at the file's end with atEnd, and returns where it went.
func (f *file) write(ctx context.Context, p []byte, off int64, atEnd bool) (int64, error) {
	if len(p) == 0 {
		return off, nil
	}
	now := f.c.o.Clock()
	off, err := f.roomLock(ctx, p, off, atEnd)
	if err != nil {
		return 0, err
	}
	f.mu.appends = atEnd && (f.mu.appends || len(f.mu.spans) == 0)
	sealed := f.writeLocked(p, off)
	if f.mu.dirty == 0 {
		f.mu.dirty = now
	}
	f.mu.mtime, f.mu.keepTimes, f.mu.wrote = now, false, true
	manySpans, manyBuffers := len(f.mu.spans) > maxSpans, len(f.mu.bufs) > maxBuffers
	f.mu.Unlock()
	for _, b := range sealed {
		f.c.uploads <- struct{}{}
		go func() {
			f.upload(context.WithoutCancel(ctx), b)
			<-f.c.uploads
		}()
	}
	if manySpans || manyBuffers {
		return off, f.commit(ctx, flushOptions{wait: fs.Accepted, stored: !manySpans})
	}
	return off, nil
}

// roomLock returns where p goes, with mu locked and memory taken for it. While there is none, what is full of this file is committed,
// or others are waited for.
func (f *file) roomLock(ctx context.Context, p []byte, off int64, atEnd bool) (int64, error) {
	m := f.c.memory
	have := int64(0) // taken for this write
	for {
		if atEnd {
			var err error
			if off, err = f.sizeLock(ctx); err != nil {
				m.give(have)
				return 0, err
			}
			if f.mu.appends && len(f.mu.spans) > 0 { // what others append meanwhile comes before or behind, not between
				off = f.mu.spans.end()
			}
		} else {
			f.mu.Lock()
		}
		if off > math.MaxInt64-int64(len(p)) {
			f.mu.Unlock()
			m.give(have)
			return 0, fs.E("write", fs.KindTooBig, "", nil)
		}
		need := f.needLocked(p, off)
		if need <= have || m.try(need-have) {
			m.give(max(have-need, 0))
			return off, nil
		}
		full := len(f.mu.bufs) > 0 && f.mu.bufs[0] != f.mu.cur
		f.mu.Unlock()
		var err error
		if full {
			err = f.commit(ctx, flushOptions{wait: fs.Accepted, stored: true})
		} else if err = m.take(ctx, need-have, f.c.relieve); err == nil {
			have = need
		}
		if err != nil {
			m.give(have)
			return 0, err
		}
	}
}

// needLocked is how much memory writeLocked is going to take for p.
func (f *file) needLocked(p []byte, off int64) (bytes int64) {
	if f.inPlaceLocked(len(p), off) != nil {
		return 0
	}
	n := len(p)
	if f.mu.cur != nil {
		fits := min(n, f.mu.cur.room())
		bytes, n = f.mu.cur.growth(fits), n-fits
	}
	for ; n > 0; n -= min(n, fs.MaxStripe) {
		bytes += sizeFor(min(n, fs.MaxStripe))
	}
	return bytes
}

// writeLocked copies p into buffers and returns those that became full, for the caller to store.
func (f *file) writeLocked(p []byte, off int64) (sealed []*buffer) {
	if s := f.inPlaceLocked(len(p), off); s != nil {
		s := s.slice(off, off+int64(len(p)))
		copy(s.bytes(), p)
		return nil
	}
	for len(p) > 0 {
		if f.mu.cur == nil {
			f.mu.cur = newBuffer(min(len(p), fs.MaxStripe))
			f.mu.bufs = append(f.mu.bufs, f.mu.cur)
		}
		b := f.mu.cur
		n := min(len(p), b.room())
		pos := b.append(p[:n])
		f.mu.spans.insert(span{off: off, end: off + int64(n), buf: b, pos: pos})
		p, off = p[n:], off+int64(n)
		if b.room() == 0 {
			b.done = make(chan struct{})
			sealed = append(sealed, b)
			f.mu.cur = nil
		}
	}
	return sealed
}

// inPlaceLocked returns the span of the current buffer that covers n bytes at off, nil if there is none.
func (f *file) inPlaceLocked(n int, off int64) *span {
	i := f.mu.spans.after(off)
	if i == len(f.mu.spans) || f.mu.cur == nil {
		return nil
	}
	if s := &f.mu.spans[i]; s.buf == f.mu.cur && s.off <= off && s.end >= off+int64(n) {
		return s
	}
	return nil
}

// upload stores a sealed buffer as a stripe. done is made.
func (f *file) upload(ctx context.Context, b *buffer) {
	defer close(b.done)
	_, id, err := f.c.meta.Alloc(ctx)
	if err != nil {
		b.err = err
		return
	}
	var busy bool
	b.stripe, busy, b.err = f.c.stripes.Write(ctx, id, fs.Owner{Ino: f.ino, Off: f.firstOff(b)}, b.data)
	b.busy = b.busy || busy
}

// firstOff is the file offset of the first span in the buffer, for people who look at shards.
func (f *file) firstOff(b *buffer) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.mu.spans {
		if s.buf == b {
			return s.off
		}
	}
	return 0
}

// flushOptions say what a commit is for.
type flushOptions struct {
	wait     fs.Wait
	close    bool // a writer closes: announce the file as complete if something was written into it
	released bool // the last writer has closed: announce it even if nothing was written into it
	sync     bool // with nothing to commit, wait until what was accepted is committed
	stored   bool // only the full buffers that are on disks already, at least one: for memory's sake
}

// commit stores what was written and makes it part of the file, in one Tx. With
// nothing to do it does nothing. After an error the writes are still there and can be committed again.
func (f *file) commit(ctx context.Context, o flushOptions) error {
	if !f.c.distant() {
		return f.commitNow(ctx, o)
	}
	// A caller that is killed while the cluster is away must not leave it open whether the Tx was applied: what is appended would be
	// there twice after the next one.
	done := make(chan error, 1)
	go func() {
		done <- f.commitNow(context.WithoutCancel(ctx), o)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *file) commitNow(ctx context.Context, o flushOptions) error {
	f.flush.Lock()
	defer f.flush.Unlock()

	f.mu.Lock()
	complete := o.released || o.close && !f.c.distant() && f.mu.wrote
	announce := complete && (f.mu.wrote || f.mu.touched)
	hold := o.close && !announce && (f.mu.wrote || f.mu.touched) && !f.mu.held
	if f.mu.dirty == 0 && !announce && !hold && !f.mu.postponed.any() {
		// Another commit, which we may have waited for, took the writes along. An empty file too is there after a crash; with something to commit
		// that is durable with it, as all that the session did before.
		sync := o.sync || o.wait == fs.Committed && (f.mu.unsynced || o.close && f.mu.touched)
		f.mu.unsynced = f.mu.unsynced && !sync
		f.mu.Unlock()
		if !sync {
			return nil
		}
		err := f.c.meta.Sync(ctx)
		if err != nil {
			f.mu.Lock()
			f.mu.unsynced = true
			f.mu.Unlock()
		}
		return err
	}
	op := &fs.Commit{Ino: f.ino, Mtime: f.mu.mtime, Close: announce, KeepTimes: f.mu.keepTimes || f.mu.dirty == 0, Held: hold || announce && f.mu.held}
	bufs := f.mu.bufs[:len(f.mu.bufs):len(f.mu.bufs)]
	spans := append(spanMap(nil), f.mu.spans...)
	if o.stored {
		if bufs = f.storedLocked(); len(bufs) == 0 {
			f.mu.Unlock()
			return nil
		}
		spans.drop(func(b *buffer) bool { return !contains(bufs, b) })
	}
	if op.Append = f.mu.appends && len(spans) > 0; op.Append {
		op.Base = spans[0].off
	}
	f.mu.committing, f.mu.fresh = true, false
	attrs := f.mu.postponed
	saved := struct {
		dirty          int64
		wrote, touched bool
	}{f.mu.dirty, f.mu.wrote, f.mu.touched}
	if !o.stored {
		f.mu.cur, f.mu.dirty = nil, 0
	}
	if announce {
		f.mu.wrote, f.mu.touched = false, false
	}
	f.mu.Unlock()

	err := f.store(ctx, op, bufs, spans)
	undecided := false
	var refused error // the attributes that were postponed
	var attr fs.Attr
	if err == nil {
		attr, refused, err = f.proposeCommit(ctx, o.wait, op, &attrs)
		if fs.KindOf(err) == fs.KindTimeout && ctx.Err() == nil {
			if applied, sure := f.applied(ctx, op); applied {
				err = f.c.meta.Sync(ctx)
			} else if sure {
				attr, refused, err = f.proposeCommit(ctx, o.wait, op, &attrs)
			}
		}
		undecided = err != nil && fs.Undecided(err)
		if err == nil && f.c.kept != nil {
			f.c.kept.wrote(&attr, op)
		}
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.committing = false
	if err != nil {
		f.mu.undecided = f.mu.undecided || undecided
		f.mu.dirty = saved.dirty
		f.mu.wrote, f.mu.touched = f.mu.wrote || saved.wrote, f.mu.touched || saved.touched
		return err
	}
	f.mu.unsynced = o.wait != fs.Committed
	if len(op.Extents) > 0 {
		f.madeLocked(attr.Version)
	}
	f.settledLocked()
	if f.c.o.Ragged != nil && ragged(op) {
		f.c.o.Ragged(f.ino)
	}
	if f.c.o.Inlined != nil && len(op.Extents) > 0 && op.Extents[0].Inline != nil {
		f.c.o.Inlined(f.ino)
	}
	f.mu.bufs = append([]*buffer(nil), f.mu.bufs[len(bufs):]...)
	f.mu.spans.drop(func(b *buffer) bool { return contains(bufs, b) })
	for _, b := range bufs {
		b.release(f.c.memory)
	}
	if op.Held {
		f.mu.held = hold
	}
	f.invalidateLocked()
	return refused
}

// proposeCommit applies a commit, and before it, in the same Tx, what was postponed. If that is refused, as when somebody has made the file immutable
// meanwhile, it does not cost the file its bytes: they are committed without.
func (f *file) proposeCommit(ctx context.Context, wait fs.Wait, op *fs.Commit, attrs *postponed) (a fs.Attr, refused, err error) {
	var res fs.Result
	if attrs.any() {
		tx := &fs.Tx{Time: attrs.at, Cred: attrs.cred, Ops: []fs.Op{&attrs.op, op}}
		if !op.KeepTimes { // something was written since
			tx.Time = f.c.o.Clock()
		}
		res, refused = f.c.meta.Propose(ctx, tx, wait)
		if refused != nil && fs.Undecided(refused) {
			return a, nil, refused
		}
	}
	if !attrs.any() || refused != nil {
		res, err = f.c.propose(ctx, nil, wait, op)
	}
	if n := len(res.Ops); err == nil && n > 0 {
		a = res.Ops[n-1].Attr
	}
	return a, refused, err
}

// applied finds out what became of a commit whose session ended before there was an answer, as after a long outage. If it is sure that it was not applied, or
// makes no difference, it can be made again: the ended session cannot do that any more. Of appended bytes without a stripe nobody can tell.
func (f *file) applied(ctx context.Context, op *fs.Commit) (applied, sure bool) {
	if len(op.Stripes) == 0 {
		return false, !op.Append
	}
	_, extents, err := f.c.meta.Extents(ctx, f.ino, 0, fs.MaxSize)
	applied = slices.ContainsFunc(extents, func(e fs.Extent) bool { return e.Inline == nil && e.Stripe == op.Stripes[0].ID })
	return applied, err == nil
}

// storedLocked returns the full buffers from the first on that are stored, or else the first alone.
func (f *file) storedLocked() []*buffer {
	n := 0
	for n < len(f.mu.bufs) && f.mu.bufs[n] != f.mu.cur && (n == 0 || f.mu.bufs[n].isDone()) {
		n++
	}
	return f.mu.bufs[:n:n]
}

// ragged tells whether a commit left pieces behind that compaction may want to join: it wrote
// in the middle of a file, or beside other pieces.
func ragged(op *fs.Commit) bool {
	for i := range op.Extents {
		if op.Extents[i].Off > 0 && op.Extents[i].Len < fragment {
			return true
		}
	}
	return false
}

func contains(bufs []*buffer, b *buffer) bool {
	for _, x := range bufs {
		if x == b {
			return true
		}
	}
	return false
}

// store makes the buffers durable and fills in the Commit's extents and stripes.
func (f *file) store(ctx context.Context, op *fs.Commit, bufs []*buffer, spans spanMap) error {
	if len(bufs) == 1 && bufs[0].done == nil && len(bufs[0].data) <= f.c.o.InlineMax {
		for i := range spans {
			s := &spans[i]
			op.Extents = append(op.Extents, fs.Extent{Off: s.off, Len: s.end - s.off, Inline: s.bytes()})
		}
		return nil
	}
	var errs error
	var kinds []fs.Kind // full disks have one reason for all buffers
	for _, b := range bufs {
		if b.done != nil {
			select {
			case <-b.done:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if b.done == nil || b.err != nil { // or it failed before: once more, for this caller
			b.done = make(chan struct{})
			f.upload(ctx, b)
		}
		if k := fs.KindOf(b.err); b.err != nil && !slices.Contains(kinds, k) {
			errs, kinds = errors.Join(errs, b.err), append(kinds, k)
		}
	}
	if errs != nil {
		return errs
	}
	used := make(map[*buffer]bool, len(bufs))
	for i := range spans {
		s := &spans[i]
		st := &s.buf.stripe
		used[s.buf] = true
		op.Extents = append(op.Extents, fs.Extent{
			Off: s.off, Len: s.end - s.off, PG: st.PG, Stripe: st.ID, StripeLen: st.Len, StripeOff: uint32(s.pos),
		})
	}
	for _, b := range bufs {
		if used[b] {
			op.Stripes = append(op.Stripes, b.stripe)
		} else if !f.isUndecided() { // overwritten before it was ever committed
			_ = f.c.stripes.Delete(ctx, b.stripe) // the sweep finds what stays
		}
	}
	return nil
}

// discard forgets all uncommitted writes. flush is held.
func (f *file) discard(ctx context.Context) {
	f.mu.Lock()
	bufs, undecided := f.mu.bufs, f.mu.undecided
	f.mu.bufs, f.mu.cur, f.mu.spans, f.mu.dirty = nil, nil, nil, 0
	f.mu.Unlock()
	for _, b := range bufs {
		if b.done != nil {
			select {
			case <-b.done:
			case <-ctx.Done(): // nobody waits for the cluster any more
				continue
			}
			if b.err == nil && !undecided {
				_ = f.c.stripes.Delete(ctx, b.stripe) // the sweep finds what stays
			}
		}
		b.release(f.c.memory)
	}
}
