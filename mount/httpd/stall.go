package httpd

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

// A transfer may take any time, as long as it makes progress. The errors of setting deadlines are
// dropped: a closed connection fails the next read or write.

// maxWriteStall is how long a client may take nothing of a response.
const maxWriteStall = 30 * time.Second

// LimitStalls makes a read of the request's body fail with os.ErrDeadlineExceeded if nothing
// arrives for the timeout.
func LimitStalls(w http.ResponseWriter, r *http.Request, timeout time.Duration) {
	if r.ContentLength == 0 {
		return
	}
	control := http.NewResponseController(w)
	// This is also for net/http, which skips an unread body.
	_ = control.SetReadDeadline(time.Now().Add(timeout))
	r.Body = &timedBody{ReadCloser: r.Body, control: control, timeout: timeout}
}

type timedBody struct {
	io.ReadCloser
	control *http.ResponseController
	timeout time.Duration
}

func (b *timedBody) Read(p []byte) (int, error) {
	_ = b.control.SetReadDeadline(time.Now().Add(b.timeout))
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF { // or net/http would take a long action for a lost connection
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}

// progressInterval is how often a blocked write tries again. The kernel wakes a writer only when a
// third of its buffer is free, which takes minutes for a slow reader, but it accepts bytes sooner.
const progressInterval = 5 * time.Second

// timedConn is a connection whose writes fail after maxWriteStall without progress. It lies below
// TLS, which cannot resume a write that has timed out.
type timedConn struct {
	net.Conn
	hasDeadline atomic.Bool // the user of the connection has set one for writes
}

func (c *timedConn) Write(p []byte) (written int, err error) {
	if c.hasDeadline.Load() {
		return c.Conn.Write(p)
	}
	now := time.Now()
	progress := now
	for {
		_ = c.Conn.SetWriteDeadline(now.Add(progressInterval))
		n, err := c.Conn.Write(p[written:])
		written += n
		if !errors.Is(err, os.ErrDeadlineExceeded) || c.hasDeadline.Load() {
			return written, err
		}
		now = time.Now()
		if n > 0 {
			progress = now
		}
		if now.Sub(progress) >= maxWriteStall {
			return written, err
		}
	}
}

func (c *timedConn) SetWriteDeadline(t time.Time) error {
	c.hasDeadline.Store(!t.IsZero())
	return c.Conn.SetWriteDeadline(t)
}

// CloseWrite lets net/http close the connection gently after an early response.
func (c *timedConn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}
