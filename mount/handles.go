package mount

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/kept"
	"github.com/wakefs/wakefs/mount/internal/smbd"
)

// handle is an open file or directory, which the kernel refers to by number.
type handle struct {
	file    *client.Handle // nil for a directory
	dir     *client.Dir
	lost    fs.Ino      // instead of file, if the handle has not survived a takeover
	record  *kept.Cell  // nil without a keeper
	flushed atomic.Bool // a descriptor was closed, and nothing has been written since
	direct  atomic.Bool // it has FOPEN_DIRECT_IO

	lastClose closeTimes // see order.go

	// It may read, and has had O_DIRECT. Written under handles.mu.
	uncached atomic.Bool
	failed   atomic.Pointer[failedWrite] // nil unless its last write has failed; see rollback.go
	// The kernel has had attributes of the file since the last flush, perhaps of buffered writes.
	shown atomic.Bool

	// The thread and the process that have written last, or 0; see unfinished.go.
	thread, writer atomic.Uint32
	watched        atomic.Pointer[watchedProcess] // the writer, or before a write the opener
	appender       atomic.Uint32                  // the process, if the last write was an append
	// The writer is one of comparers, and not the opener. Before a write, that is said of the last
	// other program that has closed the handle.
	compared atomic.Bool
	gap      atomic.Pointer[string] // why the content before its appends is unfinished, or nil

	opener    smbd.Kind   // immutable; see samba.go
	abandoned atomic.Bool // smbd has closed it without a connection
	edits     atomic.Bool // smbd has opened a whole file, and has not emptied it
	held      bool        // it has left the table, and stays open as a placeholder

	locksOthers atomic.Bool // it has locks on other files; see markDatabase
}

func (o *handle) writes() bool { return o.file != nil && o.file.Flags()&client.Write != 0 }

func (o *handle) ino() fs.Ino {
	switch {
	case o.file != nil:
		return o.file.Ino()
	case o.dir != nil:
		return o.dir.Ino()
	}
	return o.lost
}

// handles is the table of the kernel's file handles.
type handles struct {
	memory *kept.Memory // may be nil; immutable

	mu sync.RWMutex
	m  map[uint64]*handle

	writing map[fs.Ino][]*handle
	reading map[fs.Ino]int           // the number of read-only handles
	priming map[fs.Ino]chan struct{} // files being pushed into the page cache; closed when done

	uncached map[fs.Ino]int // the number of handles that are uncached
}

func (h *handles) init() {
	h.m, h.writing, h.reading = make(map[uint64]*handle), make(map[fs.Ino][]*handle), make(map[fs.Ino]int)
	h.priming = make(map[fs.Ino]chan struct{})
	h.uncached = make(map[fs.Ino]int)
}

// add adds a handle. It replaces one from an earlier attempt of the same request.
func (h *handles) add(fh uint64, o *handle) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if earlier := h.removeLocked(fh); earlier != nil {
		o.record = earlier.record
	}
	h.m[fh] = o
	switch {
	case o.writes():
		h.writing[o.file.Ino()] = append(h.writing[o.file.Ino()], o)
	case o.file != nil:
		h.reading[o.file.Ino()]++
	}
}

func (h *handles) all() map[uint64]*handle {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return maps.Clone(h.m)
}

// beginPriming reports whether a file's only handle is read-only. If so, further opens wait until
// done is called.
func (h *handles) beginPriming(ino fs.Ino) (done func(), ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.reading[ino] != 1 || len(h.writing[ino]) > 0 || h.priming[ino] != nil {
		return nil, false
	}
	end := make(chan struct{})
	h.priming[ino] = end
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.priming, ino)
		close(end)
	}, true
}

// awaitPriming waits until a file is no longer being pushed into the page cache, or ctx ends.
func (h *handles) awaitPriming(ctx context.Context, ino fs.Ino) {
	h.mu.RLock()
	end := h.priming[ino]
	h.mu.RUnlock()
	if end == nil {
		return
	}
	select {
	case <-end:
	case <-ctx.Done():
	}
}

// beingWritten reports whether the file has a writable handle that has not been flushed since its
// last write.
func (h *handles) beingWritten(ino fs.Ino) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return slices.ContainsFunc(h.writing[ino], func(o *handle) bool { return !o.flushed.Load() })
}

// writers returns the number of the file's writable handles.
func (h *handles) writers(ino fs.Ino) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.writing[ino])
}

// readers returns the number of the file's read-only handles.
func (h *handles) readers(ino fs.Ino) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.reading[ino]
}

// markUncached records that a handle in the table has O_DIRECT, and reports whether that is news.
func (h *handles) markUncached(o *handle) bool {
	if o.uncached.Load() || o.file.Flags()&client.Read == 0 {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if o.uncached.Swap(true) {
		return false
	}
	h.uncached[o.file.Ino()]++
	return true
}

// readsUncached reports whether a handle that may read the file has O_DIRECT.
func (h *handles) readsUncached(ino fs.Ino) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.uncached[ino] > 0
}

// markShown tells a file's writable handles that the kernel is getting its attributes.
func (h *handles) markShown(ino fs.Ino) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, o := range h.writing[ino] {
		o.shown.Store(true)
	}
}

// get returns a handle, or nil if the number is unknown.
func (h *handles) get(fh uint64) *handle {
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

func (h *handles) remove(fh uint64) *handle {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.removeLocked(fh)
}

func (h *handles) removeLocked(fh uint64) *handle {
	o := h.m[fh]
	delete(h.m, fh)
	if o == nil || o.file == nil {
		return o
	}
	ino := o.file.Ino()
	if o.uncached.Load() {
		h.uncached[ino]--
		if h.uncached[ino] == 0 {
			delete(h.uncached, ino)
		}
	}
	if !o.writes() {
		h.reading[ino]--
		if h.reading[ino] == 0 {
			delete(h.reading, ino)
		}
	} else {
		if list := slices.DeleteFunc(h.writing[ino], func(w *handle) bool { return w == o }); len(list) > 0 {
			h.writing[ino] = list
		} else {
			delete(h.writing, ino)
		}
	}
	return o
}
