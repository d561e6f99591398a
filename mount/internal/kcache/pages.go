package kcache

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// pageState remembers what the kernel was last told of an inode, for as many as there
// are places; a forgotten one only costs a cache that is dropped in vain.
type pageState struct {
	slots [1 << 14]struct {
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
func (t *pageState) attr(a *fs.Attr, known bool) {
	p := &t.slots[uint64(a.Ino)%uint64(len(t.slots))]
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

// truncated notes that the kernel takes the file to be empty: it was opened with O_TRUNC.
func (t *pageState) truncated(ino fs.Ino) {
	p := &t.slots[uint64(ino)%uint64(len(t.slots))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino == ino {
		p.size, p.before = 0, -1
	}
}

// wrote notes where a write ended that the kernel is being told to have succeeded.
func (t *pageState) wrote(ino fs.Ino, end int64, atEnd bool) {
	p := &t.slots[uint64(ino)%uint64(len(t.slots))]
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
func (t *pageState) appends(ino fs.Ino, off int64) bool {
	p := &t.slots[uint64(ino)%uint64(len(t.slots))]
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ino != ino || off >= p.size || off == p.before
}

// open notes that a reader opens the file with these attributes. It tells whether the
// attributes that the kernel has may be older, and whether its pages are still good.
func (t *pageState) open(a *fs.Attr) (stale, keep bool) {
	p := &t.slots[uint64(a.Ino)%uint64(len(t.slots))]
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

// primed notes that the kernel has the pages of a file, as they were when it was opened.
func (t *pageState) primed(a *fs.Attr) {
	p := &t.slots[uint64(a.Ino)%uint64(len(t.slots))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino == a.Ino && p.data == a.DataVersion {
		p.opened = time.Time{}
	}
}

// Opened records an open that uses the page cache, and reports whether the kernel may keep the
// pages that it has. Otherwise the reply must make the kernel drop or replace them.
func (k *Cache) Opened(a *fs.Attr) (keep bool) {
	stale, keep := k.pages.open(a)
	if stale { // the kernel would cut reads short at the old size
		k.DropAttr(a.Ino)
	}
	k.hasPages(a)
	return keep
}

// Primed records that the mount has stored the file's content in the page cache during an open.
func (k *Cache) Primed(a *fs.Attr) { k.pages.primed(a) }

// Truncated records an open with O_TRUNC, after which the kernel considers the file empty.
func (k *Cache) Truncated(ino fs.Ino) { k.pages.truncated(ino) }

// Wrote records a successful write that, in the kernel's view, ended at end.
func (k *Cache) Wrote(ino fs.Ino, end int64, appended bool) { k.pages.wrote(ino, end, appended) }

// IsAppend reports whether a write at off through an O_APPEND descriptor goes to the end of the
// file. It does not if the caller chose the offset with RWF_NOAPPEND.
func (k *Cache) IsAppend(ino fs.Ino, off int64) bool { return k.pages.appends(ino, off) }
