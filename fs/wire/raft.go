package wire

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// RaftLayer carries the raft connections between the members of the metadata service. They have
// their own class, and after the preamble they carry raft's protocol instead of frames. RaftLayer
// is a net.Listener that a Server feeds (see ServeRaft), and Dial connects to another member. Raft
// thus needs no port of its own, and gets the same TLS and authentication as all other traffic.
//
// The connections use progress-based timeouts and ignore deadlines that are set on them. A frozen
// or partitioned peer is detected quickly, but a slow one is never cut off while bytes keep
// flowing. RaftLayer is safe for concurrent use.
type RaftLayer struct {
	dial Dialer
	addr string

	conns  chan net.Conn
	once   sync.Once
	closed chan struct{}
}

const (
	// raftTimeout is how long a member may delay a response or stop reading. It has to cover an
	// fsync.
	raftTimeout = 3 * time.Second
	// raftChunk is how many bytes a slow link carries in raftTimeout. The timeout for a response
	// grows by raftTimeout for each raftChunk sent before it.
	raftChunk = 256 << 10
)

// NewRaftLayer returns the layer for a member that the others reach at addr.
func NewRaftLayer(dial Dialer, addr string) *RaftLayer {
	return &RaftLayer{dial: dial, addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// Addr implements net.Listener. It returns this member's advertised address.
func (l *RaftLayer) Addr() net.Addr { return raftAddr(l.addr) }

type raftAddr string

// Network implements net.Addr.
func (raftAddr) Network() string  { return "wakefs" }
func (a raftAddr) String() string { return string(a) }

// Accept implements net.Listener.
func (l *RaftLayer) Accept() (net.Conn, error) {
	select {
	case nc := <-l.conns:
		return nc, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. New connections from other members are refused; existing ones stay
// open.
func (l *RaftLayer) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Dial connects to another member.
func (l *RaftLayer) Dial(ctx context.Context, addr string) (net.Conn, error) {
	nc, err := dialClass(ctx, l.dial, addr, Raft)
	if err != nil {
		return nil, err
	}
	return &raftConn{Conn: nc, dialed: true, timeout: raftTimeout}, nil
}

// ServeRaft passes incoming raft connections to l. Only peers with the role Owner may open them.
func (s *Server) ServeRaft(l *RaftLayer) {
	s.raft = l
	s.classes[Raft] = true
}

// serveRaft passes the connection to the RaftLayer and waits until it is closed.
func (c *serverConn) serveRaft() {
	rc := &raftConn{Conn: c.nc, timeout: raftTimeout, role: c.role, ended: make(chan struct{})}
	c.mu.Lock()
	c.raft = rc
	over := c.draining || c.err != nil
	c.mu.Unlock()
	if over || c.rd.Buffered() > 0 { // a client must wait for the response to its preamble
		_ = rc.Close()
		return
	}
	select {
	case c.server.raft.conns <- rc:
		<-rc.ended
	case <-c.server.raft.closed:
		_ = rc.Close()
	case <-rc.ended:
	}
}

// raftConn is a raft connection that manages its own deadlines.
type raftConn struct {
	net.Conn
	dialed bool         // this side sends the requests, so every read awaits a response
	sent   atomic.Int64 // bytes written since the last read

	timeout time.Duration // see SetTimeout

	role  func() Role // the peer's role; nil on the dialing side
	once  sync.Once
	ended chan struct{} // closed by Close; nil on the dialing side
}

var errNoMember = errors.New("the peer is no longer a member of the metadata service")

// SetTimeout sets how long the peer may delay a response or stop reading, in place of raftTimeout.
// It must not be called during a Read or Write.
func (c *raftConn) SetTimeout(d time.Duration) { c.timeout = d }

// Read implements net.Conn.
func (c *raftConn) Read(p []byte) (int, error) {
	if c.dialed {
		due := c.timeout + raftTimeout*time.Duration(c.sent.Load()/raftChunk)
		if err := c.Conn.SetReadDeadline(time.Now().Add(due)); err != nil {
			return 0, err
		}
	}
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.sent.Store(0)
	}
	if err == nil && c.role != nil && c.role() != Owner {
		return 0, errNoMember
	}
	return n, err
}

// Write implements net.Conn.
func (c *raftConn) Write(p []byte) (int, error) {
	done := 0
	for done < len(p) {
		if err := c.Conn.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
			return done, err
		}
		n, err := c.Conn.Write(p[done:min(done+raftChunk, len(p))])
		done += n
		c.sent.Add(int64(n))
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

// SetDeadline implements net.Conn, and does nothing.
func (c *raftConn) SetDeadline(time.Time) error { return nil }

// SetReadDeadline implements net.Conn, and does nothing.
func (c *raftConn) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline implements net.Conn, and does nothing.
func (c *raftConn) SetWriteDeadline(time.Time) error { return nil }

// Close implements net.Conn.
func (c *raftConn) Close() error {
	err := c.Conn.Close()
	if c.ended != nil {
		c.once.Do(func() { close(c.ended) })
	}
	return err
}
