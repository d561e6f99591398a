package waketest

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A Peer is the server's end of a connection that a script has dialed. Writing to it never blocks.
type Peer struct {
	Address string // that the script dialed

	in, out *pipe
	tls     atomic.Bool
}

// Read reads what the script has written.
func (p *Peer) Read(b []byte) (int, error) { return p.in.read(b) }

// Write sends data to the script.
func (p *Peer) Write(b []byte) (int, error) { return p.out.write(b) }

// TLS reports whether the script has called StartTLS. In a test, that encrypts nothing.
func (p *Peer) TLS() bool { return p.tls.Load() }

// Dial implements wake.Dialer by calling Accept in a goroutine.
func (h *Host) Dial(_ context.Context, address string) (wake.HostConn, error) {
	if h.Accept == nil {
		return nil, fmt.Errorf("tcp: %s: no server; set waketest.Host.Accept: %w", address, fs.ErrPermission)
	}
	c := &conn{peer: &Peer{Address: address, in: newPipe(), out: newPipe()}, served: make(chan struct{})}
	go func() {
		defer close(c.served)
		defer c.peer.out.close()
		h.Accept(c.peer)
	}()
	return c, nil
}

// conn is the script's end of a connection.
type conn struct {
	peer   *Peer
	served chan struct{} // closed when Accept has returned
}

func (c *conn) Read(b []byte) (int, error)  { return c.peer.out.read(b) }
func (c *conn) Write(b []byte) (int, error) { return c.peer.in.write(b) }

// SetDeadline does nothing, because time stands still in a test.
func (c *conn) SetDeadline(time.Time) error { return nil }

func (c *conn) StartTLS() error {
	c.peer.tls.Store(true)
	return nil
}

func (c *conn) CloseWrite() error {
	c.peer.in.close()
	return nil
}

func (c *conn) Close() error {
	c.peer.in.close()
	c.peer.out.close()
	<-c.served
	return nil
}

// pipe is one direction of a connection, with a buffer of any size.
type pipe struct {
	changed *sync.Cond // its lock guards the other fields
	data    bytes.Buffer
	closed  bool
}

func newPipe() *pipe { return &pipe{changed: sync.NewCond(new(sync.Mutex))} }

func (p *pipe) read(b []byte) (int, error) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	for p.data.Len() == 0 && !p.closed {
		p.changed.Wait()
	}
	return p.data.Read(b) // io.EOF if it is empty
}

func (p *pipe) write(b []byte) (int, error) {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	if p.closed {
		return 0, fs.ErrClosed
	}
	p.changed.Broadcast()
	return p.data.Write(b)
}

func (p *pipe) close() {
	p.changed.L.Lock()
	defer p.changed.L.Unlock()
	p.closed = true
	p.changed.Broadcast()
}
