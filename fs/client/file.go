package client

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// file is what a client knows of an inode that is open, shared by all its handles.
type file struct {
	c       *Client
	ino     fs.Ino
	refs    int // guarded by Client.mu
	writers int // handles that may write; guarded by Client.mu

	flush        sync.Mutex // held for a whole commit: one at a time, in order
	revalidating sync.Mutex // held while Renew drops a cache; comes before flush

	mu struct {
		sync.Mutex
		spans      spanMap
		bufs       []*buffer // of spans, in the order of writing; the last one may be cur
		cur        *buffer   // takes further writes; nil: the next write begins one
		appends    bool      // spans are one run that was appended: where it begins is where the file ends for others
		committing bool      // then nobody knows that

		dirty    int64 // ns, time of the oldest uncommitted write; 0: none
		unsynced bool  // the last commit was only accepted

		mtime     int64 // ns, of the newest uncommitted write
		keepTimes bool  // a utimens came after that write

		undecided bool // a commit failed that may be applied yet: its stripes are not ours to delete

		writers  int  // handles that may write and whose Release has not begun
		wrote    bool // bytes were written since the file was last announced as complete
		held     bool // the metadata announces it if this session ends
		fresh    bool // it was created here and nothing of it was committed: attributes may be postponed
		deferred deferredAttr

		touched bool // it was created or truncated since, which announces it at the last close

		// What a cache above the client has of the file is no older than this version, see Renew. Own writes go through such a cache.
		validated fs.Version

		// The committed state as last seen. Invalid after a change, when gen is one more.
		valid   bool
		gen     uint64
		edits   uint64 // counts this client's changes, which move bytes from spans to the committed state
		attr    fs.Attr
		extents extentCache
		newest  fs.Version // that was heard of in this gen
	}
}

// invalidate forgets the committed state after a change that left the spans alone. A request that
// is under way may still use what it has read: starting again would starve it while others keep
// writing.
func (f *file) invalidate() {
	f.mu.Lock()
	f.dropCachedLocked()
	f.mu.Unlock()
}

// invalidateLocked forgets the committed state after an edit.
func (f *file) invalidateLocked() {
	f.mu.edits++
	f.dropCachedLocked()
}

func (f *file) dropCachedLocked() {
	f.mu.valid, f.mu.newest = false, 0
	f.mu.extents.clear()
	f.mu.gen++
}

// observeVersionLocked forgets the committed state if it is older than a version that there is.
func (f *file) observeVersionLocked(v fs.Version) {
	f.mu.newest = max(f.mu.newest, v)
	if f.mu.attr.Version < v {
		f.mu.valid = false
		f.mu.extents.clear()
	}
}

// cacheLocked keeps committed attributes and the extents that meet [from, to), unless they have been overtaken.
func (f *file) cacheLocked(a *fs.Attr, from, to int64, extents []fs.Extent) {
	if f.observeVersionLocked(a.Version); a.Version == f.mu.newest {
		f.mu.attr, f.mu.valid = *a, true
		f.mu.extents.add(from, to, extents)
	}
}

// dirtySince tells whether there are uncommitted writes from before t, ns.
func (f *file) dirtySince(t int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.dirty != 0 && f.mu.dirty < t
}

// hasUncommitted tells whether there are writes that are not committed, or are being committed now.
func (f *file) hasUncommitted() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.dirty != 0 || f.mu.committing || f.mu.deferred.pending()
}

// overlay puts what is written but not committed over committed attributes, which were looked up
// after so many edits. If there were more since, it does nothing and returns false: what has left
// the spans is in newer attributes.
func (f *file) overlay(a *fs.Attr, edits uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.edits != edits {
		return false
	}
	f.observeVersionLocked(a.Version)
	f.overlayLocked(a)
	return true
}

func (f *file) overlayLocked(a *fs.Attr) {
	if f.mu.deferred.pending() {
		f.mu.deferred.applyTo(a)
	}
	if len(f.mu.spans) == 0 {
		return
	}
	a.Size = f.endLocked(a.Size)
	if !f.mu.keepTimes {
		if a.Mtime < f.mu.mtime || a.Mtime > f.c.o.Clock() { // as the commit will decide it
			a.Mtime = f.mu.mtime
		}
		a.Ctime = max(a.Ctime, f.mu.mtime)
	}
	for i := range f.mu.spans {
		a.Used += f.mu.spans[i].end - f.mu.spans[i].off
	}
	a.Used = min(a.Used, a.Size) // an estimate until the commit: overwritten ranges count twice
}

// endLocked is the length of the file with what is written and not committed, if the rest of it is size bytes long. What was appended
// here moves behind what others have appended since.
func (f *file) endLocked(size int64) int64 {
	if f.mu.appends && !f.mu.committing && len(f.mu.spans) > 0 {
		f.mu.spans.move(size - f.mu.spans[0].off)
	}
	return max(size, f.mu.spans.end())
}

func (f *file) isUndecided() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.undecided
}

func (f *file) editCount() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.edits
}

// fileView is the committed state of a file at one moment. The extents are immutable and may
// be more than was asked for.
type fileView struct {
	attr    fs.Attr
	extents []fs.Extent
	edits   uint64
}

// committed returns the attributes and the extents that meet [off, end), from what was
// last seen if that is still valid.
func (f *file) committed(ctx context.Context, off, end int64) (fileView, error) {
	f.mu.Lock()
	if extents, ok := f.mu.extents.find(off, end); ok {
		defer f.mu.Unlock()
		return fileView{f.mu.attr, extents, f.mu.edits}, nil
	}
	gen, edits := f.mu.gen, f.mu.edits
	from, to := f.mu.extents.fetchRange(off, end)
	f.mu.Unlock()
	var (
		attr    fs.Attr
		extents []fs.Extent
		cached  bool
	)
	if f.c.cache != nil && off == 0 {
		attr, extents, cached = f.c.cache.Content(ctx, f.ino)
	}
	if cached {
		from, to = 0, fs.MaxSize
	} else {
		var err error
		if attr, extents, err = f.c.meta.Extents(ctx, f.ino, from, to-from); err != nil {
			return fileView{}, err
		}
	}
	f.mu.Lock()
	if f.mu.gen == gen {
		f.cacheLocked(&attr, from, to, extents)
	}
	f.mu.Unlock()
	return fileView{attr, extents, edits}, nil
}

// size is the file's length as a reader here sees it.
func (f *file) size(ctx context.Context) (int64, error) {
	n, err := f.sizeAndLock(ctx)
	if err == nil {
		f.mu.Unlock()
	}
	return n, err
}

// sizeAndLock returns the file's length with mu locked, so that it stays that.
func (f *file) sizeAndLock(ctx context.Context) (int64, error) {
	f.mu.Lock()
	for !f.mu.valid {
		f.mu.Unlock()
		l, err := f.committed(ctx, 0, 0)
		if err != nil {
			return 0, err
		}
		f.mu.Lock()
		if f.mu.edits == l.edits { // else it was committed meanwhile, and what left the spans is not in l
			return f.endLocked(l.attr.Size), nil
		}
	}
	return f.endLocked(f.mu.attr.Size), nil
}
