package worker

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// This file is the protocol for a script's TCP connections. The node reads and writes in
// goroutines, and the worker asks for the result until there is one. Between its requests the
// script's other goroutines can make calls, so one can write while another reads.

// firstPoll is how long the node first waits for a transfer. Each wait in vain doubles that, up to
// commandPoll. It starts over whenever the script has something else to do.
const firstPoll = time.Millisecond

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

func (s *server) onDial(d *protocol.Decoder) error {
	address := d.Text()
	if err := d.End(); err != nil {
		return err
	}
	s.host.NoteWaiting(true)
	c, err := s.host.Dial(s.ctx, address)
	s.host.NoteWaiting(false)
	s.c.PutError(err)
	if err == nil {
		if s.conns == nil {
			s.conns = map[uint64]*openConn{}
		}
		s.lastID++
		s.conns[s.lastID] = &openConn{HostConn: c}
		s.c.PutUint(s.lastID)
	}
	return s.checkWall()
}

func (s *server) onConn(d *protocol.Decoder) error {
	o, id := protocol.ConnOp(d.Byte()), d.Uint()
	c := s.conns[id]
	if c == nil { // another goroutine of the script may have closed it
		return s.putTransferred(transferred{err: fmt.Errorf("tcp: the connection is closed: %w", fs.ErrClosed)})
	}
	switch o {
	case protocol.ConnRead:
		return s.startRead(c, d)
	case protocol.ConnWrite:
		return s.startWrite(c, d)
	}
	var deadline time.Time
	if o == protocol.ConnDeadline {
		deadline = d.Time()
	}
	err := d.End()
	switch {
	case err != nil:
		return err
	case o == protocol.ConnAwaitRead && c.reading != nil:
		return s.await(&c.reading)
	case o == protocol.ConnAwaitWrite && c.writing != nil:
		return s.await(&c.writing)
	case o == protocol.ConnDeadline:
		err = c.SetDeadline(deadline)
	case o == protocol.ConnStartTLS && (c.reading != nil || c.writing != nil):
		err = fmt.Errorf("tcp: StartTLS while another goroutine reads or writes: %w", fs.ErrInvalid)
	case o == protocol.ConnStartTLS:
		err = c.StartTLS()
	case o == protocol.ConnCloseWrite && c.writing == nil:
		err = c.CloseWrite()
	case o == protocol.ConnClose:
		s.closeConn(id)
	default:
		return protocol.Violation("bad use of a connection")
	}
	return s.putTransferred(transferred{err: err})
}

func (s *server) startRead(c *openConn, d *protocol.Decoder) error {
	want := d.Uint()
	if want > protocol.MaxTransfer || c.reading != nil {
		d.Fail("bad read of a connection")
	}
	if err := d.End(); err != nil {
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

func (s *server) startWrite(c *openConn, d *protocol.Decoder) error {
	data := slices.Clone(d.Bytes(protocol.MaxTransfer))
	if c.writing != nil {
		d.Fail("bad write to a connection")
	}
	if err := d.End(); err != nil {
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
	if s.hasTransferred() {
		s.poll = firstPoll
	}
	if s.poll > firstPoll {
		s.host.NoteWaiting(true)
		defer s.host.NoteWaiting(false)
	}
	select {
	case result := <-*transfer:
		*transfer = nil
		return s.putTransferred(result)
	case <-time.After(s.poll):
		s.poll = min(2*s.poll, commandPoll)
		s.c.PutBool(false)
		return nil
	}
}

// hasTransferred reports whether any connection has a result that the worker has yet to ask for.
func (s *server) hasTransferred() bool {
	for _, c := range s.conns {
		if len(c.reading)+len(c.writing) > 0 {
			return true
		}
	}
	return false
}

func (s *server) putTransferred(t transferred) error {
	s.c.PutBool(true)
	s.c.PutBytes(t.data)
	s.c.PutError(t.err)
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
