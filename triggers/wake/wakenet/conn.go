package wakenet

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"
)

// A stream is what conn needs of a wake.Conn.
type stream interface {
	io.ReadWriteCloser
	CloseWrite() error
}

// The most that one transfer reads or writes, in bytes.
const (
	readSize  = 64 << 10
	writeSize = 256 << 10
)

// conn implements net.Conn. The node has one deadline for both directions, and takes its expiry for
// an outage, whereas drivers set deadlines to interrupt themselves. So conn keeps the deadlines,
// and each transfer runs in a goroutine that may outlast its Read or Write.
type conn struct {
	stream stream
	remote address

	mu      sync.Mutex // guards the rest; not held during a transfer
	changed sync.Cond
	closed  bool
	in, out direction
	buf     []byte // belongs to the read in progress
	unread  []byte // a part of buf
}

// A direction is the state of reading or of writing.
type direction struct {
	turn     sync.Mutex // held during a Read or Write; taken before conn.mu
	deadline time.Time
	active   bool  // a transfer is in progress
	err      error // has ended this direction
}

func newConn(s stream, remote string) *conn {
	c := &conn{stream: s, remote: address(remote), buf: make([]byte, readSize)}
	c.changed.L = &c.mu
	return c
}

func (c *conn) Read(p []byte) (int, error) {
	c.in.turn.Lock()
	defer c.in.turn.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()

	for {
		if err := c.awaitLocked(&c.in); err != nil {
			return 0, c.opError("read", err)
		}
		if len(c.unread) > 0 || len(p) == 0 {
			n := copy(p, c.unread)
			c.unread = c.unread[n:]
			return n, nil
		}
		if c.in.err != nil {
			return 0, c.in.err
		}

		c.in.active = true
		go c.receive()
	}
}

func (c *conn) receive() {
	n, err := c.stream.Read(c.buf)
	c.update(func() { c.unread, c.in.err, c.in.active = c.buf[:n], err, false })
}

// Write counts the part that is in progress at a timeout as written, since it is still sent.
func (c *conn) Write(p []byte) (n int, err error) {
	c.out.turn.Lock()
	defer c.out.turn.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()

	if err := c.flushLocked(); err != nil {
		return 0, err
	}
	for part := range slices.Chunk(p, writeSize) {
		c.out.active = true
		go c.send(bytes.Clone(part))

		err := c.flushLocked()
		if c.out.err == nil {
			n += len(part)
		}
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

func (c *conn) send(data []byte) {
	_, err := c.stream.Write(data)
	c.update(func() { c.out.err, c.out.active = err, false })
}

// flushLocked waits for the write in progress, and returns its error.
func (c *conn) flushLocked() error {
	if err := c.awaitLocked(&c.out); err != nil {
		return c.opError("write", err)
	}
	return c.out.err
}

// awaitLocked waits until d has no transfer in progress. It fails after Close or the deadline.
func (c *conn) awaitLocked(d *direction) error {
	for {
		switch {
		case c.closed:
			return net.ErrClosed
		case !d.deadline.IsZero() && time.Until(d.deadline) <= 0:
			return os.ErrDeadlineExceeded
		case !d.active:
			return nil
		case d.deadline.IsZero():
			c.changed.Wait()
		default:
			alarm := time.AfterFunc(time.Until(d.deadline), func() { c.update(func() {}) })
			c.changed.Wait()
			alarm.Stop()
		}
	}
}

// update makes a change, and wakes the goroutines that wait.
func (c *conn) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()

	change()
	c.changed.Broadcast()
}

func (c *conn) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: c.remote.Network(), Addr: c.remote, Err: err}
}

// Close waits for the transfers that it ends, because a worker with goroutines is not reused.
func (c *conn) Close() error {
	var again bool
	c.update(func() { again, c.closed = c.closed, true })
	if again {
		return c.opError("close", net.ErrClosed)
	}
	if err := c.stream.Close(); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for c.in.active || c.out.active {
		c.changed.Wait()
	}
	return nil
}

// CloseWrite is that of net.TCPConn.
func (c *conn) CloseWrite() error {
	if _, err := c.Write(nil); err != nil {
		return err
	}
	return c.stream.CloseWrite()
}

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.update(func() { c.in.deadline = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.update(func() { c.out.deadline = t })
	return nil
}

// LocalAddr is unspecified: a function does not learn its node's address.
func (c *conn) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} }

// RemoteAddr is the address as it was dialed, so a driver can dial it again. That of an IP address
// is a *net.TCPAddr, which some libraries require.
func (c *conn) RemoteAddr() net.Addr {
	if literal, err := netip.ParseAddrPort(string(c.remote)); err == nil {
		return net.TCPAddrFromAddrPort(literal)
	}
	return c.remote
}

// An address is a HOST:PORT.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }
