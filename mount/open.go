package mount

import (
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

func openFlags(flags uint32) client.OpenFlags {
	var f client.OpenFlags
	switch flags & unix.O_ACCMODE {
	case unix.O_RDONLY:
		f = client.Read
	case unix.O_WRONLY:
		f = client.Write
	default:
		f = client.Read | client.Write
	}
	if flags&unix.O_APPEND != 0 && f&client.Write != 0 {
		f |= client.Append
	}
	if flags&unix.O_TRUNC != 0 {
		f |= client.Truncate
	}
	return f
}

// opened registers a handle and fills in the reply to an open. A writer gets direct I/O. A reader
// keeps its cached pages if the content is unchanged. A reader of a file that may grow also gets
// direct I/O, because the kernel reads the size after the page, and would show zeros beyond the old
// end.
func (m *Mount) opened(r *request, h *client.Handle, a *fs.Attr, flags uint32, out *gofuse.OpenOut) {
	o := &handle{file: h}
	if flags&(unix.O_CREAT|unix.O_TRUNC) != 0 && flags&unix.O_APPEND == 0 {
		o.writer.Store(h.Process())
	}
	m.identifyOpener(r.ctx, o, a)
	out.Fh = r.id
	if m.direct {
		m.handles.add(r.id, o)
	} else {
		m.addOnOldKernel(r, o, a)
	}
	if flags&unix.O_DIRECT != 0 {
		m.handles.markUncached(o)
	}
	defer m.handles.keep(r.id, o)
	m.handles.awaitPriming(r.ctx, a.Ino)
	m.cache.OpenedWithSize(a.Ino, a.Size)
	writes := h.Flags()&client.Write != 0
	if !writes && m.o.LocalLocks { // a reader's FLUSH would only release locks
		out.OpenFlags |= gofuse.FOPEN_NOFLUSH
	}
	if !m.direct && m.handles.writers(a.Ino) > 0 {
		// Written data is in the pages before it reaches the mount, so dropping them would expose
		// old data.
		out.OpenFlags |= gofuse.FOPEN_KEEP_CACHE
		return
	}
	if m.direct && (writes || flags&unix.O_DIRECT != 0 || m.mayGrow(a)) {
		out.OpenFlags |= gofuse.FOPEN_DIRECT_IO | gofuse.FOPEN_PARALLEL_DIRECT_WRITES
		o.direct.Store(true)
		return
	}
	if m.cache.Opened(a) || m.primePages(r, h, a) {
		out.OpenFlags |= gofuse.FOPEN_KEEP_CACHE
	}
}

// addOnOldKernel adds a handle, and drops the file's pages if others have changed it, which such a
// kernel does not do by itself.
func (m *Mount) addOnOldKernel(r *request, o *handle, a *fs.Attr) {
	wasOpen := m.handles.readers(a.Ino)+m.handles.writers(a.Ino) > 0
	if m.shared() && !wasOpen {
		m.cache.OpeningFirst(a)
	}
	m.handles.add(r.id, o)
	m.cache.DropOldPages(r.ctx, a.Ino)
	if m.shared() && wasOpen { // only the client can tell their changes from those of this mount
		m.c.Revalidate(r.ctx, a.Ino, m.cache.DropPages)
	}
}

// mayGrow reports whether a file is likely to grow while a reader has it open. Programs that follow
// a log often open it before its writer on another mount does.
func (m *Mount) mayGrow(a *fs.Attr) bool {
	likeLog := a.Size == 0 || a.Appended
	return m.handles.beingWritten(a.Ino) || likeLog && m.shared()
}

// maxPrimed is the size of the largest file that is pushed into the page cache on open, in bytes.
const maxPrimed = 16 << 10

var primeBuffers = sync.Pool{New: func() any { return new([maxPrimed]byte) }}

// primePages prefetches a small file into the page cache, which saves the kernel a READ, and
// reports whether the cache now holds the current content. Storing pages takes their locks, which
// are free as long as the file has no other handle.
func (m *Mount) primePages(r *request, h *client.Handle, a *fs.Attr) bool {
	if !m.direct || a.Size == 0 || a.Size > maxPrimed {
		return false
	}
	done, ok := m.handles.beginPriming(a.Ino)
	if !ok {
		return false
	}
	defer done()
	buf := primeBuffers.Get().(*[maxPrimed]byte)
	defer primeBuffers.Put(buf)
	if n, err := h.ReadAt(r.ctx, buf[:a.Size], 0); err != nil || int64(n) < a.Size {
		return false // the read will report any error
	}
	if m.kernel.StorePages(a.Ino, buf[:a.Size]) != nil {
		return false
	}
	if now, err := m.c.GetAttr(r.ctx, a.Ino); err != nil || now.DataVersion != a.DataVersion || now.Size != a.Size {
		m.cache.DropAttr(a.Ino) // the kernel may have adopted the old size
		return false
	}
	m.cache.Primed(a)
	return true
}

// created is like opened, for a new file.
func (m *Mount) created(r *request, h *client.Handle, a *fs.Attr, flags uint32, out *gofuse.CreateOut) {
	m.opened(r, h, a, flags, &out.OpenOut)
	if h.Flags()&client.Write != 0 { // a file with a writer gets the short TTL
		out.AttrValid = min(out.AttrValid, uint64(ShortTTL/time.Second))
	}
}

// Open implements gofuse.RawFileSystem.
func (m *Mount) Open(_ <-chan struct{}, in *gofuse.OpenIn, out *gofuse.OpenOut) gofuse.Status {
	r := m.begin("open", &in.InHeader)
	defer r.end()
	if err := m.mayNow(r.ctx, &in.InHeader, accessOf(in.Flags)); err != nil {
		return m.staleStatus("open", in.NodeId, err)
	}
	if in.Flags&unix.O_TRUNC != 0 && in.Mode&gofuse.OPEN_KILL_SUIDGID != 0 {
		if err := m.killPriv(r.ctx, &in.InHeader, fs.Ino(in.NodeId)); err != nil {
			return m.status("open", in.NodeId, err)
		}
	}
	who := cred(&in.InHeader)
	if openFlags(in.Flags)&(client.Write|client.Truncate) != 0 {
		who = m.actor(&in.InHeader)
	}
	h, a, err := r.openOnce(&in.InHeader, in.Flags, func() (*client.Handle, fs.Attr, error) {
		return m.openInode(&r, in, who)
	})
	if err != nil {
		return m.staleStatus("open", in.NodeId, err)
	}
	if in.Flags&unix.O_TRUNC != 0 {
		m.cache.Truncated(a.Ino)
	}
	m.opened(&r, h, &a, in.Flags, out)
	return gofuse.OK
}

// Tmpfile implements gofuse.RawFileSystem.
func (m *Mount) Tmpfile(_ <-chan struct{}, in *gofuse.CreateIn, out *gofuse.CreateOut) gofuse.Status {
	r := m.beginChange("tmpfile", &in.InHeader)
	defer r.end()
	h, a, err := r.openOnce(&in.InHeader, in.Flags, func() (*client.Handle, fs.Attr, error) {
		return m.c.Create(r.effect(), m.actor(&in.InHeader), fs.Ino(in.NodeId), "", in.Mode, in.Umask, openFlags(in.Flags))
	})
	if err != nil {
		return m.status("tmpfile", in.NodeId, err)
	}
	m.entry(&r, fs.Ino(in.NodeId), "", &a, 0, &out.EntryOut)
	m.created(&r, h, &a, in.Flags, out)
	return gofuse.OK
}
