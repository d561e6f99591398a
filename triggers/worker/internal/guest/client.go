package guest

import (
	"io/fs"
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// client is the wake.Host inside a worker. It forwards each call to the node.
type client struct {
	http    sync.Mutex // held across the calls of one HTTP request; taken before mu
	usage   sync.Mutex // likewise, for one list of usage
	sources sync.Mutex // held across the calls for one result; taken before mu
	command sync.Mutex // held while a program runs; taken before http
	mu      sync.Mutex // serializes calls and output; guards c
	c       *protocol.Conn
	// busy is set by each call that is not for a connection; see yield.
	busy atomic.Bool
	// die ends the process. A worker that cannot reach its node is useless.
	die func(error)
}

var _ wake.Host = (*client)(nil)

// call sends the request that put encodes, and passes the response to get for decoding.
func (h *client) call(o protocol.Op, put func(c *protocol.Conn), get func(d *protocol.Decoder)) error {
	if o != protocol.OpConn {
		h.busy.Store(true)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.c.Begin(protocol.KindCall)
	h.c.PutByte(byte(o))
	put(h.c)
	if len(h.c.Out) > protocol.MaxFrame {
		return wake.ErrNameTooLong
	}
	if err := h.c.Send(); err != nil {
		h.die(err)
	}
	k, payload, err := h.c.Read()
	if err != nil {
		h.die(err)
	}
	d := protocol.Decoder{Rest: payload}
	code := d.Byte()
	if k != protocol.KindReply || d.Err != nil {
		h.die(protocol.Violation("no reply"))
	}
	if get != nil {
		get(&d)
		if d.Err != nil {
			h.die(d.Err)
		}
	}
	return protocol.ErrOf(code)
}

// output sends text for the invocation's log.
func (h *client) output(text []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for len(text) > 0 {
		n := min(len(text), protocol.MaxString)
		h.c.Begin(protocol.KindOutput)
		h.c.PutBytes(text[:n])
		if err := h.c.Send(); err != nil {
			h.die(err)
		}
		text = text[n:]
	}
}

// checked rejects paths and names longer than protocol.MaxString, so that a request always fits in
// a frame.
func (h *client) checked(names ...string) error {
	for _, name := range names {
		if len(name) > protocol.MaxString {
			return wake.ErrNameTooLong
		}
	}
	return nil
}

func (h *client) onPaths(o protocol.Op, names ...string) error {
	if err := h.checked(names...); err != nil {
		return err
	}
	return h.call(o, func(c *protocol.Conn) {
		for _, name := range names {
			c.PutString(name)
		}
	}, nil)
}

func (h *client) Mkdir(path string, perm fs.FileMode) error {
	if err := h.checked(path); err != nil {
		return err
	}
	return h.call(protocol.OpMkdir, func(c *protocol.Conn) { c.PutString(path); c.PutUint(uint64(perm)) }, nil)
}

func (h *client) Remove(path string) error { return h.onPaths(protocol.OpRemove, path) }
func (h *client) Rename(oldPath, newPath string) error {
	return h.onPaths(protocol.OpRename, oldPath, newPath)
}
func (h *client) Symlink(target, path string) error {
	return h.onPaths(protocol.OpSymlink, target, path)
}
func (h *client) Link(oldPath, newPath string) error {
	return h.onPaths(protocol.OpLink, oldPath, newPath)
}

func (h *client) RemoveXattr(path, name string) error {
	return h.onPaths(protocol.OpRemoveXattr, path, name)
}

func (h *client) Stat(path string, follow bool) (a wake.Attr, err error) {
	if err := h.checked(path); err != nil {
		return a, err
	}
	err = h.call(protocol.OpStat,
		func(c *protocol.Conn) { c.PutString(path); c.PutBool(follow) },
		func(d *protocol.Decoder) {
			if len(d.Rest) > 0 {
				a = d.Attr()
			}
		})
	return a, err
}

func (h *client) ReadDir(path, after string, limit int) (page []wake.Attr, err error) {
	if err := h.checked(path, after); err != nil {
		return nil, err
	}
	err = h.call(protocol.OpReadDir,
		func(c *protocol.Conn) {
			c.PutString(path)
			c.PutString(after)
			c.PutUint(uint64(min(limit, protocol.MaxPage)))
		},
		func(d *protocol.Decoder) {
			if len(d.Rest) > 0 {
				for range d.Count() {
					page = append(page, d.Attr())
				}
			}
		})
	return page, err
}

func (h *client) Readlink(path string) (target string, err error) {
	if err := h.checked(path); err != nil {
		return "", err
	}
	err = h.call(protocol.OpReadlink,
		func(c *protocol.Conn) { c.PutString(path) },
		func(d *protocol.Decoder) {
			if len(d.Rest) > 0 {
				target = d.Text()
			}
		})
	return target, err
}

func (h *client) SetAttr(path string, change wake.Change) error {
	if err := h.checked(path); err != nil {
		return err
	}
	return h.call(protocol.OpSetAttr, func(c *protocol.Conn) { c.PutString(path); c.PutChange(&change) }, nil)
}

func (h *client) GetXattr(path, name string) (value []byte, err error) {
	if err := h.checked(path, name); err != nil {
		return nil, err
	}
	err = h.call(protocol.OpGetXattr,
		func(c *protocol.Conn) { c.PutString(path); c.PutString(name) },
		func(d *protocol.Decoder) {
			if len(d.Rest) > 0 {
				value = append([]byte{}, d.Bytes(protocol.MaxXattr)...)
			}
		})
	return value, err
}

func (h *client) SetXattr(path, name string, value []byte, flag wake.XattrFlag) error {
	if err := h.checked(path, name); err != nil {
		return err
	}
	if len(value) > protocol.MaxXattr {
		return wake.ErrFileTooLarge
	}
	return h.call(protocol.OpSetXattr, func(c *protocol.Conn) {
		c.PutString(path)
		c.PutString(name)
		c.PutBytes(value)
		c.PutByte(byte(flag))
	}, nil)
}

func (h *client) ListXattr(path string) (names []string, err error) {
	if err := h.checked(path); err != nil {
		return nil, err
	}
	err = h.call(protocol.OpListXattr,
		func(c *protocol.Conn) { c.PutString(path) },
		func(d *protocol.Decoder) {
			if len(d.Rest) > 0 {
				for range d.Count() {
					names = append(names, d.Text())
				}
			}
		})
	return names, err
}

// wake.Context uses ReadWhole and WriteWhole for small files; see package wake.

func (h *client) ReadWhole(path string) (data []byte, whole bool, err error) {
	if err := h.checked(path); err != nil {
		return nil, false, err
	}
	err = h.call(protocol.OpReadWhole,
		func(c *protocol.Conn) { c.PutString(path) },
		func(d *protocol.Decoder) {
			if len(d.Rest) > 0 {
				whole = d.Bool()
				data = append([]byte{}, d.Bytes(protocol.MaxData)...)
			}
		})
	return data, whole, err
}

func (h *client) WriteWhole(path string, data []byte, perm fs.FileMode) error {
	if err := h.checked(path); err != nil {
		return err
	}
	return h.call(protocol.OpWriteWhole, func(c *protocol.Conn) { c.PutString(path); c.PutUint(uint64(perm)); c.PutBytes(data) }, nil)
}

func (h *client) Open(path string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error) {
	var a wake.Attr
	if err := h.checked(path); err != nil {
		return nil, a, err
	}
	f := &clientFile{h: h}
	err := h.call(protocol.OpOpen,
		func(c *protocol.Conn) { c.PutString(path); c.PutByte(byte(flag)); c.PutUint(uint64(perm)) },
		func(d *protocol.Decoder) {
			if len(d.Rest) > 0 {
				f.id = d.Uint()
				a = d.Attr()
			}
		})
	if err != nil {
		return nil, a, err
	}
	return f, a, nil
}

// clientFile is a handle to a file that the node holds open.
type clientFile struct {
	h  *client
	id uint64
}

func (f *clientFile) ReadAt(p []byte, off int64) (n int, err error) {
	if off < 0 {
		return 0, fs.ErrInvalid
	}
	if len(p) > protocol.MaxData {
		p = p[:protocol.MaxData]
	}
	err = f.h.call(protocol.OpReadAt,
		func(c *protocol.Conn) { c.PutUint(f.id); c.PutInt(off); c.PutUint(uint64(len(p))) },
		func(d *protocol.Decoder) {
			if len(d.Rest) > 0 {
				n = copy(p, d.Bytes(protocol.MaxData))
			}
		})
	return n, err
}

func (f *clientFile) WriteAt(p []byte, off int64) (n int, err error) {
	if off < 0 {
		return 0, fs.ErrInvalid
	}
	for n < len(p) {
		part := p[n:min(len(p), n+protocol.MaxData)]
		err := f.h.call(protocol.OpWriteAt, func(c *protocol.Conn) { c.PutUint(f.id); c.PutInt(off + int64(n)); c.PutBytes(part) }, nil)
		if err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// Share implements wake.Host.
func (h *client) Share(dst, src wake.HostFile, size int64) (n int64, err error) {
	to, from := dst.(*clientFile), src.(*clientFile)
	err = h.call(protocol.OpShare,
		func(c *protocol.Conn) { c.PutUint(to.id); c.PutUint(from.id); c.PutInt(size) },
		func(d *protocol.Decoder) {
			if len(d.Rest) > 0 {
				n = d.Int()
			}
		})
	return n, err
}

func (f *clientFile) Close() error {
	return f.h.call(protocol.OpClose, func(c *protocol.Conn) { c.PutUint(f.id) }, nil)
}
