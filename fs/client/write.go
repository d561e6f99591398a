package client

import (
	"context"
	"math"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/session"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
	"github.com/wakefs/wakefs/fs/client/internal/writelog"
)

// Limits on a file's uncommitted data. A write that exceeds them commits it.
const (
	maxBuffers = 16           // stripes
	maxSpans   = 4096         // extents in one Tx
	maxRecords = 4 * maxSpans // writes in kept memory, which may have been overwritten
)

// write buffers p at off, or at the end of the file if atEnd is set. record may be nil.
func (h *Handle) write(ctx context.Context, p []byte, off int64, atEnd bool, record *startedRecord) error {
	f := h.f
	if len(p) == 0 {
		return nil
	}
	if !atEnd && off > fs.MaxSize-int64(len(p)) {
		return fs.E("write", fs.KindTooBig, "", nil)
	}
	if err := f.admit(ctx, off, int64(len(p)), atEnd); err != nil {
		return err
	}

	for len(p) > fs.MaxStripe {
		if err := h.writePart(ctx, p[:fs.MaxStripe], off, atEnd, nil); err != nil {
			return err
		}
		p = p[fs.MaxStripe:]
		off += fs.MaxStripe
	}
	return h.writePart(ctx, p, off, atEnd, record)
}

// writePart is write for at most fs.MaxStripe bytes, for which the smallest budget has room.
func (h *Handle) writePart(ctx context.Context, p []byte, off int64, atEnd bool, record *startedRecord) error {
	f := h.f
	if err := f.separateAppends(ctx, atEnd); err != nil {
		return err
	}
	now := f.c.o.Clock()
	off, err := h.reserveAndLock(ctx, p, off, atEnd)
	if err != nil {
		return err
	}
	f.mu.appends = atEnd && (f.mu.appends || len(f.mu.spans) == 0)
	sealed, pieces := f.writeLocked(p, off)
	records := f.mu.log.Wrote(writelog.Write{
		Request: session.NoteOf(ctx).Request, Time: now, Appends: f.mu.appends, Moved: f.mu.moved, Pieces: pieces,
	})
	if f.mu.dirty == 0 {
		f.mu.dirty = now
	}
	f.mu.mtime = now
	f.mu.keepTimes = false
	f.mu.arrival.write()
	f.setUnfinishedLocked("")
	f.mu.writes++
	f.mu.closing = false
	f.setRecordLocked(record)
	manySpans := len(f.mu.spans) > maxSpans || records > maxRecords
	manyBuffers := len(f.mu.bufs) > maxBuffers
	if len(sealed) > 0 {
		manyBuffers = len(f.mu.bufs) > f.c.stripes.Unflushed(maxBuffers)
	}
	withinRecord := f.mu.record != nil
	f.mu.Unlock()
	for _, b := range sealed {
		f.startUpload(ctx, b)
	}
	if (manySpans || manyBuffers) && !withinRecord {
		return f.commit(ctx, flushOptions{wait: fs.Accepted, stored: !manySpans})
	}
	return nil
}

// reserveAndLock acquires buffer memory for p and returns the offset to write at, with mu locked on
// success. If memory is short, it commits this file's full buffers, or else reclaims or waits for
// memory from other files.
func (h *Handle) reserveAndLock(ctx context.Context, p []byte, off int64, atEnd bool) (int64, error) {
	f := h.f
	m := f.c.budget
	have := int64(0) // bytes acquired for this write
	for {
		if atEnd {
			var err error
			if off, err = f.sizeAndLock(ctx); err != nil {
				m.Release(have)
				return 0, err
			}
			// keep the run contiguous; other appends land before or after it
			if f.mu.appends && len(f.mu.spans) > 0 {
				off = f.mu.spans.end()
			}
		} else {
			f.mu.Lock()
		}
		err := h.errLocked()
		if off > math.MaxInt64-int64(len(p)) {
			err = fs.E("write", fs.KindTooBig, "", nil)
		}
		if err != nil {
			f.mu.Unlock()
			m.Release(have)
			return 0, err
		}
		need := f.needLocked(p, off)
		if need <= have || m.TryAcquire(need-have) {
			m.Release(max(have-need, 0))
			return off, nil
		}
		full := len(f.mu.bufs) > 0 && f.mu.bufs[0] != f.mu.cur
		f.mu.Unlock()

		m.Release(have) // writers that each wait with a part of the memory would wait for each other
		have = 0
		if full {
			err = f.commit(ctx, flushOptions{wait: fs.Accepted, stored: true})
		} else if err = f.awaitMemory(ctx, need); err == nil {
			have = need
		}
		if err != nil {
			return 0, err
		}
	}
}

// awaitMemory acquires buffer memory, and commits open files to free some.
func (f *file) awaitMemory(ctx context.Context, bytes int64) error {
	waits := &f.c.stripes.Waits.Memory
	waits.Begin()
	err := f.c.budget.Acquire(ctx, bytes, func(ctx context.Context) (bool, error) { return f.c.reclaim(ctx, f) })
	waits.End(err == nil)
	return err
}

// needLocked returns the memory that writeLocked will allocate for p, in bytes.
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
		bytes += stripe.BufferSize(min(n, fs.MaxStripe))
	}
	return bytes
}

// writeLocked copies p into buffers and returns those that became full, for the caller to upload.
// pieces are the places in kept memory that it has added.
func (f *file) writeLocked(p []byte, off int64) (sealed []*buffer, pieces []writelog.Piece) {
	if s := f.inPlaceLocked(len(p), off); s != nil {
		s := s.slice(off, off+int64(len(p)))
		copy(s.bytes(), p)
		return nil, nil
	}
	for len(p) > 0 {
		if f.mu.cur == nil {
			f.mu.cur = f.c.newBuffer()
			f.mu.bufs = append(f.mu.bufs, f.mu.cur)
		}
		b := f.mu.cur
		n := min(len(p), b.room())
		pos := b.append(p[:n])
		f.mu.spans.insert(span{off: off, end: off + int64(n), buf: b, pos: pos})
		if b.block != nil {
			pieces = append(pieces, writelog.Piece{Buffer: b.block.ID(), Off: off, Pos: pos, Len: n})
		}
		p, off = p[n:], off+int64(n)
		if b.room() == 0 {
			sealed = append(sealed, f.sealLocked())
		}
	}
	return sealed, pieces
}

// sealLocked ends the writes to the current buffer, and returns it for the caller to upload.
func (f *file) sealLocked() *buffer {
	b := f.mu.cur
	b.done, f.mu.cur = make(chan struct{}), nil
	return b
}

// startUpload uploads a sealed buffer in the background, once fewer than maxUploads are running. It
// waits for that turn, unless ctx ends first, as it may during an outage.
func (f *file) startUpload(ctx context.Context, b *buffer) {
	upload := func() {
		f.upload(context.WithoutCancel(ctx), b)
		<-f.c.uploads
	}
	select {
	case f.c.uploads <- struct{}{}:
		go upload()
	case <-ctx.Done():
		go func() {
			f.c.uploads <- struct{}{}
			upload()
		}()
	}
}

// inPlaceLocked returns the span of the current buffer that covers n bytes at off, or nil.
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

// upload stores a sealed buffer as a stripe and closes b.done, which the caller has created.
func (f *file) upload(ctx context.Context, b *buffer) {
	defer close(b.done)
	up, _ := f.c.windows()
	b.err = up.Write(ctx, f.ino, len(b.data), func() error {
		id, err := f.c.newStripeID(ctx)
		if err != nil {
			return err
		}

		b.storedAt = f.c.storingNow()
		var busy bool
		b.stripe, busy, err = f.c.stripes.Write(ctx, id, fs.Owner{Ino: f.ino, Off: f.firstOff(b)}, b.data)
		b.busy = b.busy || busy
		return err
	})
}

// newStripeID returns the ID for a stripe of an open file.
func (c *Client) newStripeID(ctx context.Context) (fs.StripeID, error) {
	if c.confined() { // a node chooses it, and the leader would have to record a skipped inode number
		return 0, nil
	}
	_, id, err := stripeAllocator{c.meta, c.o.Storing}.Alloc(ctx)
	return id, err
}

// stripeAllocator is a session whose Alloc is called only for stripes, and reports them.
type stripeAllocator struct {
	fs.Meta
	storing func(fs.SessionID, fs.StripeID) // may be nil
}

// Alloc implements fs.Meta.
func (a stripeAllocator) Alloc(ctx context.Context) (fs.Ino, fs.StripeID, error) {
	ino, id, err := a.Meta.Alloc(ctx)
	if err == nil && a.storing != nil {
		a.storing(a.Session(), id)
	}
	return ino, id, err
}

// firstOff returns the file offset of the buffer's first span. It is stored with the shards as a
// diagnostic aid.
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
