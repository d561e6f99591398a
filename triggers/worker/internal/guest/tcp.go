package guest

import (
	"cmp"
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// Dial implements wake.Dialer.
func (h *client) Dial(_ context.Context, address string) (_ wake.HostConn, err error) {
	if err := h.checked(address); err != nil {
		return nil, err
	}
	c := &clientConn{h: h}
	lost := h.call(protocol.OpDial, func(c *protocol.Conn) { c.PutString(address) }, func(d *protocol.Decoder) {
		if err = d.Result(); err == nil {
			c.id = d.Uint()
		}
	})
	if err = errors.Join(lost, err); err != nil {
		return nil, err
	}
	return c, nil
}

// clientConn is a connection that the node holds open.
type clientConn struct {
	h                *client
	id               uint64
	reading, writing sync.Mutex // each held across the calls of one transfer
}

// call sends one protocol.OpConn. If it is done, get receives its data.
func (c *clientConn) call(o protocol.ConnOp, put func(*protocol.Conn), get func(data []byte)) (done bool, err error) {
	lost := c.h.call(protocol.OpConn, func(w *protocol.Conn) {
		w.PutByte(byte(o))
		w.PutUint(c.id)
		if put != nil {
			put(w)
		}
	}, func(d *protocol.Decoder) {
		done = d.Bool()
		if !done {
			return
		}
		if data := d.Bytes(protocol.MaxTransfer); get != nil {
			get(data)
		}
		err = d.Result()
	})
	return done || lost != nil, cmp.Or(lost, err)
}

// transfer starts a read or write, and waits for it.
func (c *clientConn) transfer(start, await protocol.ConnOp, put func(*protocol.Conn), get func(data []byte)) error {
	c.h.busy.Store(false)
	done, err := c.call(start, put, get)
	for !done {
		c.h.yield()
		done, err = c.call(await, nil, get)
	}
	return err
}

// pollPause is how long a transfer leaves the socket to other calls between two polls.
const pollPause = 10 * time.Millisecond

// yield lets other goroutines make their calls, which a poll would hold up. Many clients keep a
// goroutine that reads from a silent server all the time.
func (h *client) yield() {
	runtime.Gosched()
	if h.busy.Load() {
		time.Sleep(pollPause)
		h.busy.Store(false)
	}
}

func (c *clientConn) Read(p []byte) (n int, err error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	err = c.transfer(protocol.ConnRead, protocol.ConnAwaitRead,
		func(w *protocol.Conn) { w.PutUint(uint64(min(len(p), protocol.MaxTransfer))) },
		func(data []byte) { n = copy(p, data) })
	if errors.Is(err, io.EOF) {
		return n, io.EOF
	}
	return n, err
}

func (c *clientConn) Write(p []byte) (n int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	for part := range slices.Chunk(p, protocol.MaxTransfer) {
		if err := c.transfer(protocol.ConnWrite, protocol.ConnAwaitWrite, func(w *protocol.Conn) { w.PutBytes(part) }, nil); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

func (c *clientConn) control(o protocol.ConnOp, put func(*protocol.Conn)) error {
	_, err := c.call(o, put, nil)
	return err
}

func (c *clientConn) SetDeadline(t time.Time) error {
	return c.control(protocol.ConnDeadline, func(w *protocol.Conn) { w.PutTime(t) })
}

func (c *clientConn) StartTLS() error { return c.control(protocol.ConnStartTLS, nil) }

func (c *clientConn) Close() error { return c.control(protocol.ConnClose, nil) }

func (c *clientConn) CloseWrite() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.control(protocol.ConnCloseWrite, nil)
}
