package segment

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// appendLog appends records to the newest segment. Writes are serialized, so records reach the file
// in offset order. Syncs use group commit.
type appendLog struct {
	s     *Store       // immutable
	spare atomic.Int64 // bytes that are preallocated in cur

	mu     sync.Mutex
	cur    *tail   // nil until the first append
	active []*tail // cur, and sealed segments with records that are not indexed yet
	nextID uint32
	closed bool

	indexedOne sync.Cond // on mu; signals that a record is no longer pending
}

// tail is a segment being written.
type tail struct {
	h   *handle // immutable
	id  uint32  // immutable
	gen uint64  // immutable

	// Guarded by appendLog.mu.
	off      int64           // where the next record goes
	alloc    int64           // end of the preallocated space
	pending  map[int64]int64 // the lengths of the records that are not indexed yet, by offset
	poisoned bool            // a write or sync failed, so nothing more may be appended
	sealed   bool
	prezero  prezeroer

	written atomic.Int64 // off after the last complete write

	sync struct {
		sync.Mutex
		cond    *sync.Cond
		running bool
		done    int64 // durable up to here
		err     error // sticky
	}
}

// append writes a prepared record and waits until it is durable. The caller must add it to the
// index and then call indexed.
func (l *appendLog) append(ctx context.Context, w *writer, h *header) (*tail, int64, error) {
	t, off, err := l.write(ctx, w, h, claimOf(ctx))
	if err != nil {
		return nil, 0, err
	}
	if err := l.wait(t, off+recordLen(h.length)); err != nil {
		l.indexed(t, off)
		return nil, 0, err
	}
	return t, off, nil
}

// write writes a record without syncing it.
func (l *appendLog) write(ctx context.Context, w *writer, h *header, c claim) (*tail, int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return nil, 0, contextError(err)
	}
	need := recordLen(h.length)
	t, err := l.roomLocked(need, c)
	if err != nil {
		return nil, 0, err
	}
	h.gen = t.gen
	h.encode(w.head[:])
	off := t.off
	if err = t.prezero.beforeWrite(t.h.f, off, need, t.alloc); err == nil {
		err = t.h.f.WriteV(w.bufs, off)
	}
	if err != nil {
		// Running out of space is harmless: the next record overwrites the partial one. After any
		// other error the file cannot be trusted.
		if !errors.Is(err, fs.KindNoSpace) {
			t.poisoned = true
		}
		return nil, 0, l.s.diskError(err)
	}
	t.off += need
	t.written.Store(t.off)
	t.pending[off] = need
	l.spare.Store(t.alloc - t.off)
	l.s.ix.setStat(t.id, func(st *segStat) { st.used, st.pending = st.used+need, st.pending+need })
	return t, off, nil
}

// indexed records that the record at off is in the index, or never will be.
func (l *appendLog) indexed(t *tail, off int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.s.ix.setStat(t.id, func(st *segStat) { st.pending -= t.pending[off] })
	delete(t.pending, off)
	l.indexedOne.Broadcast()
}

// wait blocks until everything before end is durable. It implements group commit without a
// background goroutine: the first waiter syncs on behalf of all.
func (l *appendLog) wait(t *tail, end int64) error {
	g := &t.sync
	g.Lock()
	for g.done < end && g.err == nil {
		if g.running {
			g.cond.Wait()
			continue
		}
		g.running = true
		g.Unlock()
		target := t.written.Load()
		err := l.syncTail(t)
		g.Lock()
		g.running = false
		if err != nil {
			g.err = err
		} else {
			g.done = target
		}
		g.cond.Broadcast()
	}
	err := g.err
	if g.done >= end {
		err = nil
	}
	g.Unlock()
	return err
}

// syncTail syncs the segment and checks that it is still linked, because syncing a file in a
// removed directory succeeds but preserves nothing.
func (l *appendLog) syncTail(t *tail) error {
	err := t.h.f.Sync()
	l.s.counters.syncs.Add(1)
	if err == nil {
		var info disk.Info
		if info, err = t.h.f.Stat(); err == nil && info.Links == 0 {
			err = fs.Errorf("sync segment", fs.KindUnavailable, segmentName(t.id), "the file was removed while in use")
			l.s.Fail(err)
		}
	}
	if err == nil {
		err = l.s.fsys.Check()
	}
	if err == nil {
		return nil
	}
	l.mu.Lock()
	t.poisoned = true
	l.mu.Unlock()
	return l.s.diskError(err)
}

// roomLocked returns a segment that has room for n more bytes.
func (l *appendLog) roomLocked(n int64, c claim) (*tail, error) {
	if l.closed {
		return nil, errClosed
	}
	if t := l.cur; t != nil && (t.poisoned || (t.off+n > l.s.space.Load().segment && t.off > headerLen)) {
		l.sealLocked(t)
	}
	if l.cur == nil {
		if err := l.openLocked(n, c); err != nil {
			return nil, l.s.diskError(err)
		}
	}
	if err := l.allocLocked(l.cur, n, c); err != nil {
		return nil, l.s.diskError(err)
	}
	return l.cur, nil
}

// allocLocked preallocates space for n more bytes. This is where a full disk is detected.
func (l *appendLog) allocLocked(t *tail, n int64, c claim) error {
	need := t.off + n
	if need <= t.alloc {
		return nil
	}
	b := l.s.space.Load()
	step := min(cmp.Or(l.s.opts.Preallocate, b.segment/4), b.room(ordinary)/64)
	want := min(max(need, t.alloc+step), max(need, b.segment))
	for _, to := range []int64{want, need} {
		if err := l.s.spaceFor(to-t.alloc, c); err != nil {
			if to == need {
				return err
			}
			continue
		}
		err := t.h.f.Preallocate(t.alloc, to-t.alloc)
		if err == nil {
			t.alloc = to
			l.s.noteSpace()
			return nil
		}
		if !errors.Is(err, fs.KindNoSpace) || to == need {
			return err
		}
	}
	return nil
}

// sealLocked closes a segment to further appends. Writers that are waiting for its sync still get
// it.
func (l *appendLog) sealLocked(t *tail) {
	t.sealed = true
	l.cur = nil
	l.spare.Store(0)
	l.s.ix.setStat(t.id, func(st *segStat) { st.open = false })
	if !t.poisoned && t.alloc > t.off {
		// This only frees preallocated space. If it fails, compaction reclaims it.
		if err := t.h.f.Truncate(t.off); err != nil {
			l.s.opts.Logger.Warn("cannot trim segment", "segment", segmentName(t.id), "err", err)
		}
		l.s.noteSpace()
	}
	l.s.wake()
}

// openLocked creates a new segment, and makes its directory entry durable before any record is
// written.
func (l *appendLog) openLocked(n int64, c claim) error {
	if err := l.s.spaceFor(pageLen+n, c); err != nil {
		return err
	}
	if err := l.s.fsys.Check(); err != nil { // leave no segment in a directory that was emptied
		return err
	}
	id := l.nextID
	gen, err := l.s.random64()
	if err != nil {
		return err
	}
	f, err := l.s.fsys.OpenFile(segmentName(id), disk.ReadWrite|disk.Create|disk.Exclusive)
	if err != nil {
		return err
	}
	l.nextID++
	fh := fileHeader{id: id, gen: gen, server: l.s.uuid, created: l.s.opts.Now()}
	if _, err = f.WriteAt(fh.encode(), 0); err == nil {
		if err = f.Sync(); err == nil {
			err = l.s.fsys.SyncDir(".")
		}
	}
	if err != nil {
		f.Close() // keep the first error
		if rerr := l.s.fsys.Remove(segmentName(id)); rerr != nil {
			l.s.opts.Logger.Warn("cannot remove unused segment", "segment", segmentName(id), "err", rerr)
		}
		return err
	}
	l.s.ix.setStat(id, func(st *segStat) { *st = segStat{gen: gen, pos: headerLen, open: true} })
	l.adoptLocked(l.s.handles.add(id, f), gen, headerLen)
	return nil
}

// adoptLocked makes a segment the current one, appending at off.
func (l *appendLog) adoptLocked(h *handle, gen uint64, off int64) {
	t := &tail{h: h, id: h.id, gen: gen, off: off, alloc: off, pending: make(map[int64]int64)}
	t.sync.cond = sync.NewCond(&t.sync)
	t.sync.done = off
	t.written.Store(off)
	l.cur = t
	l.active = append(l.active, t)
}

// positions returns how far each active segment is indexed, and releases sealed segments that are
// fully indexed.
func (l *appendLog) positions() positions {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := make(positions, len(l.active))
	rest := l.active[:0]
	for _, t := range l.active {
		pos := t.off
		for off := range t.pending {
			pos = min(pos, off)
		}
		p[t.id] = pos
		if t.sealed && len(t.pending) == 0 {
			l.s.handles.release(t.h)
			continue
		}
		rest = append(rest, t)
	}
	clear(l.active[len(rest):])
	l.active = rest
	return p
}

// seal seals a segment if it is the current one, and waits until all its records are indexed.
func (l *appendLog) seal(id uint32) error {
	l.mu.Lock()
	if l.cur != nil && l.cur.id == id {
		l.sealLocked(l.cur)
	}
	var t *tail
	if i := slices.IndexFunc(l.active, func(t *tail) bool { return t.id == id }); i >= 0 {
		t = l.active[i]
	}
	for t != nil && len(t.pending) > 0 {
		l.indexedOne.Wait()
	}
	l.mu.Unlock()
	return l.s.failed()
}

// close seals the current segment. No append may be in flight.
func (l *appendLog) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	t := l.cur
	if t == nil {
		return nil
	}
	l.cur, t.sealed = nil, true
	if t.poisoned || l.s.failed() != nil {
		return nil
	}
	if err := t.h.f.Truncate(t.off); err != nil {
		return err
	}
	return t.h.f.Sync()
}
