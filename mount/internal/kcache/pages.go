package kcache

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// pageState tracks the size and the content version that the kernel has of recently used files. It
// is a direct-mapped table, and an eviction only costs an unnecessary invalidation.
type pageState struct {
	slots [1 << 14]struct {
		mu      sync.Mutex
		ino     fs.Ino
		version fs.Version // of the attributes
		data    fs.Version // of the cached pages; 0 if unknown
		opened  time.Time  // when an open told the kernel to drop older pages
		reread  bool       // the kernel has read since, as it does once it has dropped them

		// size is the file's size in the kernel, or 0 if that is unknown. before is the previous
		// size if the kernel may still be using it, and otherwise -1.
		size, before int64
		// cached is an upper bound on the bytes in the page cache.
		cached int64
	}
}

// attr records attributes that are being sent to the kernel. known says whether the kernel may
// already have others for the inode.
func (t *pageState) attr(a *fs.Attr, known bool) {
	p := &t.slots[uint64(a.Ino)%uint64(len(t.slots))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino != a.Ino {
		p.ino, p.data, p.version, p.size, p.before = a.Ino, 0, a.Version, a.Size, -1
		p.cached = 0
		if known {
			p.size, p.cached = 0, a.Size
		}
		return
	}
	p.version = a.Version
	if p.size != a.Size {
		p.before, p.size = p.size, a.Size
	}
}

// read implements Cache.Read.
func (t *pageState) read(ino fs.Ino, bytes int) {
	p := &t.slots[uint64(ino)%uint64(len(t.slots))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino == ino {
		p.cached += int64(bytes)
		p.reread = true
	}
}

// takeCached returns an upper bound on the bytes of a file that the kernel is about to drop.
func (t *pageState) takeCached(a *fs.Attr) int64 {
	p := &t.slots[uint64(a.Ino)%uint64(len(t.slots))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino != a.Ino {
		return a.Size
	}
	cached := min(p.cached, max(p.size, a.Size))
	p.cached = 0
	return cached
}

// truncated implements Cache.Truncated.
func (t *pageState) truncated(ino fs.Ino) {
	p := &t.slots[uint64(ino)%uint64(len(t.slots))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino == ino {
		p.size, p.before = 0, -1
	}
}

// wrote implements Cache.Wrote.
func (t *pageState) wrote(ino fs.Ino, end int64, atEnd bool) {
	p := &t.slots[uint64(ino)%uint64(len(t.slots))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino != ino {
		return
	}
	p.size, p.before = max(p.size, end), -1
	if atEnd { // the kernel takes this for the end of the file
		p.before = end
	}
}

// appends implements Cache.IsAppend. The kernel sends an append at the size that it knows, which
// may be stale, but with RWF_NOAPPEND it sends the caller's offset. When in doubt, the write counts
// as an append, because writing at a stale size would overwrite what another session appended.
func (t *pageState) appends(ino fs.Ino, off int64) bool {
	p := &t.slots[uint64(ino)%uint64(len(t.slots))]
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ino != ino || off >= p.size || off == p.before
}

// open records that a reader opens a file with these attributes. It reports whether the kernel's
// attributes may be older, and whether its pages are still valid.
func (t *pageState) open(a *fs.Attr) (stale, keep bool) {
	p := &t.slots[uint64(a.Ino)%uint64(len(t.slots))]
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ino != a.Ino {
		p.ino, p.data, p.version, p.size, p.before = a.Ino, a.DataVersion, a.Version, 0, -1
		p.opened, p.reread, p.cached = time.Now(), false, a.Size
		return true, false
	}
	stale, keep = p.version != a.Version, p.data == a.DataVersion
	p.version = a.Version
	if !keep {
		p.data, p.opened, p.reread = a.DataVersion, time.Now(), false
	} else if !p.opened.IsZero() {
		keep = p.reread && time.Since(p.opened) > droppedWithin
	}
	return stale, keep
}

// droppedWithin is how long the kernel may take to drop pages after the reply to an open. Until
// then, a read may be that of an earlier handle.
const droppedWithin = 10 * time.Millisecond

// forgetContents makes the next open of each file drop its pages. A node that was rolled back gives
// out the same versions again, for other contents.
func (t *pageState) forgetContents() {
	for i := range t.slots {
		p := &t.slots[i]
		p.mu.Lock()
		p.data = 0
		p.mu.Unlock()
	}
}

// primed implements Cache.Primed.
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

// Read records a read that fills the page cache.
func (k *Cache) Read(ino fs.Ino, bytes int) { k.pages.read(ino, bytes) }

// Truncated records an open with O_TRUNC, after which the kernel considers the file empty.
func (k *Cache) Truncated(ino fs.Ino) {
	k.pages.truncated(ino)
	k.Ends(ino, 0)
	k.inodes.updateSize(ino, func(s *cachedSize) { s.written = 0 })
}

// Wrote records a successful write that, in the kernel's view, ended at end.
func (k *Cache) Wrote(ino fs.Ino, end int64, appended bool) {
	k.pages.wrote(ino, end, appended)
	k.Grew(ino, end)
}

// IsAppend reports whether a write at off through an O_APPEND descriptor goes to the end of the
// file. It does not if the caller chose the offset with RWF_NOAPPEND.
func (k *Cache) IsAppend(ino fs.Ino, off int64) bool { return k.pages.appends(ino, off) }
