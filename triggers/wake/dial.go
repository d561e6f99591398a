package wake

import (
	"context"
	"io"
	"time"
)

// Dialer is the part of a Host that makes TCP connections. Its error messages are meant for
// users. An error matches fs.ErrPermission if the script's directives or the node do not allow the
// connection.
type Dialer interface {
	// Dial connects to a HOST:PORT. The connection breaks when ctx ends.
	Dial(ctx context.Context, address string) (HostConn, error)
}

// HostConn is a connection of a Dialer. Its methods are those of [Conn]. One goroutine may read
// while another writes, and Close ends both. StartTLS is called only while neither does.
type HostConn interface {
	io.ReadWriteCloser
	CloseWrite() error
	SetDeadline(t time.Time) error
	StartTLS() error
}

// MaxConnections is how many TCP connections a function and its programs can have open at a time.
const MaxConnections = 16

// A Conn is a TCP connection that the node holds for a function. One goroutine may read while
// another writes. It is closed at the latest when the handler returns.
type Conn struct {
	c *Context
	h HostConn
}

// Dial connects to a HOST:PORT, which the script must name in a //wake:allow tcp directive, and the
// node must allow (`wakefs function allow`). `wakefs function test` and dry runs refuse to connect.
// For a library that takes a net.Conn or an http.Client, see package wakenet.
//
// Unlike changes to files, what was sent is not rolled back if the handler fails, and the next
// attempt sends it again. Send [Context.Key] with it so that the server can detect duplicates. As
// with [Context.HTTP], the connection is made only when what the handler has read is durable.
//
// A connection is one operation. What it sends counts against the write budget, what it receives
// against the read budget, and the time against the wall-clock budget. The log records the
// destination, the bytes and the time.
func (c *Context) Dial(address string) (*Conn, error) {
	h, err := c.ask("tcp", func() (HostConn, error) { return c.host.Dial(context.Background(), address) })
	if err != nil {
		return nil, err
	}
	return &Conn{c, h}, nil
}

// Read implements io.Reader. It returns io.EOF when the server has closed its side.
func (conn *Conn) Read(p []byte) (int, error) {
	if err := conn.c.alive(); err != nil {
		return 0, err
	}
	n, err := conn.h.Read(p)
	conn.c.read.Add(int64(n))
	return n, err
}

// Write implements io.Writer. Only the server's reply shows that the data has arrived.
func (conn *Conn) Write(p []byte) (int, error) {
	if err := conn.c.alive(); err != nil {
		return 0, err
	}
	n, err := conn.h.Write(p)
	conn.c.written.Add(int64(n))
	return n, err
}

// StartTLS encrypts the rest of the connection with TLS 1.2 or later. The server's certificate must
// be valid for the host that was dialed, and come from an authority that the node's machine trusts.
// If it fails, the connection is of no further use.
//
// Call it right after Dial, or when the protocol has agreed on it. Put a new bufio.Reader on the
// connection afterwards: what the old one holds was not encrypted, and may be forged.
func (conn *Conn) StartTLS() error { return conn.do(conn.h.StartTLS) }

// SetDeadline makes reads and writes fail after t, including those that wait already. The zero time
// means no deadline.
func (conn *Conn) SetDeadline(t time.Time) error {
	return conn.do(func() error { return conn.h.SetDeadline(t) })
}

// CloseWrite tells the server that nothing more is sent. Its reply can still be read.
func (conn *Conn) CloseWrite() error { return conn.do(conn.h.CloseWrite) }

// Close closes the connection.
func (conn *Conn) Close() error { return conn.do(conn.h.Close) }

func (conn *Conn) do(f func() error) error {
	if err := conn.c.alive(); err != nil {
		return err
	}
	return f()
}
