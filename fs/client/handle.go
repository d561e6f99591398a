package client

import (
	"cmp"
	"context"

	"github.com/wakefs/wakefs/fs"
)

// OpenFlags say what a handle is for.
type OpenFlags uint8

// The flags of Open.
const (
	Read     OpenFlags = 1 << iota
	Write              // bytes may be written
	Append             // nothing is written but at the end, which is all that an append-only file allows
	Truncate           // empty the file first; with Write
)

// Handle is an open file. Its methods may be called concurrently.
type Handle struct {
	f     *file
	flags OpenFlags
}

// Open opens an inode, in the name of cred where that changes something. KindIsDir,
// KindInvalid (no regular file), KindNotFound.
func (c *Client) Open(ctx context.Context, cred *fs.Cred, ino fs.Ino, flags OpenFlags) (*Handle, fs.Attr, error) {
	f := c.get(ino)
	attr, err := c.open(ctx, cred, f, flags)
	if err != nil {
		c.put(f)
		return nil, fs.Attr{}, err
	}
	f.mu.Lock()
	f.mu.validated = cmp.Or(f.mu.validated, attr.Version)
	f.mu.Unlock()
	f.opened(flags)
	return &Handle{f: f, flags: flags}, attr, nil
}

func (c *Client) open(ctx context.Context, cred *fs.Cred, f *file, flags OpenFlags) (fs.Attr, error) {
	if flags&Truncate != 0 {
		attr, err := c.SetAttr(ctx, cred, &fs.SetAttr{Ino: f.ino, Set: fs.SetSize})
		if err == nil {
			f.mu.Lock()
			f.mu.touched = true
			f.mu.Unlock()
		}
		return attr, err
	}
	attr, err := c.meta.GetAttr(ctx, f.ino)
	if err != nil {
		return attr, err
	}
	if !attr.IsRegular() {
		return attr, fs.E("open", fs.KindInvalid, "", nil)
	}
	if flags&Write != 0 && (attr.Flags&fs.Immutable != 0 || attr.Flags&fs.AppendOnly != 0 && flags&Append == 0) {
		return attr, fs.Errorf("open", fs.KindPermission, "", "the file is immutable or append-only (chattr)")
	}
	// What was cached while nobody looked is checked here: the promise of close-to-open.
	f.mu.Lock()
	if f.mu.valid && f.mu.attr.Version != attr.Version {
		f.invalidateLocked()
	}
	f.mu.Unlock()
	return attr, c.Overlay(ctx, &attr)
}

// Create makes a regular file and opens it. With an empty name it has none (O_TMPFILE).
// Errors as fs.Create's.
func (c *Client) Create(ctx context.Context, cred *fs.Cred, dir fs.Ino, name string, mode, umask uint32, flags OpenFlags) (*Handle, fs.Attr, error) {
	attr, err := c.Make(ctx, cred, &fs.Create{Parent: dir, Name: name, Mode: fs.ModeRegular | mode&^fs.ModeType, Umask: umask})
	if err != nil {
		return nil, attr, err
	}
	f := c.get(attr.Ino)
	f.mu.Lock()
	f.mu.touched, f.mu.fresh, f.mu.validated = true, flags&Write != 0, attr.Version
	if !f.mu.valid {
		f.cacheLocked(&attr, 0, fs.MaxSize, nil)
	}
	f.mu.Unlock()
	f.opened(flags)
	return &Handle{f: f, flags: flags}, attr, nil
}

// Ino is the inode that is open.
func (h *Handle) Ino() fs.Ino { return h.f.ino }

// Flags are those the handle was opened with.
func (h *Handle) Flags() OpenFlags { return h.flags }

// ReadAt reads into dst from off. Fewer bytes than asked, or none, only at the end of the
// file, without an error.
func (h *Handle) ReadAt(ctx context.Context, dst []byte, off int64) (int, error) {
	return h.f.read(ctx, dst, off)
}

// WriteAt writes p at off, or with atEnd at the end of the file, wherever that is. It returns when p
// is in memory, where every reader of this client sees it. KindTooBig.
func (h *Handle) WriteAt(ctx context.Context, p []byte, off int64, atEnd bool) error {
	_, err := h.f.write(ctx, p, off, atEnd)
	return err
}

// Flush is for a close(2): what was written, and that the file was made or truncated, is
// durable (or, with Options.Relaxed, visible) at the return, or its error is the return.
func (h *Handle) Flush(ctx context.Context) error {
	f := h.f
	if h.flags&Write == 0 {
		return nil
	}
	if f.c.o.Relaxed {
		return f.commit(ctx, flushOptions{wait: fs.Accepted, close: true})
	}
	return f.commit(ctx, flushOptions{wait: fs.Committed, close: true})
}

// FlushWaits tells whether Flush is likely to wait for a disk.
func (h *Handle) FlushWaits() bool { return h.flags&Write != 0 && !h.f.c.o.Relaxed }

// Fsync makes the file durable as it is now.
func (h *Handle) Fsync(ctx context.Context) error {
	return h.f.commit(ctx, flushOptions{wait: fs.Committed, sync: true})
}

// Release ends the handle. What mmap left is committed here; an error of that has nobody
// else to tell and is returned for the log. The file is announced as complete if
// nothing else did.
func (h *Handle) Release(ctx context.Context) error {
	f, c := h.f, h.f.c
	var err error
	if h.flags&Write != 0 {
		f.mu.Lock()
		f.mu.writers--
		last := f.mu.writers == 0
		f.mu.Unlock()
		c.openWriters.Add(-1)
		err = f.commit(ctx, flushOptions{wait: fs.Accepted, close: true, released: last})
		if c.addWriters(f, -1) == 0 && c.o.Released != nil {
			c.o.Released(f.ino)
		}
	}
	if err != nil && ctx.Err() != nil { // the mount ends, and SyncAll stores what it can
		return err
	}
	if c.put(f) {
		f.flush.Lock()
		f.discard(ctx) // what could not be committed is lost, and was reported
		f.flush.Unlock()
		c.LetGo(ctx, f.ino)
	}
	return err
}

// opened counts a new handle.
func (f *file) opened(flags OpenFlags) {
	if flags&Write == 0 {
		return
	}
	f.c.addWriters(f, 1)
	f.c.openWriters.Add(1)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.writers++
}

// addWriters counts a handle that may write in or out, and returns how many the file has.
func (c *Client) addWriters(f *file, more int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	f.writers += more
	return f.writers
}

// Writing tells whether somebody has the file open for writing here.
func (c *Client) Writing(ino fs.Ino) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.mu.files[ino]
	return f != nil && f.writers > 0
}
