package kcache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// This file brings the kernel's size of a file up to date when a program takes a lock, and after
// each change of a file that is read with O_DIRECT.
//
// An append, sendfile, copy_file_range and an asynchronous read use that size even after an
// invalidation, without asking for a new one. Only a reply with attributes can set it, and the
// reply to a lock has none. But the kernel extends a file over the data that a mount stores in its
// pages (fuse_notify_store in fs/fuse/dev.c), so the mount stores the last byte. No notification
// makes a file shorter.

// cachedSize describes the kernel's size of one file. The inodeShard's mutex guards it.
type cachedSize struct {
	// atLeast is a lower bound. Most replies can only lower it, since the kernel may discard them.
	atLeast int64
	// doubtful is true if another session may have extended the file since the last CheckSize.
	doubtful bool
	// settled is the size in the last reply that no notification has crossed, or a smaller one since.
	settled int64
	// settledRights is a hash of the mode and owner in that reply, or in the first after a takeover.
	settledRights uint64
	// written is the end of this mount's writes since the file may last have shrunk; see Writing.
	written int64
}

// reply records a reply that the kernel is certain to apply, or that is uncrossed, or neither.
func (s *cachedSize) reply(a *fs.Attr, certain, uncrossed bool) {
	s.end(a.Size)
	if certain {
		s.atLeast = a.Size
		s.written = 0
	}
	if certain || uncrossed {
		s.settled = a.Size
	}
	if certain || uncrossed || s.settledRights == 0 {
		s.settledRights = rightsOf(a)
	}
}

// end records that the kernel may cut the file off at size.
func (s *cachedSize) end(size int64) {
	s.atLeast = min(s.atLeast, size)
	s.settled = min(s.settled, size)
}

// updateSize calls change on a file's record, if the kernel knows the file.
func (n *inodeTable) updateSize(ino fs.Ino, change func(*cachedSize)) {
	p := n.lock(ino)
	defer p.mu.Unlock()
	if v, ok := p.find(ino); ok {
		change(&v.size)
		p.set(ino, v)
	}
}

// Grew records a reply after which the kernel extends a file to at least end.
func (k *Cache) Grew(ino fs.Ino, end int64) {
	k.inodes.updateSize(ino, func(s *cachedSize) { s.atLeast = max(s.atLeast, end) })
}

// Ends records a reply after which the kernel may cut a file off at end, such as a short read.
func (k *Cache) Ends(ino fs.Ino, end int64) {
	k.inodes.updateSize(ino, func(s *cachedSize) { s.end(end) })
}

// ReadDirectly records a direct read up to end, which may have seen a change before its recall.
// fstat must not then report a smaller size, which tail -f would take for a truncation.
func (k *Cache) ReadDirectly(ino fs.Ino, end int64) {
	beyond := false
	k.inodes.updateSize(ino, func(s *cachedSize) { beyond = end > max(s.atLeast, s.settled) })
	if beyond {
		k.DropAttr(ino)
	}
}

// OpenedWithSize records the size that an open has found. Another mount may have extended the file
// since the kernel has looked it up.
func (k *Cache) OpenedWithSize(ino fs.Ino, size int64) {
	if k.host.Shared() {
		k.inodes.updateSize(ino, func(s *cachedSize) { s.doubtful = s.doubtful || s.atLeast < size })
	}
}

func (k *Cache) doubtSize(ino fs.Ino) {
	k.inodes.updateSize(ino, func(s *cachedSize) {
		s.doubtful = true
		s.written = 0
	})
}

// SeenSize returns a lower bound on the kernel's size of a file.
func (k *Cache) SeenSize(ino fs.Ino) (size int64) {
	k.inodes.updateSize(ino, func(s *cachedSize) { size = s.atLeast })
	return size
}

// followSize extends a changed file in the background if it may be read asynchronously. The kernel
// answers such a read beyond its size by itself (fuse_direct_IO in fs/fuse/file.c), unless the
// handle uses the page cache.
func (k *Cache) followSize(ino fs.Ino) {
	if !k.host.AutoInvalidate || !k.host.ReadsUncached(ino) {
		return
	}
	if _, scheduled := k.following.LoadOrStore(ino, nil); scheduled {
		return
	}
	go func() {
		done, err := k.inodes.beginCheck(context.Background(), ino) // so at most one waits
		k.following.Delete(ino)
		if err == nil {
			defer done()
			_ = k.extend(context.Background(), ino) // the next change or lock tries again
		}
	}()
}

// DoubtsSize reports whether a file needs CheckSize.
func (k *Cache) DoubtsSize(ino fs.Ino) bool {
	p := k.inodes.lock(ino)
	defer p.mu.Unlock()
	return p.get(ino).size.doubtful || p.checking[ino] != nil
}

// CheckSize returns once the kernel's size of an open file is no less than the true one. It waits
// for requests that read the file.
func (k *Cache) CheckSize(ctx context.Context, ino fs.Ino) error {
	k.kernel.MayWait()
	done, err := k.inodes.beginCheck(ctx, ino)
	if err != nil {
		return err
	}
	defer done()
	return k.extend(ctx, ino)
}

// extend is CheckSize for a caller that has begun the check.
func (k *Cache) extend(ctx context.Context, ino fs.Ino) error {
	k.inodes.updateSize(ino, func(s *cachedSize) { s.doubtful = false })
	for {
		a, err := k.host.GetAttr(ctx, ino)
		if err != nil {
			k.doubtSize(ino)
			return err
		}
		var before int64
		grown := false
		k.inodes.updateSize(ino, func(s *cachedSize) {
			before = s.atLeast
			grown = before < a.Size
			s.atLeast = max(before, a.Size) // in advance, so that a truncation can lower it again
		})
		if !grown {
			return nil
		}
		stored, err := k.storeLastByte(ctx, &a)
		if stored {
			return nil
		}
		k.Ends(ino, before)
		if err != nil {
			k.doubtSize(ino)
			return err
		}
	}
}

// beginCheck waits until no other request is checking a file's size or pages.
func (n *inodeTable) beginCheck(ctx context.Context, ino fs.Ino) (done func(), err error) {
	p := n.lock(ino)
	for p.checking[ino] != nil {
		other := p.checking[ino]
		p.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
			return nil, fs.E("check size", fs.KindOf(ctx.Err()), "", ctx.Err())
		}
		p.mu.Lock()
	}
	end := make(chan struct{})
	p.checking[ino] = end
	p.mu.Unlock()
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.checking, ino)
		close(end)
	}, nil
}

// storeLastByte extends the kernel's file to the size in a, unless the file has shrunk since.
func (k *Cache) storeLastByte(ctx context.Context, a *fs.Attr) (stored bool, err error) {
	// This writes back a mapping's change of the byte, which the store would undo. It also drops
	// the zeros beyond the old end, which the new size would expose.
	k.dropPages(a.Ino)
	var last [1]byte
	if n, err := k.host.ReadAt(ctx, a.Ino, last[:], a.Size-1); n == 0 || err != nil {
		return false, err
	}
	k.kernel.StoreByte(a.Ino, a.Size-1, last[0])
	k.dropPages(a.Ino) // a write may have changed the byte since it was read
	return true, nil
}
