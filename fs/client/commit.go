package client

import (
	"context"
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/janitor"
)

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
	if !f.c.remote() {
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
	complete := o.released || o.close && !f.c.remote() && f.mu.wrote
	announce := complete && (f.mu.wrote || f.mu.touched)
	hold := o.close && !announce && (f.mu.wrote || f.mu.touched) && !f.mu.held
	if f.mu.dirty == 0 && !announce && !hold && !f.mu.deferred.pending() {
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
		spans.drop(func(b *buffer) bool { return !slices.Contains(bufs, b) })
	}
	if op.Append = f.mu.appends && len(spans) > 0; op.Append {
		op.Base = spans[0].off
	}
	f.mu.committing, f.mu.fresh = true, false
	attrs := f.mu.deferred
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
			if applied, sure := f.checkInDoubt(ctx, op); applied {
				err = f.c.meta.Sync(ctx)
			} else if sure {
				attr, refused, err = f.proposeCommit(ctx, o.wait, op, &attrs)
			}
		}
		undecided = err != nil && fs.Undecided(err)
		if err == nil && f.c.cache != nil {
			f.c.cache.Committed(&attr, op)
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
		f.ownVersionLocked(attr.Version)
	}
	f.clearDeferredLocked()
	if f.c.o.Ragged != nil && leavesFragments(op) {
		f.c.o.Ragged(f.ino)
	}
	if f.c.o.Inlined != nil && len(op.Extents) > 0 && op.Extents[0].Inline != nil {
		f.c.o.Inlined(f.ino)
	}
	f.mu.bufs = append([]*buffer(nil), f.mu.bufs[len(bufs):]...)
	f.mu.spans.drop(func(b *buffer) bool { return slices.Contains(bufs, b) })
	for _, b := range bufs {
		b.release(f.c.budget)
	}
	if op.Held {
		f.mu.held = hold
	}
	f.invalidateLocked()
	return refused
}

// proposeCommit applies a commit, and before it, in the same Tx, what was postponed. If that is refused, as when somebody has made the file immutable
// meanwhile, it does not cost the file its bytes: they are committed without.
func (f *file) proposeCommit(ctx context.Context, wait fs.Wait, op *fs.Commit, attrs *deferredAttr) (a fs.Attr, refused, err error) {
	var res fs.Result
	if attrs.pending() {
		tx := &fs.Tx{Time: attrs.at, Cred: attrs.cred, Ops: []fs.Op{&attrs.op, op}}
		if !op.KeepTimes { // something was written since
			tx.Time = f.c.o.Clock()
		}
		res, refused = f.c.meta.Propose(ctx, tx, wait)
		if refused != nil && fs.Undecided(refused) {
			return a, nil, refused
		}
	}
	if !attrs.pending() || refused != nil {
		res, err = f.c.propose(ctx, nil, wait, op)
	}
	if n := len(res.Ops); err == nil && n > 0 {
		a = res.Ops[n-1].Attr
	}
	return a, refused, err
}

// checkInDoubt finds out what became of a commit whose session ended before there was an answer, as after a long outage. If it is sure that it was not applied, or
// makes no difference, it can be made again: the ended session cannot do that any more. Of appended bytes without a stripe nobody can tell.
func (f *file) checkInDoubt(ctx context.Context, op *fs.Commit) (applied, sure bool) {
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

// leavesFragments tells whether a commit left pieces behind that compaction may want to join: it wrote
// in the middle of a file, or beside other pieces.
func leavesFragments(op *fs.Commit) bool {
	for i := range op.Extents {
		if op.Extents[i].Off > 0 && op.Extents[i].Len < janitor.FragmentSize {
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
		b.release(f.c.budget)
	}
}
