package wire

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Dialer connects to an address. It must be safe for concurrent use and return when ctx ends.
type Dialer func(ctx context.Context, addr string) (net.Conn, error)

// ClientOptions configure all clients of this package. Only Dial is required.
type ClientOptions struct {
	Dial Dialer
	// DialTimeout limits the time to connect, including the preamble. The default is 5 s.
	DialTimeout time.Duration
	// Backoff is the delay after the first failure to connect. Each further failure doubles it, up
	// to MaxBackoff, and jitter shortens it by up to half. Calls fail immediately during the delay.
	// The defaults are 10 ms and 1 s.
	Backoff, MaxBackoff time.Duration
	// MaxInFlight limits the concurrent calls on one connection; further calls wait. It must not
	// exceed the server's limit. The default is 256.
	MaxInFlight int
	// Ping is how long a connection with calls in flight may be silent before the client pings the
	// peer. After the same time again, the client closes the connection. The default is 10 s. A
	// MetaClient with several addresses asks the other nodes for the leader much earlier, and
	// abandons a silent peer that is no longer the leader.
	Ping time.Duration
	// Stall is how long a peer may stall in the middle of a frame. The default is 30 s.
	Stall time.Duration
	// BulkConns is the number of connections per address for bulk data. The default is 2. One more
	// carries only small calls, so that those never wait behind a large one.
	BulkConns int
}

func (o ClientOptions) withDefaults() ClientOptions {
	setDefault(&o.DialTimeout, 5*time.Second)
	setDefault(&o.Backoff, 10*time.Millisecond)
	setDefault(&o.MaxBackoff, time.Second)
	setDefault(&o.MaxInFlight, 256)
	setDefault(&o.Ping, 10*time.Second)
	setDefault(&o.Stall, 30*time.Second)
	setDefault(&o.BulkConns, 2)
	return o
}

// client makes calls of one class to one service, over a pool of connections.
type client struct {
	opts  ClientOptions
	class Class
	slots []*slot
	// onConnect, if not nil, is called for each new connection before calls may use it.
	onConnect func(ctx context.Context, cc *clientConn) error
	// find, if not nil, replaces connect as the way to get a new connection.
	find func(ctx context.Context) (*clientConn, error)
	// onSilence, if not nil, is called every failoverCheckInterval while a peer has replies
	// outstanding and is unresponsive.
	onSilence func(cc *clientConn)
	// canFailOver reports whether onSilence has another node to turn to.
	canFailOver func() bool
}

// newClient returns a client with n connections. addr returns the address for each attempt to
// connect; attempt is the number of failures since the last success.
func newClient(o ClientOptions, class Class, n int, addr func(attempt int) string) *client {
	c := &client{opts: o.withDefaults(), class: class}
	for range n {
		c.slots = append(c.slots, &slot{client: c, addr: addr})
	}
	return c
}

// errClosed is the cause of errors after a client's Close.
var errClosed = errors.New("the client is closed")

func (c *client) close() {
	for _, s := range c.slots {
		s.close()
	}
}

// pick returns the slot with the fewest calls in flight. Of several, the first takes no large
// call, and a small call avoids those that have one.
func (c *client) pick(large bool) *slot {
	slots := c.slots
	switch {
	case len(slots) == 1:
	case large:
		slots = slots[1:]
	default:
		slots = slots[:len(slots)-1]
	}

	best := slots[0]
	for _, s := range slots[1:] {
		if s.inFlight() < best.inFlight() && (large || s.large.Load() == 0) {
			best = s
		}
	}
	return best
}

// anyAlive returns a connection that is not known to have failed, or nil.
func (c *client) anyAlive() *clientConn {
	for _, s := range c.slots {
		if cc := s.cur.Load(); cc != nil && !cc.failed.Load() {
			return cc
		}
	}
	return nil
}

// do makes the call and waits for the reply, which it leaves in cl. If retry is set, a call that
// finds its connection broken is retried once on a new one, so it must be idempotent. Errors are
// *fs.Error: the peer's, KindUnavailable, or ctx's.
func (c *client) do(ctx context.Context, cl *call, retry bool) error {
	large := len(cl.bulk)+len(cl.dst) > fs.SmallTransfer
	for {
		s := c.pick(large)
		if large {
			s.large.Add(1)
			defer s.large.Add(-1)
		}
		cc, fresh, err := s.conn(ctx)
		if err != nil {
			cc = c.anyAlive()
			if cc == nil || ctx.Err() != nil {
				return err
			}
		}
		err = cc.do(ctx, cl)
		if err == nil || !cl.broken || fresh || !retry || ctx.Err() != nil {
			return err
		}
		retry = false
	}
}

// slot holds one connection of the pool, and dials it on demand.
type slot struct {
	client *client
	addr   func(attempt int) string // nil if client.find chooses the address
	cur    atomic.Pointer[clientConn]
	large  atomic.Int32 // calls with more than fs.SmallTransfer bytes

	mu       sync.Mutex
	closed   bool
	dialing  *dialing // nil unless a dial is in progress
	failures int
	retryAt  time.Time // end of the backoff
	lastErr  error     // error of the last failed dial
}

type dialing struct {
	done chan struct{}
	cc   *clientConn // valid after done is closed
	err  error       // valid after done is closed
}

func (s *slot) inFlight() int {
	if cc := s.cur.Load(); cc != nil {
		return int(cc.inFlight.Load())
	}
	return 0
}

// conn returns a connection that is not known to have failed. fresh reports whether this call
// waited for it to be dialed.
func (s *slot) conn(ctx context.Context) (cc *clientConn, fresh bool, err error) {
	if cc := s.cur.Load(); cc != nil && !cc.failed.Load() {
		return cc, false, nil
	}
	s.mu.Lock()
	if cc := s.cur.Load(); cc != nil && !cc.failed.Load() {
		s.mu.Unlock()
		return cc, false, nil
	}
	if s.closed {
		s.mu.Unlock()
		return nil, true, unavailable("connect", "", errClosed)
	}
	d := s.dialing
	if d == nil {
		if time.Now().Before(s.retryAt) {
			defer s.mu.Unlock()
			return nil, true, s.lastErr
		}
		d = &dialing{done: make(chan struct{})}
		s.dialing = d
		addr := ""
		if s.addr != nil {
			addr = s.addr(s.failures)
		}
		go s.dial(d, addr)
	}
	s.mu.Unlock()
	select {
	case <-d.done:
		return d.cc, true, d.err
	case <-ctx.Done():
		return nil, true, contextError("connect", ctx)
	}
}

// dial connects on behalf of all waiting callers, so no single caller's context cancels it.
func (s *slot) dial(d *dialing, addr string) {
	ctx, cancel := context.WithTimeout(context.Background(), s.client.opts.DialTimeout)
	defer cancel()
	if find := s.client.find; find != nil {
		d.cc, d.err = find(ctx)
	} else {
		d.cc, d.err = s.client.connect(ctx, addr)
	}
	s.mu.Lock()
	s.dialing = nil
	switch {
	case d.err != nil:
		pause := min(s.client.opts.Backoff<<min(s.failures, 20), s.client.opts.MaxBackoff)
		if pause <= 0 { // the shift overflowed
			pause = s.client.opts.MaxBackoff
		}
		s.failures++
		s.retryAt = time.Now().Add(pause - rand.N(pause/2+1))
		s.lastErr = d.err
	case s.closed:
		d.cc.fail(errClosed)
		d.cc, d.err = nil, unavailable("connect", addr, errClosed)
	default:
		s.failures, s.retryAt, s.lastErr = 0, time.Time{}, nil
		s.cur.Store(d.cc)
	}
	s.mu.Unlock()
	close(d.done)
}

func (s *slot) close() {
	s.mu.Lock()
	s.closed = true
	cc := s.cur.Load()
	s.mu.Unlock()
	if cc != nil {
		cc.fail(errClosed)
	}
}

func (c *client) connect(ctx context.Context, addr string) (*clientConn, error) {
	nc, err := dialClass(ctx, c.opts.Dial, addr, c.class)
	if err != nil {
		return nil, unavailable("connect", addr, err)
	}
	cc := newClientConn(nc, c.opts, addr)
	cc.client = c
	go cc.readLoop()
	if c.onConnect != nil {
		if err := c.onConnect(ctx, cc); err != nil {
			cc.fail(err)
			return nil, unavailable("connect", addr, err)
		}
	}
	return cc, nil
}

// contextError returns the error for an operation whose context has ended.
func contextError(op string, ctx context.Context) error {
	return fs.E(op, fs.KindOf(ctx.Err()), "", ctx.Err())
}
