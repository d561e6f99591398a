package wake

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"path"
	"sync"
	"time"
)

// FileInfo describes a file. It implements fs.FileInfo and fs.DirEntry.
type FileInfo struct{ attr Attr }

var (
	_ fs.FileInfo = FileInfo{}
	_ fs.DirEntry = FileInfo{}
)

// the last element of the path
func (i FileInfo) Name() string      { return i.attr.Name }
func (i FileInfo) Size() int64       { return i.attr.Size }        // bytes
func (i FileInfo) Mode() fs.FileMode { return i.attr.Mode }        // type and permissions
func (i FileInfo) Type() fs.FileMode { return i.attr.Mode.Type() } // type bits only
// short for Mode().IsDir()
func (i FileInfo) IsDir() bool                { return i.attr.Mode.IsDir() }
func (i FileInfo) ModTime() time.Time         { return i.attr.ModTime }
func (i FileInfo) AccessTime() time.Time      { return i.attr.AccessTime }
func (i FileInfo) ChangeTime() time.Time      { return i.attr.ChangeTime }
func (i FileInfo) UID() uint32                { return i.attr.UID }
func (i FileInfo) GID() uint32                { return i.attr.GID }
func (i FileInfo) Nlink() uint32              { return i.attr.Nlink } // number of hard links
func (i FileInfo) Ino() uint64                { return i.attr.Ino }   // inode number
func (i FileInfo) Version() uint64            { return i.attr.Version }
func (i FileInfo) Info() (fs.FileInfo, error) { return i, nil } // never fails
func (i FileInfo) Sys() any                   { return nil }
func (i FileInfo) String() string             { return fs.FormatFileInfo(i) }

// DataVersion returns the Version at the last change of the content. A rename, a chmod or new times
// leave it as it is. A file still has the content of an event if it has the event's Ino, and its
// DataVersion is at most the event's Version.
func (i FileInfo) DataVersion() uint64 { return i.attr.DataVersion }

// OpenForWriting reports whether a program is known to have the file open for writing, and so may
// have written more than the handler can see. Only Stat and Lstat report it. If a program opens the
// file afterwards, a call that changes or removes the file is repeated. A rule with ready needs
// no such check for the file that has arrived.
func (i FileInfo) OpenForWriting() bool { return i.attr.OpenForWriting }

const (
	// firstRead is the initial read-ahead of a File, in bytes.
	firstRead = 16 << 10
	// bufferSize is the usual read-ahead of a File and buffer size of a Writer, in bytes. Both grow
	// to maxIO under sustained sequential I/O.
	bufferSize = 256 << 10
	// largeShare limits all buffers of maxIO bytes together to 1/largeShare of the memory budget.
	largeShare = 16
)

// takeLarge reserves memory for one more buffer of maxIO bytes and reports whether it succeeded.
// The file's Close releases it with dropLarge.
func (c *Context) takeLarge() bool {
	if c.large.Add(1)*maxIO <= c.inv.Budget.Memory/largeShare {
		return true
	}
	c.large.Add(-1)
	return false
}

func (c *Context) dropLarge() { c.large.Add(-1) }

// File is a file that is open for reading. It reads ahead, so small reads are cheap.
type File struct {
	c    *Context
	path string
	info FileInfo

	mu        sync.Mutex
	h         HostFile // nil once closed
	off       int64    // offset of the next Read
	buf       []byte   // file contents, starting at bufOff
	bufOff    int64
	end       int64 // end of the last request; a read that starts here is sequential
	readAhead int   // read-ahead in bytes; grows with sequential reads
	large     bool  // readAhead may grow to maxIO
}

var _ interface {
	io.ReadSeekCloser
	io.ReaderAt
	fs.File
} = (*File)(nil)

// Open opens a file for reading. The caller must close it.
func (c *Context) Open(name string) (*File, error) {
	return c.fromPath("open", name, func(p string) (*File, error) {
		h, a, err := c.host.Open(p, OpenRead, 0)
		a.Name = path.Base(p)
		return &File{c: c, path: name, info: FileInfo{a}, h: h, readAhead: firstRead}, err
	})
}

// Stat returns the attributes that the file had when it was opened.
func (f *File) Stat() (fs.FileInfo, error) { return f.info, nil }

// Size returns the size in bytes that the file had when it was opened.
func (f *File) Size() int64 { return f.info.Size() }

// Read implements io.Reader.
func (f *File) Read(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.h == nil {
		return 0, pathErr("read", f.path, fs.ErrClosed)
	}
	if len(p) == 0 {
		return 0, nil
	}
	if f.off >= f.bufOff && f.off < f.bufOff+int64(len(f.buf)) {
		n := copy(p, f.buf[f.off-f.bufOff:])
		f.off += int64(n)
		return n, nil
	}
	if f.off != f.end {
		// after a seek, much of the read-ahead may be wasted
		f.readAhead = min(f.readAhead, bufferSize)
	}
	if len(p) >= f.readAhead {
		n, err := f.readHost(p, f.off)
		f.grow(n, err)
		f.off += int64(n)
		if n > 0 {
			err = nil
		}
		return n, err
	}
	// Do not allocate more than the rest of the file needs.
	size := int(min(int64(f.readAhead), max(f.info.Size()-f.off, int64(cap(f.buf)), firstRead)))
	if cap(f.buf) < size {
		f.buf = make([]byte, size)
	}
	n, err := f.readHost(f.buf[:size], f.off)
	f.grow(n, err)
	f.buf, f.bufOff = f.buf[:n], f.off
	if n == 0 {
		return 0, err
	}
	n = copy(p, f.buf)
	f.off += int64(n)
	return n, nil
}

// grow adjusts the read-ahead after a request at f.off that returned n bytes.
func (f *File) grow(n int, err error) {
	sequential := f.off == f.end
	f.end = f.off + int64(n)
	if err != nil {
		return
	}
	next := 4 * max(n, f.readAhead)
	if next > bufferSize && !f.large {
		f.large = sequential && f.info.Size()-f.end > bufferSize && f.c.takeLarge()
	}
	if f.large && sequential {
		f.readAhead = min(next, maxIO)
	} else {
		f.readAhead = min(next, bufferSize)
	}
}

// copyBuffer returns a buffer for reading the whole file in as few requests as possible.
func (f *File) copyBuffer() []byte {
	size := bufferSize
	if f.Size() > bufferSize {
		f.large = f.large || f.c.takeLarge()
		if f.large {
			size = maxIO
		}
	}
	return make([]byte, max(firstRead, min(f.Size()+1, int64(size))))
}

// ReadAt implements io.ReaderAt. It bypasses the read-ahead buffer.
func (f *File) ReadAt(p []byte, off int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.h == nil {
		return 0, pathErr("read", f.path, fs.ErrClosed)
	}
	if off < 0 {
		return 0, pathErr("read", f.path, fs.ErrInvalid)
	}
	total := 0
	for total < len(p) {
		n, err := f.readHost(p[total:], off+int64(total))
		total += n
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// readHost makes one request for at most maxIO bytes. A short read always returns an error.
func (f *File) readHost(p []byte, off int64) (int, error) {
	if err := f.c.beginRequest(); err != nil {
		return 0, pathErr("read", f.path, err)
	}
	n, err := f.h.ReadAt(p[:min(len(p), maxIO)], off)
	f.c.read.Add(int64(n))
	if errors.Is(err, io.EOF) {
		return n, io.EOF
	}
	return n, pathErr("read", f.path, err)
}

// Seek implements io.Seeker. io.SeekEnd refers to the size that the file had when it was opened.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch whence {
	case io.SeekStart:
	case io.SeekCurrent:
		offset += f.off
	case io.SeekEnd:
		offset += f.info.Size()
	default:
		return 0, pathErr("seek", f.path, fs.ErrInvalid)
	}
	if offset < 0 {
		return 0, pathErr("seek", f.path, fs.ErrInvalid)
	}
	f.off = offset
	return offset, nil
}

// Close closes the file.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.h == nil {
		return pathErr("close", f.path, fs.ErrClosed)
	}
	h := f.h
	f.h, f.buf = nil, nil
	if f.large {
		f.c.dropLarge()
	}
	if err := f.c.alive(); err != nil {
		return pathErr("close", f.path, err)
	}
	return pathErr("close", f.path, h.Close())
}

// Writer is a file that is open for writing. Writes are buffered, so an error may be returned by a
// later Write or by Close. Always check the result of Close. The buffer is emptied before a program
// runs, and before another method of the Context is given the same path.
type Writer struct {
	c    *Context
	path string

	mu    sync.Mutex
	h     HostFile // nil once closed
	off   int64    // file offset of buf
	buf   []byte
	large bool  // buf may grow to maxIO instead of bufferSize
	err   error // first write error; sticky
}

var _ io.WriteCloser = (*Writer)(nil)

// Create opens a file for writing and truncates it. See [Context.WriteFile] for the permissions
// that the file gets. The caller must close the Writer.
func (c *Context) Create(name string) (*Writer, error) {
	w, _, err := c.openWriter("create", name, OpenWrite|OpenCreate|OpenTrunc)
	return w, err
}

// Append opens a file for writing at its end. A missing file is created, and any file loses
// readers, as with [Context.WriteFile]. The caller must close the Writer.
func (c *Context) Append(name string) (*Writer, error) {
	w, a, err := c.openWriter("append", name, OpenWrite|OpenCreate)
	if err == nil {
		w.off = a.Size
	}
	return w, err
}

func (c *Context) openWriter(op, name string, flag OpenFlag) (w *Writer, a Attr, err error) {
	var f HostFile
	err = c.onPath(op, name, func(p string) error {
		return c.withParents(p, func() (err error) {
			f, a, err = c.host.Open(p, flag, 0o644)
			return err
		})
	})
	if err != nil {
		return nil, a, err
	}
	return c.newWriter(name, f), a, nil
}

// newWriter returns a Writer that End closes, unless the script does.
func (c *Context) newWriter(name string, f HostFile) *Writer {
	w := &Writer{c: c, path: name, h: f}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.writers == nil {
		c.mu.writers = map[*Writer]string{}
	}
	c.mu.writers[w] = path.Clean(name)
	return w
}

func (w *Writer) writeAndClose(data []byte) error {
	_, err := w.Write(data)
	return cmp.Or(err, w.Close())
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.h == nil {
		return 0, pathErr("write", w.path, fs.ErrClosed)
	}
	total := len(p)
	for w.err == nil && len(p) > 0 {
		size := bufferSize
		if w.large {
			size = maxIO
		}
		if len(w.buf) == 0 && len(p) >= size {
			n := min(len(p), maxIO)
			w.writeHostLocked(p[:n])
			p = p[n:]
			continue
		}
		n := min(len(p), size-len(w.buf))
		if need := len(w.buf) + n; need > cap(w.buf) {
			w.buf = append(make([]byte, 0, min(size, max(need, 2*cap(w.buf)))), w.buf...)
		}
		w.buf = append(w.buf, p[:n]...)
		p = p[n:]
		if len(w.buf) == size {
			w.flushLocked()
		}
	}
	if w.err != nil {
		return total - len(p), w.err
	}
	return total, nil
}

// WriteString implements io.StringWriter.
func (w *Writer) WriteString(s string) (int, error) { return w.Write([]byte(s)) }

// flush empties the buffer. The next Write or Close returns its error.
func (w *Writer) flush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.flushLocked()
}

func (w *Writer) flushLocked() {
	if len(w.buf) > 0 && w.err == nil {
		w.writeHostLocked(w.buf)
	}
	w.buf = w.buf[:0]
}

// writeHostLocked makes one write request and records its error.
func (w *Writer) writeHostLocked(p []byte) {
	if err := w.c.beginRequest(); err != nil {
		w.err = pathErr("write", w.path, err)
		return
	}
	n, err := w.h.WriteAt(p, w.off)
	w.off += int64(n)
	w.c.written.Add(int64(n))
	if err == nil && n < len(p) {
		err = io.ErrShortWrite
	}
	if err != nil {
		w.err = pathErr("write", w.path, err)
		return
	}
	w.large = w.large || w.c.takeLarge() // more writes are likely to follow
}

// Close flushes the buffer and closes the file. It also returns the error of any earlier write.
func (w *Writer) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.h == nil {
		return pathErr("close", w.path, fs.ErrClosed)
	}
	w.flushLocked()
	h := w.h
	w.h, w.buf = nil, nil
	if w.large {
		w.c.dropLarge()
	}
	w.c.mu.Lock()
	delete(w.c.mu.writers, w)
	ended := w.c.mu.ended
	w.c.mu.Unlock()
	if ended {
		return pathErr("close", w.path, errEnded)
	}
	return cmp.Or(w.err, pathErr("close", w.path, h.Close()))
}
