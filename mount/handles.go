package mount

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// open is what the kernel's file handle number stands for.
type open struct {
	file   *client.Handle // or
	dir    *client.Dir
	rest   atomic.Bool // a writer's descriptor was closed, and nothing was written since
	direct atomic.Bool // it has FOPEN_DIRECT_IO
}

func (o *open) writes() bool { return o.file != nil && o.file.Flags()&client.Write != 0 }

// handles is the table of the kernel's file handles.
type handles struct {
	next atomic.Uint64
	mu   sync.RWMutex
	m    map[uint64]*open

	writing map[fs.Ino][]*open
	reading map[fs.Ino]int           // handles that cannot write
	handing map[fs.Ino]chan struct{} // files whose content the kernel is being given; closed when that has ended
}

func (h *handles) init() {
	h.m, h.writing, h.reading = make(map[uint64]*open), make(map[fs.Ino][]*open), make(map[fs.Ino]int)
	h.handing = make(map[fs.Ino]chan struct{})
}

func (h *handles) add(o *open) uint64 {
	fh := h.next.Add(1)
	h.mu.Lock()
	h.m[fh] = o
	switch {
	case o.writes():
		h.writing[o.file.Ino()] = append(h.writing[o.file.Ino()], o)
	case o.file != nil:
		h.reading[o.file.Ino()]++
	}
	h.mu.Unlock()
	return fh
}

// handOver tells whether a file has one handle, which cannot write. Then whoever opens it waits until done is called.
func (h *handles) handOver(ino fs.Ino) (done func(), ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.reading[ino] != 1 || len(h.writing[ino]) > 0 || h.handing[ino] != nil {
		return nil, false
	}
	end := make(chan struct{})
	h.handing[ino] = end
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.handing, ino)
		close(end)
	}, true
}

// handedOver waits until the kernel has what it is being given of a file, or ctx ends.
func (h *handles) handedOver(ctx context.Context, ino fs.Ino) {
	h.mu.RLock()
	end := h.handing[ino]
	h.mu.RUnlock()
	if end == nil {
		return
	}
	select {
	case <-end:
	case <-ctx.Done():
	}
}

// written tells whether somebody is writing the file.
func (h *handles) written(ino fs.Ino) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return slices.ContainsFunc(h.writing[ino], func(o *open) bool { return !o.rest.Load() })
}

// writers is how many handles may write the file.
func (h *handles) writers(ino fs.Ino) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.writing[ino])
}

// readers is how many handles can only read the file.
func (h *handles) readers(ino fs.Ino) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.reading[ino]
}

// get returns a handle, or nil if the kernel made the number up.
func (h *handles) get(fh uint64) *open {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.m[fh]
}

func (h *handles) file(fh uint64) *client.Handle {
	if o := h.get(fh); o != nil {
		return o.file
	}
	return nil
}

func (h *handles) remove(fh uint64) *open {
	h.mu.Lock()
	defer h.mu.Unlock()
	o := h.m[fh]
	delete(h.m, fh)
	if o == nil || o.file == nil {
		return o
	}
	ino := o.file.Ino()
	if !o.writes() {
		if h.reading[ino]--; h.reading[ino] == 0 {
			delete(h.reading, ino)
		}
	} else {
		if list := slices.DeleteFunc(h.writing[ino], func(w *open) bool { return w == o }); len(list) > 0 {
			h.writing[ino] = list
		} else {
			delete(h.writing, ino)
		}
	}
	return o
}

// told remembers what the kernel was last told of an inode, for as many as there
// are places; a forgotten one only costs a cache that is dropped in vain.
type told struct {
	places [1 << 14]struct {
		mu      sync.Mutex
		ino     fs.Ino
		version fs.Version // of the attributes
		data    fs.Version // of the pages that it may have cached; 0: unknown
		opened  time.Time  // when it was told so, with the answer to an open: it may still have older ones then

		// The size of the file as the kernel knows it, and the one before if it may not have heard yet; else -1. Size is 0
		// if it may know any.
		size, before int64
	}
}

// attr notes that the kernel is being told these attributes. Known tells whether it may have had others of the inode.
func (t *told) attr(a *fs.Attr, known bool) {
	p := &t.places[uint64(a.Ino)%uint64(len(t.places))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino != a.Ino {
		p.ino, p.data, p.version, p.size, p.before = a.Ino, 0, a.Version, a.Size, -1
		if known {
			p.size = 0
		}
		return
	}
	p.version = a.Version
	if p.size != a.Size {
		p.before, p.size = p.size, a.Size
	}
}

// emptied notes that the kernel takes the file to be empty: it was opened with O_TRUNC.
func (t *told) emptied(ino fs.Ino) {
	p := &t.places[uint64(ino)%uint64(len(t.places))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino == ino {
		p.size, p.before = 0, -1
	}
}

// wrote notes where a write ended that the kernel is being told to have succeeded.
func (t *told) wrote(ino fs.Ino, end int64, atEnd bool) {
	p := &t.places[uint64(ino)%uint64(len(t.places))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino != ino {
		return
	}
	p.size, p.before = max(p.size, end), -1
	if atEnd { // which the kernel believes to be there
		p.before = end
	}
}

// appends tells whether a write at off through an O_APPEND descriptor is one to the end. The kernel aims those at the
// size that it knows, which may be old; with RWF_NOAPPEND the offset is the caller's. In doubt it is one to the end: at an
// old size are the bytes that another session appended.
func (t *told) appends(ino fs.Ino, off int64) bool {
	p := &t.places[uint64(ino)%uint64(len(t.places))]
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ino != ino || off >= p.size || off == p.before
}

// open notes that a reader opens the file with these attributes. It tells whether the
// attributes that the kernel has may be older, and whether its pages are still good.
func (t *told) open(a *fs.Attr) (stale, keep bool) {
	p := &t.places[uint64(a.Ino)%uint64(len(t.places))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino != a.Ino {
		p.ino, p.data, p.version, p.size, p.before = a.Ino, a.DataVersion, a.Version, 0, -1
		p.opened = time.Now()
		return true, false
	}
	stale, keep = p.version != a.Version, p.data == a.DataVersion
	p.version = a.Version
	if !keep {
		p.data, p.opened = a.DataVersion, time.Now()
	} else if !p.opened.IsZero() {
		keep = time.Since(p.opened) > droppedWithin
	}
	return stale, keep
}

// droppedWithin is how long the kernel may take to drop the pages that it is told to with the answer to an open.
const droppedWithin = 10 * time.Millisecond

// has notes that the kernel has the pages of a file, as they were when it was opened.
func (t *told) has(a *fs.Attr) {
	p := &t.places[uint64(a.Ino)%uint64(len(t.places))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino == a.Ino && p.data == a.DataVersion {
		p.opened = time.Time{}
	}
}
