package kcache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// This file is for kernels that do not drop a changed file's pages by themselves (before 6.6).
//
// The mount learns of a change after it has been acknowledged, which is just when programs ask for
// the new attributes. A drop then makes the kernel discard those replies (attrs.go): fstat reports
// the new size, while reads and mappings end at the old one. A reply that comes before the drop
// exposes the zeros beyond the old end instead. So:
//
//  1. The pages of a file that is not open are dropped by its next open, once the kernel has the
//     size. That open does not wait to be told of the change, but compares versions.
//  2. Before a reply shows that others have extended an open file, the mount drops the pages and
//     extends the kernel's size itself, as for a lock (size.go).
//  3. Beside other mounts, a change of an open file gets one drop, from whichever comes first: its
//     notice, an open or a lock (Host.Revalidate). A second could cross a read under that lock,
//     from which the kernel was to learn that the file has shrunk. The program would get zeros.

// doubtPages makes the next open of a file drop its pages.
func (k *Cache) doubtPages(ino fs.Ino) {
	k.inodes.update(ino, func(c *cachedAttr) { c.oldPages = true })
}

// contentChanged drops the pages of a file that has changed, unless its next open can do that.
func (k *Cache) contentChanged(ino fs.Ino) {
	if k.host.Shared() && k.isOpen(ino) {
		k.host.Revalidate(ino, k.dropPagesIfOpen) // it may be closed by then
	} else {
		k.dropPagesIfOpen(ino)
	}
}

func (k *Cache) dropPagesIfOpen(ino fs.Ino) {
	open := k.isOpen(ino)
	if !open {
		k.doubtPages(ino)
		open = k.isOpen(ino) // an open may have just missed the doubt
	}
	if open {
		k.DropPages(ino)
	}
}

// revalidateAgain repeats contentChanged after a recall. The change's notice may have come first,
// when Host.Revalidate still saw the leased attributes.
func (k *Cache) revalidateAgain(ino fs.Ino) {
	if !k.host.AutoInvalidate && k.isOpen(ino) {
		k.changes.add(fs.Change{Ino: ino, Data: true})
	}
}

func (k *Cache) isOpen(ino fs.Ino) bool { return k.host.Readers(ino)+k.host.Writers(ino) > 0 }

// OpeningFirst records the attributes that the open of a closed file has found beside other mounts,
// before Host counts its handle.
func (k *Cache) OpeningFirst(a *fs.Attr) {
	k.inodes.update(a.Ino, func(c *cachedAttr) {
		if c.opened != a.DataVersion {
			c.opened = a.DataVersion
			c.oldPages = true
		}
	})
}

// DropOldPages returns once a file that is being opened has no outdated pages. Host must already
// count the handle. Concurrent opens share one drop, which thus precedes all their writes.
func (k *Cache) DropOldPages(ctx context.Context, ino fs.Ino) {
	if !k.mayHaveOldPages(ino) {
		return
	}
	k.kernel.MayWait()
	if done, err := k.inodes.beginCheck(ctx, ino); err == nil { // if not, drop without waiting
		defer done()
	}
	old := true
	k.inodes.update(ino, func(c *cachedAttr) {
		old = c.oldPages
		c.oldPages = false
	})
	if old {
		k.DropPages(ino)
	}
}

func (k *Cache) mayHaveOldPages(ino fs.Ino) bool {
	p := k.inodes.lock(ino)
	defer p.mu.Unlock()
	v, known := p.find(ino)
	return v.cached.oldPages || p.checking[ino] != nil || !known && k.inherited
}

// Writing records a write that is about to become visible. Rule 2 leaves its growth to the kernel,
// which has the data in its pages.
func (k *Cache) Writing(ino fs.Ino, end int64) {
	k.inodes.updateSize(ino, func(s *cachedSize) { s.written = max(s.written, end) })
}

// extendsFirst reports whether rule 2 applies to a reply with the attributes a. The extension makes
// the kernel discard the reply, so it is left out if the kernel may lack the mode or owner too.
func (k *Cache) extendsFirst(v inode, a *fs.Attr, kind ReplyKind) bool {
	if k.host.AutoInvalidate || kind&AlwaysApplied != 0 {
		return false
	}
	hasGrown := a.Size > max(v.size.settled, v.size.written)
	return hasGrown && rightsOf(a) == v.size.settledRights && k.isOpen(a.Ino)
}
