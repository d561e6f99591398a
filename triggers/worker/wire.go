package worker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

// kind is the type of a frame. A node and its worker exchange frames over one socket. A frame is
// the length of what follows (four bytes, little-endian), a kind (one byte) and a payload. The node
// sends a request and reads until its response; the worker may send calls and output in between.
// Frames are never in flight in both directions at once.
//
//	node   → worker   load, invoke, reply (to a call)
//	worker → node     hello, loaded (to load), call, output, done (to invoke)
type kind uint8

const (
	kindHello kind = iota + 1
	kindLoad
	kindLoaded
	kindInvoke
	kindCall
	kindReply
	kindOutput
	kindDone
)

const (
	// maxData limits the file data in one frame, in bytes.
	maxData = 1 << 20
	// maxFrame limits a whole frame: the data and its other fields.
	maxFrame = maxData + 128<<10
	// headerSize is the size of the length and the kind.
	headerSize = 5
	// maxString limits every path, name, link target and text in a frame.
	maxString = 64 << 10
)

// errProtocol is wrapped by every error about invalid data from the peer.
var errProtocol = errors.New("protocol violation")

func violation(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errProtocol, fmt.Sprintf(format, args...))
}

// conn reads and writes frames. It is not safe for concurrent use.
type conn struct {
	f  *os.File
	in []byte // unread input is in[r:w]
	r,
	w int
	out []byte // the frame being built

	idle func() // if not nil, called when the read deadline expires, which clears the deadline
}

func newConn(f *os.File) *conn {
	return &conn{f: f, in: make([]byte, 16<<10), out: make([]byte, 0, 4<<10)}
}

// read returns the next frame. The payload is valid until the next read.
func (c *conn) read() (kind, []byte, error) {
	if err := c.fill(headerSize); err != nil {
		return 0, nil, err
	}
	size := int(binary.LittleEndian.Uint32(c.in[c.r:]))
	if size < 1 || size > maxFrame {
		return 0, nil, violation("frame of %d bytes", size)
	}
	if err := c.fill(4 + size); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return 0, nil, err
	}
	k, payload := kind(c.in[c.r+4]), c.in[c.r+headerSize:c.r+4+size]
	c.r += 4 + size
	return k, payload, nil
}

// fill makes at least n bytes available at c.r.
func (c *conn) fill(n int) error {
	if c.w-c.r >= n {
		return nil
	}
	if c.r == c.w {
		c.r, c.w = 0, 0
	}
	if c.r+n > len(c.in) {
		buf := c.in
		if n > len(buf) {
			buf = make([]byte, n)
		}
		c.w = copy(buf, c.in[c.r:c.w])
		c.in, c.r = buf, 0
	}
	for c.w-c.r < n {
		m, err := c.f.Read(c.in[c.w:])
		c.w += m
		if c.idle != nil && errors.Is(err, os.ErrDeadlineExceeded) {
			if err := c.f.SetReadDeadline(time.Time{}); err != nil {
				return err
			}
			c.idle()
		} else if err != nil && c.w-c.r < n {
			return err
		}
	}
	return nil
}

// pending reports whether unread bytes have been received.
func (c *conn) pending() bool { return c.w > c.r }

// begin starts a frame in c.out; the caller appends the payload and calls send.
func (c *conn) begin(k kind) {
	c.out = append(c.out[:0], 0, 0, 0, 0, byte(k))
}

func (c *conn) send() error {
	size := len(c.out) - 4
	if size > maxFrame {
		return fmt.Errorf("frame of %d bytes is too large", size)
	}
	binary.LittleEndian.PutUint32(c.out, uint32(size))
	_, err := c.f.Write(c.out)
	return err
}

// The put methods append to the frame being built. A decoder has their inverses.

func (c *conn) putByte(v byte)     { c.out = append(c.out, v) }
func (c *conn) putUint(v uint64)   { c.out = binary.AppendUvarint(c.out, v) }
func (c *conn) putInt(v int64)     { c.out = binary.AppendVarint(c.out, v) }
func (c *conn) putBytes(v []byte)  { c.out = append(binary.AppendUvarint(c.out, uint64(len(v))), v...) }
func (c *conn) putString(v string) { c.out = append(binary.AppendUvarint(c.out, uint64(len(v))), v...) }

func (c *conn) putBool(v bool) {
	b := byte(0)
	if v {
		b = 1
	}
	c.putByte(b)
}

func (c *conn) putTime(t time.Time) {
	c.putInt(t.Unix())
	c.putUint(uint64(t.Nanosecond()))
}

// decoder decodes a payload. The first violation is kept in err, and after it every method returns
// zero.
type decoder struct {
	b   []byte
	err error
}

func (d *decoder) fail(what string) {
	if d.err == nil {
		d.err = violation("%s", what)
	}
	d.b = nil
}

func (d *decoder) byte() byte {
	if len(d.b) == 0 {
		d.fail("short frame")
		return 0
	}
	v := d.b[0]
	d.b = d.b[1:]
	return v
}

func (d *decoder) bool() bool {
	v := d.byte()
	if v > 1 {
		d.fail("bad boolean")
	}
	return v == 1
}

func (d *decoder) uint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 {
		d.fail("bad number")
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *decoder) int() int64 {
	v, n := binary.Varint(d.b)
	if n <= 0 {
		d.fail("bad number")
		return 0
	}
	d.b = d.b[n:]
	return v
}

// bytes returns at most limit bytes, which alias the frame.
func (d *decoder) bytes(limit int) []byte {
	n := d.uint()
	if n > uint64(len(d.b)) || n > uint64(limit) {
		d.fail("bad length")
		return nil
	}
	v := d.b[:n:n]
	d.b = d.b[n:]
	return v
}

func (d *decoder) string() string { return string(d.bytes(maxString)) }

func (d *decoder) time() time.Time {
	sec, nsec := d.int(), d.uint()
	if nsec >= 1e9 {
		d.fail("bad time")
		return time.Time{}
	}
	return time.Unix(sec, int64(nsec))
}

// count decodes a number of items, each of which takes at least one byte of the remaining frame.
func (d *decoder) count() int {
	n := d.uint()
	if n > uint64(len(d.b)) {
		d.fail("bad count")
		return 0
	}
	return int(n)
}

// end returns the first violation. Trailing bytes count as one.
func (d *decoder) end() error {
	if d.err == nil && len(d.b) > 0 {
		d.fail("frame too long")
	}
	return d.err
}
