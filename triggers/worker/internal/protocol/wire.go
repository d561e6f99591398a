package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

// SocketFD is the descriptor of a worker's socket.
const SocketFD = 3

// A Kind is the type of a frame.
type Kind uint8

// The kinds of frames; the package's comment has their payloads.
const (
	KindHello Kind = iota + 1
	KindLoad
	KindLoaded
	KindInvoke
	KindCall
	KindReply
	KindOutput
	KindDone
)

const (
	// MaxData limits the file data in one frame, in bytes.
	MaxData = 1 << 20
	// MaxFrame limits a whole frame: the data and its other fields.
	MaxFrame = MaxData + 128<<10
	// HeaderSize is the size of the length and the kind.
	HeaderSize = 5
	// MaxString limits every path, name, link target and text in a frame.
	MaxString = 64 << 10
)

// ErrViolation is wrapped by every error about invalid data from the peer.
var ErrViolation = errors.New("protocol violation")

// Violation returns an error that wraps ErrViolation.
func Violation(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrViolation, fmt.Sprintf(format, args...))
}

// A Conn reads and writes frames. It is not safe for concurrent use.
type Conn struct {
	File *os.File
	in   []byte // unread input is in[r:w]
	r,
	w int
	Out []byte // the frame being built

	Idle func() // if not nil, called when the read deadline expires, which clears the deadline
}

func NewConn(f *os.File) *Conn {
	return &Conn{File: f, in: make([]byte, 16<<10), Out: make([]byte, 0, 4<<10)}
}

// Read returns the next frame. The payload is valid until the next read.
func (c *Conn) Read() (Kind, []byte, error) {
	if err := c.fill(HeaderSize); err != nil {
		return 0, nil, err
	}
	size := int(binary.LittleEndian.Uint32(c.in[c.r:]))
	if size < 1 || size > MaxFrame {
		return 0, nil, Violation("frame of %d bytes", size)
	}
	if err := c.fill(4 + size); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return 0, nil, err
	}
	k, payload := Kind(c.in[c.r+4]), c.in[c.r+HeaderSize:c.r+4+size]
	c.r += 4 + size
	return k, payload, nil
}

// fill makes at least n bytes available at c.r.
func (c *Conn) fill(n int) error {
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
		m, err := c.File.Read(c.in[c.w:])
		c.w += m
		if c.Idle != nil && errors.Is(err, os.ErrDeadlineExceeded) {
			if err := c.File.SetReadDeadline(time.Time{}); err != nil {
				return err
			}
			c.Idle()
		} else if err != nil && c.w-c.r < n {
			return err
		}
	}
	return nil
}

// Pending reports whether unread bytes have been received.
func (c *Conn) Pending() bool { return c.w > c.r }

// Begin starts a frame in c.Out; the caller appends the payload and calls Send.
func (c *Conn) Begin(k Kind) {
	c.Out = append(c.Out[:0], 0, 0, 0, 0, byte(k))
}

func (c *Conn) Send() error {
	size := len(c.Out) - 4
	if size > MaxFrame {
		return fmt.Errorf("frame of %d bytes is too large", size)
	}
	binary.LittleEndian.PutUint32(c.Out, uint32(size))
	_, err := c.File.Write(c.Out)
	return err
}

// The Put methods append to the frame being built. A Decoder has their inverses.

func (c *Conn) PutByte(v byte)     { c.Out = append(c.Out, v) }
func (c *Conn) PutUint(v uint64)   { c.Out = binary.AppendUvarint(c.Out, v) }
func (c *Conn) PutInt(v int64)     { c.Out = binary.AppendVarint(c.Out, v) }
func (c *Conn) PutBytes(v []byte)  { c.Out = append(binary.AppendUvarint(c.Out, uint64(len(v))), v...) }
func (c *Conn) PutString(v string) { c.Out = append(binary.AppendUvarint(c.Out, uint64(len(v))), v...) }

func (c *Conn) PutBool(v bool) {
	b := byte(0)
	if v {
		b = 1
	}
	c.PutByte(b)
}

func (c *Conn) PutTime(t time.Time) {
	c.PutInt(t.Unix())
	c.PutUint(uint64(t.Nanosecond()))
}

// A Decoder decodes a payload. The first violation is kept in Err, and after it every method
// returns zero.
type Decoder struct {
	Rest []byte // not yet decoded
	Err  error
}

func (d *Decoder) Fail(what string) {
	if d.Err == nil {
		d.Err = Violation("%s", what)
	}
	d.Rest = nil
}

func (d *Decoder) Byte() byte {
	if len(d.Rest) == 0 {
		d.Fail("short frame")
		return 0
	}
	v := d.Rest[0]
	d.Rest = d.Rest[1:]
	return v
}

func (d *Decoder) Bool() bool {
	v := d.Byte()
	if v > 1 {
		d.Fail("bad boolean")
	}
	return v == 1
}

func (d *Decoder) Uint() uint64 {
	v, n := binary.Uvarint(d.Rest)
	if n <= 0 {
		d.Fail("bad number")
		return 0
	}
	d.Rest = d.Rest[n:]
	return v
}

func (d *Decoder) Int() int64 {
	v, n := binary.Varint(d.Rest)
	if n <= 0 {
		d.Fail("bad number")
		return 0
	}
	d.Rest = d.Rest[n:]
	return v
}

// Bytes returns at most limit bytes, which alias the frame.
func (d *Decoder) Bytes(limit int) []byte {
	n := d.Uint()
	if n > uint64(len(d.Rest)) || n > uint64(limit) {
		d.Fail("bad length")
		return nil
	}
	v := d.Rest[:n:n]
	d.Rest = d.Rest[n:]
	return v
}

func (d *Decoder) Text() string { return string(d.Bytes(MaxString)) }

func (d *Decoder) Time() time.Time {
	sec, nsec := d.Int(), d.Uint()
	if nsec >= 1e9 {
		d.Fail("bad time")
		return time.Time{}
	}
	return time.Unix(sec, int64(nsec))
}

// Count decodes a number of items, each of which takes at least one byte of the remaining frame.
func (d *Decoder) Count() int {
	n := d.Uint()
	if n > uint64(len(d.Rest)) {
		d.Fail("bad count")
		return 0
	}
	return int(n)
}

// End returns the first violation. Trailing bytes count as one.
func (d *Decoder) End() error {
	if d.Err == nil && len(d.Rest) > 0 {
		d.Fail("frame too long")
	}
	return d.Err
}
