package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// This file is the protocol for a script's TCP connections. The node reads and writes in
// goroutines, and the worker asks for the result until there is one. Between its requests the
// script's other goroutines can make calls, so one can write while another reads.

// connOp is what an opConn does with a connection.
type connOp uint8

const (
	connRead connOp = iota
	connWrite
	connAwaitRead
	connAwaitWrite
	connDeadline
	connStartTLS
	connCloseWrite
	connClose
)

// firstPoll is how long the node first waits for a transfer. Each wait in vain doubles that, up to
// commandPoll.
const firstPoll = time.Millisecond

// maxTransfer limits one read or write, and so the node's buffers, in bytes.
const maxTransfer = 256 << 10

// Dial implements wake.Dialer.
func (h *client) Dial(_ context.Context, address string) (_ wake.HostConn, err error) {
	if err := h.checked(address); err != nil {
		return nil, err
	}
	c := &clientConn{h: h}
	lost := h.call(opDial, func(c *conn) { c.putString(address) }, func(d *decoder) {
		if err = d.error(); err == nil {
			c.id = d.uint()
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

// call sends one opConn. If it is done, get receives its data.
func (c *clientConn) call(o connOp, put func(*conn), get func(data []byte)) (done bool, err error) {
	lost := c.h.call(opConn, func(w *conn) {
		w.putByte(byte(o))
		w.putUint(c.id)
		if put != nil {
			put(w)
		}
	}, func(d *decoder) {
		done = d.bool()
		if !done {
			return
		}
		if data := d.bytes(maxTransfer); get != nil {
			get(data)
		}
		err = d.error()
	})
	return done || lost != nil, cmp.Or(lost, err)
}

// transfer starts a read or write, and waits for it.
func (c *clientConn) transfer(start, await connOp, put func(*conn), get func(data []byte)) error {
	done, err := c.call(start, put, get)
	for !done {
		done, err = c.call(await, nil, get)
	}
	return err
}

func (c *clientConn) Read(p []byte) (n int, err error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	err = c.transfer(connRead, connAwaitRead,
		func(w *conn) { w.putUint(uint64(min(len(p), maxTransfer))) },
		func(data []byte) { n = copy(p, data) })
	if errors.Is(err, io.EOF) {
		return n, io.EOF
	}
	return n, err
}

func (c *clientConn) Write(p []byte) (n int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	for part := range slices.Chunk(p, maxTransfer) {
		if err := c.transfer(connWrite, connAwaitWrite, func(w *conn) { w.putBytes(part) }, nil); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

func (c *clientConn) control(o connOp, put func(*conn)) error {
	_, err := c.call(o, put, nil)
	return err
}

func (c *clientConn) SetDeadline(t time.Time) error {
	return c.control(connDeadline, func(w *conn) { w.putTime(t) })
}

func (c *clientConn) StartTLS() error { return c.control(connStartTLS, nil) }
func (c *clientConn) Close() error    { return c.control(connClose, nil) }

func (c *clientConn) CloseWrite() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.control(connCloseWrite, nil)
}

// openConn is a connection of the script, on the node.
type openConn struct {
	wake.HostConn
	reading, writing chan transferred // of the transfer in progress; nil if there is none
	buf              []byte           // for reads
}

// transferred is the result of a read or write.
type transferred struct {
	data []byte // that was read
	err  error
}

func inBackground(transfer func() transferred) chan transferred {
	result := make(chan transferred, 1)
	go func() { result <- transfer() }()
	return result
}

// dial connects for the script or for one of its programs. It is safe for concurrent use.
func (s *server) dial(ctx context.Context, address string) (wake.HostConn, error) {
	dialer, ok := s.host.(wake.Dialer)
	if !ok {
		return nil, fmt.Errorf("tcp: %w", wake.ErrNotSupported)
	}
	return dialer.Dial(ctx, address)
}

// noteWaiting tells the Host that the script begins or ends a wait for the network.
func (s *server) noteWaiting(on bool) {
	if h, ok := s.host.(interface{ NoteWaiting(bool) }); ok {
		h.NoteWaiting(on)
	}
}

func (s *server) onDial(d *decoder) error {
	address := d.string()
	if err := d.end(); err != nil {
		return err
	}
	s.noteWaiting(true)
	c, err := s.dial(s.ctx, address)
	s.noteWaiting(false)
	s.c.putError(err)
	if err == nil {
		if s.conns == nil {
			s.conns = map[uint64]*openConn{}
		}
		s.lastID++
		s.conns[s.lastID] = &openConn{HostConn: c}
		s.c.putUint(s.lastID)
	}
	return s.checkWall()
}

func (s *server) onConn(d *decoder) error {
	o, id := connOp(d.byte()), d.uint()
	c := s.conns[id]
	if c == nil { // another goroutine of the script may have closed it
		return s.putTransferred(transferred{err: fmt.Errorf("tcp: the connection is closed: %w", fs.ErrClosed)})
	}
	switch o {
	case connRead:
		return s.startRead(c, d)
	case connWrite:
		return s.startWrite(c, d)
	}
	var deadline time.Time
	if o == connDeadline {
		deadline = d.time()
	}
	err := d.end()
	switch {
	case err != nil:
		return err
	case o == connAwaitRead && c.reading != nil:
		return s.await(&c.reading)
	case o == connAwaitWrite && c.writing != nil:
		return s.await(&c.writing)
	case o == connDeadline:
		err = c.SetDeadline(deadline)
	case o == connStartTLS && (c.reading != nil || c.writing != nil):
		err = fmt.Errorf("tcp: StartTLS while another goroutine reads or writes: %w", fs.ErrInvalid)
	case o == connStartTLS:
		err = c.StartTLS()
	case o == connCloseWrite && c.writing == nil:
		err = c.CloseWrite()
	case o == connClose:
		s.closeConn(id)
	default:
		return violation("bad use of a connection")
	}
	return s.putTransferred(transferred{err: err})
}

func (s *server) startRead(c *openConn, d *decoder) error {
	want := d.uint()
	if want > maxTransfer || c.reading != nil {
		d.fail("bad read of a connection")
	}
	if err := d.end(); err != nil {
		return err
	}
	c.buf = slices.Grow(c.buf[:0], int(want))
	c.reading = inBackground(func() transferred {
		n, err := c.Read(c.buf[:want])
		return transferred{c.buf[:n], err}
	})
	s.poll = firstPoll
	return s.await(&c.reading)
}

func (s *server) startWrite(c *openConn, d *decoder) error {
	data := slices.Clone(d.bytes(maxTransfer))
	if c.writing != nil {
		d.fail("bad write to a connection")
	}
	if err := d.end(); err != nil {
		return err
	}
	if err := s.countWrite(len(data)); err != nil {
		return err
	}
	c.writing = inBackground(func() transferred {
		_, err := c.Write(data)
		return transferred{err: err}
	})
	s.poll = firstPoll
	return s.await(&c.writing)
}

// await replies with the result of a transfer, or that there is none yet.
func (s *server) await(transfer *chan transferred) error {
	if s.poll > firstPoll {
		s.noteWaiting(true)
		defer s.noteWaiting(false)
	}
	select {
	case result := <-*transfer:
		*transfer = nil
		return s.putTransferred(result)
	case <-time.After(s.poll):
		s.poll = min(2*s.poll, commandPoll)
		s.c.putBool(false)
		return nil
	}
}

func (s *server) putTransferred(t transferred) error {
	s.c.putBool(true)
	s.c.putBytes(t.data)
	s.c.putError(t.err)
	return cmp.Or(s.countRead(len(t.data)), s.checkWall())
}

// closeConn closes a connection, and waits for its goroutines.
func (s *server) closeConn(id uint64) {
	c := s.conns[id]
	delete(s.conns, id)
	c.Close() // the script learns of a failure from the server's reply, or its absence
	for _, transfer := range []chan transferred{c.reading, c.writing} {
		if transfer != nil {
			<-transfer
		}
	}
}
