package wire

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/fs/accept"
	"github.com/wakefs/wakefs/fs/internal/grant"
)

// ServerOptions configure a Server. The zero value selects the defaults.
type ServerOptions struct {
	// MaxConns limits concurrent connections; further ones are refused. The default is 1024.
	MaxConns int
	// MaxInFlight limits the concurrent calls of one connection. At the limit, the server stops
	// reading from it. The default is 1024.
	MaxInFlight int
	// BulkMemory limits the bytes of bulk data in memory, over all connections. The default is 256
	// MiB, and the minimum is MaxFrame.
	BulkMemory int
	// Stall is how long a peer may stall in the middle of sending or receiving a frame before the
	// server closes the connection. The default is 30 s.
	Stall time.Duration
	// SessionKey signs the session tokens and the grants. Servers that share it can take over each
	// other's sessions, and resume their own after a restart. If it is empty, a random key is used.
	SessionKey []byte
	// SessionIdle is how long this process keeps the entry of an unused session. It does not affect
	// the session itself, which the metadata service expires. The default is 10 minutes.
	SessionIdle time.Duration
	// Log receives a line for each connection that is not closed cleanly. The default is
	// slog.Default.
	Log *slog.Logger
	// Foreground, if set, learns of the requests of users.
	Foreground Foreground
	// Dial, if set, connects to other nodes, to refuse those of 0.9.0 or earlier. See silent.go.
	Dial Dialer
}

func (o ServerOptions) withDefaults() ServerOptions {
	setDefault(&o.MaxConns, 1024)
	setDefault(&o.MaxInFlight, 1024)
	setDefault(&o.BulkMemory, 256<<20)
	setDefault(&o.Stall, 30*time.Second)
	setDefault(&o.SessionIdle, 10*time.Minute)
	o.BulkMemory = max(o.BulkMemory, MaxFrame)
	if len(o.SessionKey) == 0 {
		o.SessionKey = make([]byte, 32)
		_, _ = rand.Read(o.SessionKey) // never fails
	}
	if o.Log == nil {
		o.Log = slog.Default()
	}
	return o
}

// setDefault sets *v to d if it is the zero value.
func setDefault[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}

// Server serves calls. Register all services first, then call Serve. The methods that register
// services are not safe for concurrent use; all others are.
type Server struct {
	opts     ServerOptions
	handlers [methodEnd]handler // immutable once serving
	classes  [classEnd]bool     // the classes that are served; immutable once serving
	calls    map[string]func(ctx context.Context, req []byte) ([]byte, error)
	streams  map[string]func(ctx context.Context, req []byte, w io.Writer) error
	raft     *RaftLayer    // receives the connections of class Raft; immutable once serving
	losses   func() uint64 // see lossCounter; immutable once serving
	memory   budget
	grants   grant.Key
	refused  refusalLog
	accepted atomic.Uint64 // counts the connections

	mu        sync.Mutex
	closed    bool
	listeners map[net.Listener]struct{}
	conns     map[*serverConn]struct{}
	ended     sync.WaitGroup // counts conns
}

// handler serves one method.
type handler struct {
	serve func(ctx context.Context, r *request) error
	class Class
	// longPoll means that the handler may block indefinitely, so Close cancels it instead of
	// waiting.
	longPoll bool
	// retains means that the service may retain parts of the message after the reply.
	retains bool
}

// NewServer returns a Server with no services registered.
func NewServer(o ServerOptions) *Server {
	o = o.withDefaults()
	return &Server{
		opts:      o,
		grants:    grant.NewKey(o.SessionKey),
		memory:    budget{free: o.BulkMemory},
		losses:    func() uint64 { return 0 },
		listeners: make(map[net.Listener]struct{}),
		conns:     make(map[*serverConn]struct{}),
	}
}

func (s *Server) register(m method, h handler) {
	s.handlers[m] = h
	s.classes[h.class] = true
}

// ErrServerClosed is what Serve returns after Close.
var ErrServerClosed = errors.New("wire: server closed")

// Serve accepts connections until Close, and closes l. It returns ErrServerClosed or
// the listener's error.
func (s *Server) Serve(l net.Listener) error {
	defer l.Close()
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return ErrServerClosed
	}
	s.listeners[l] = struct{}{}
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.listeners, l)
		s.mu.Unlock()
	}()

	retrying := accept.Retrying(l, s.opts.Log)
	for {
		nc, err := retrying.Accept()
		if err == nil {
			go s.ServeConn(nc)
			continue
		}
		s.mu.Lock()
		closed := s.closed
		s.mu.Unlock()
		if closed {
			return ErrServerClosed
		}
		return err
	}
}

// ServeConn serves one connection until it ends, and then closes it.
func (s *Server) ServeConn(nc net.Conn) {
	defer nc.Close()
	c := &serverConn{link: newLink(nc, s.opts.Stall), server: s, running: make(map[uint32]*request), losses: s.losses()}
	c.number = s.accepted.Add(1)
	c.idle.L = &c.mu
	c.loopFunc = c.loopInBackground
	c.peer, _ = nc.(Peer)
	c.cred = peerCredentials(nc)
	if err := c.handshake(); err != nil {
		if !errors.Is(err, io.EOF) {
			s.refused.log(s.opts.Log, peerName(nc), err)
		}
		return
	}
	if !c.role().admitted() {
		end := time.AfterFunc(min(s.opts.Stall, unadmittedTimeout), func() {
			// check again: a node that was still starting may know the peer by now
			if !c.role().admitted() {
				c.fail(errNotAdmitted)
			}
		})
		defer end.Stop()
	}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return
	}
	s.conns[c] = struct{}{}
	s.ended.Add(1)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.conns, c)
		s.mu.Unlock()
		s.ended.Done()
	}()
	if c.class == Raft {
		c.serveRaft()
		return
	}
	c.reading = true
	c.loop()
	c.wait()
	switch err := c.cause(); {
	case err == nil || errors.Is(err, io.EOF) || errors.Is(err, errReplaced):
	case c.class == Administration && (errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)):
		// a command has ended before it read the whole response
	case !c.role().admitted():
		s.refused.log(s.opts.Log, peerName(nc), err)
	default:
		s.opts.Log.Warn("connection failed", "peer", peerName(nc), "class", c.class.String(), "err", err)
	}
}

var errNotAdmitted = errors.New("the peer was not admitted in time")

// refusalLog rate-limits the log of refused connections to one line per refusalLogInterval.
type refusalLog struct {
	mu         sync.Mutex
	last       time.Time
	suppressed int // refusals since the last line
}

const refusalLogInterval = 10 * time.Second

func (c *refusalLog) log(log *slog.Logger, peer string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); now.Sub(c.last) >= refusalLogInterval {
		log.Warn("connection refused", "peer", peer, "err", err, "others_since_the_last_line", c.suppressed)
		c.last, c.suppressed = now, 0
		return
	}
	c.suppressed++
}

func peerName(nc net.Conn) string {
	if a := nc.RemoteAddr(); a != nil && a.String() != "" {
		return a.Network() + ":" + a.String()
	}
	return "local"
}

// Close shuts the server down gracefully. It stops accepting and reading, cancels long polls, lets
// the other calls finish until ctx ends, and closes all connections. It returns when no handler is
// running, with ctx's error if it had to cancel any.
func (s *Server) Close(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	for l := range s.listeners {
		_ = l.Close() // closing a listener loses nothing
	}
	conns := make([]*serverConn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	s.mu.Unlock()
	for _, c := range conns {
		c.drain()
	}
	done := make(chan struct{})
	go func() {
		s.ended.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	for _, c := range conns {
		c.fail(ErrServerClosed)
	}
	<-done
	return ctx.Err()
}
