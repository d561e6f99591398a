package wire

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// call is one request and its reply. The caller appends the message to req, sets bulk or dst, and
// decodes the reply from d.
type call struct {
	op     string
	method method
	req    []byte // headerLen bytes, then the message
	bulk   []byte // bulk data to send; owned by the caller
	// receives the reply's bulk data, which must have the same length; owned by the caller
	dst []byte
	// awaitReply makes a canceled call wait for the server's reply, to learn the outcome.
	awaitReply bool

	resp   []byte
	d      fs.Decoder // decodes resp
	err    error
	broken bool          // err is a connection error
	from   *clientConn   // the connection whose peer returned err, or nil
	done   chan struct{} // capacity 1; signaled once, when the call has completed
}

var calls = sync.Pool{New: func() any {
	return &call{req: make([]byte, headerLen, 256), done: make(chan struct{}, 1)}
}}

func newCall(op string, m method) *call {
	cl := calls.Get().(*call)
	cl.op, cl.method = op, m
	return cl
}

// free returns the call and its reply to the pool. Decoded values must not alias resp afterwards,
// unless keep was called.
func (cl *call) free() {
	req, resp := cl.req[:headerLen], cl.resp[:0]
	if cap(req) > maxPooledMessage {
		req = make([]byte, headerLen, 256)
	}
	if cap(resp) > maxPooledMessage {
		resp = nil
	}
	*cl = call{req: req, resp: resp, done: cl.done}
	calls.Put(cl)
}

// keep detaches the reply buffer from the call, so that decoded values stay valid after free.
func (cl *call) keep() { cl.resp = nil }

// decodeErr returns the error from decoding the reply, if any.
func (cl *call) decodeErr() error {
	if cl.d.Err != nil {
		return fs.E(cl.op, fs.KindUnavailable, "", fmt.Errorf("cannot decode the reply: %w", cl.d.Err))
	}
	return nil
}

// clientConn is the client side of a connection. It multiplexes calls by stream number.
type clientConn struct {
	*link
	addr     string
	ping     time.Duration
	slots    chan struct{} // semaphore for calls in flight
	inFlight atomic.Int32
	frames   atomic.Uint64 // number of frames received
	failed   atomic.Bool   // err is set
	// receiving is set in the middle of a frame, where the link.stall timeout applies.
	receiving atomic.Bool

	mu     sync.Mutex
	calls  map[uint32]*call // calls whose reply has not started to arrive, by stream
	stream uint32           // the last stream number used
	err    error            // why the connection ended
	timer  *time.Timer      // runs the next liveness check
	seen   uint64           // value of frames at the last check
	moved  uint64           // tcpBytes at the last check
	pause  time.Duration    // delay before the pending check
	silent time.Duration    // how long the checks have seen no sign of life

	client *client // the owner, or nil if there is no failover; immutable
}

// failoverCheckInterval is the interval between liveness checks when another node could take over
// from the peer.
const failoverCheckInterval = 250 * time.Millisecond

// minProgress is the number of bytes that must move between two checks to count as a sign of life.
const minProgress = 1 << 10

func newClientConn(nc net.Conn, o ClientOptions, addr string) *clientConn {
	return &clientConn{
		link:  newLink(nc, o.Stall),
		addr:  addr,
		ping:  o.Ping,
		slots: make(chan struct{}, o.MaxInFlight),
		calls: make(map[uint32]*call),
	}
}

// do makes the call and waits for its reply or for ctx to end.
func (c *clientConn) do(ctx context.Context, cl *call) error {
	if err := c.start(ctx, cl); err != nil {
		return err
	}
	return c.finish(ctx, cl)
}

// start sends the request. If it succeeds, the caller must call finish. If it fails, nothing is in
// flight.
func (c *clientConn) start(ctx context.Context, cl *call) error {
	cl.broken, cl.from = false, nil
	if ctx.Err() != nil {
		return contextError(cl.op, ctx)
	}
	if n := len(cl.req) - headerLen + len(cl.bulk); n > MaxFrame {
		return fs.Errorf(cl.op, fs.KindTooBig, "", "the request of %d bytes exceeds the frame size limit", n)
	}
	h := header{method: cl.method}
	if t, ok := ctx.Deadline(); ok {
		h.timeout = time.Until(t)
		if h.timeout <= 0 {
			return fs.E(cl.op, fs.KindTimeout, "", context.DeadlineExceeded)
		}
	}
	select {
	case c.slots <- struct{}{}:
	default:
		select {
		case c.slots <- struct{}{}:
		case <-ctx.Done():
			return contextError(cl.op, ctx)
		}
	}
	c.mu.Lock()
	if c.err != nil {
		defer c.mu.Unlock()
		<-c.slots
		cl.broken = true
		return unavailable(cl.op, c.addr, c.err)
	}
	c.stream++
	for c.calls[c.stream] != nil {
		c.stream++
	}
	h.stream = c.stream
	c.calls[h.stream] = cl
	c.inFlight.Add(1)
	if c.timer == nil {
		c.seen, c.moved, c.silent = c.frames.Load(), tcpBytes(c.nc), 0
		c.pause = c.checkInterval()
		c.timer = time.AfterFunc(c.pause, c.checkLiveness)
	}
	c.mu.Unlock()
	h.put(cl.req) // finish reads the stream number from there
	if err := c.write(h, cl.req, cl.bulk); err != nil {
		c.fail(err) // also completes this call
	}
	return nil
}

// finish waits for the reply to a started call, or for ctx to end. After it returns, the connection
// no longer touches the caller's buffers.
func (c *clientConn) finish(ctx context.Context, cl *call) error {
	defer func() {
		c.inFlight.Add(-1)
		<-c.slots
	}()
	select {
	case <-cl.done:
		return cl.err
	default:
	}
	select {
	case <-cl.done:
		return cl.err
	case <-ctx.Done():
	}
	h, err := parseHeader(cl.req)
	if err != nil {
		panic("wire: cannot parse a header that this client wrote: " + err.Error())
	}
	c.mu.Lock()
	pending := c.calls[h.stream] == cl
	if pending && !cl.awaitReply {
		delete(c.calls, h.stream)
	}
	c.mu.Unlock()
	if pending {
		c.cancel(h)
	}
	if !pending || cl.awaitReply { // the reader is delivering the reply, or will
		<-cl.done
		return cl.err
	}
	return contextError(cl.op, ctx)
}

// cancel notifies the peer that the caller has given up.
func (c *clientConn) cancel(h header) {
	var b [headerLen]byte
	if err := c.write(header{stream: h.stream, method: h.method, flags: flagCancel}, b[:], nil); err != nil {
		c.fail(err)
	}
}

// readLoop delivers replies until the connection ends.
func (c *clientConn) readLoop() {
	for {
		h, err := c.readHeader()
		if err == nil {
			c.frames.Add(1)
			err = c.deliver(h)
		}
		if err != nil {
			c.fail(err)
			return
		}
	}
}

func (c *clientConn) deliver(h header) error {
	switch h.flags {
	case flagReply, flagReply | flagError:
	case flagReply | flagPing:
		return c.skip(h)
	default:
		return fmt.Errorf("the server sent a frame with invalid flags %#x", h.flags)
	}
	c.mu.Lock()
	cl := c.calls[h.stream]
	delete(c.calls, h.stream)
	c.mu.Unlock()
	if cl == nil { // canceled
		return c.skip(h)
	}
	var bulk []byte
	if h.bulk > 0 {
		if int(h.bulk) != len(cl.dst) {
			err := fmt.Errorf("the reply has %d bytes of bulk data, expected %d", h.bulk, len(cl.dst))
			cl.abort(c, err)
			return err
		}
		bulk = cl.dst
	} else if len(cl.dst) > 0 && h.flags&flagError == 0 {
		err := fmt.Errorf("the reply has no bulk data, expected %d bytes", len(cl.dst))
		cl.abort(c, err)
		return err
	}
	cl.resp = resize(cl.resp, int(h.msg))
	c.receiving.Store(true)
	err := c.readBody(cl.resp, bulk)
	c.receiving.Store(false)
	if err != nil {
		cl.abort(c, err)
		return err
	}
	cl.d = fs.Decoder{B: cl.resp}
	cl.err = nil
	if h.flags&flagError != 0 {
		cl.err, cl.from = decodeError(&cl.d), c
	}
	cl.done <- struct{}{}
	return nil
}

// abort completes a call with a connection error.
func (cl *call) abort(c *clientConn, err error) {
	cl.broken = true
	cl.err = unavailable(cl.op, c.addr, err)
	cl.done <- struct{}{}
}

// fail closes the connection and aborts all calls in flight. The first error wins.
func (c *clientConn) fail(err error) {
	if err == io.EOF {
		err = fmt.Errorf("the peer closed the connection: %w", err)
	}
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	c.err = err
	c.failed.Store(true)
	calls := c.calls
	c.calls = nil
	if c.timer != nil {
		c.timer.Stop()
	}
	c.mu.Unlock()
	_ = c.nc.Close() // the connection has already failed
	for _, cl := range calls {
		cl.abort(c, err)
	}
}

// checkInterval returns the interval between liveness checks.
func (c *clientConn) checkInterval() time.Duration {
	if c.canFailOver() {
		return min(failoverCheckInterval, c.ping)
	}
	return c.ping
}

func (c *clientConn) canFailOver() bool {
	return c.client != nil && c.client.onSilence != nil && c.client.canFailOver()
}

// rescheduleCheck applies a changed checkInterval to the pending check.
func (c *clientConn) rescheduleCheck() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil && c.err == nil {
		c.pause = c.checkInterval()
		c.timer.Reset(c.pause)
	}
}

// checkLiveness pings a silent peer that has replies outstanding, and fails the connection if the
// peer stays silent.
func (c *clientConn) checkLiveness() {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	if len(c.calls) == 0 {
		c.timer = nil
		c.mu.Unlock()
		return
	}
	now, moved := c.frames.Load(), tcpBytes(c.nc)
	// On a slow link the reply to a large frame comes late, so TCP progress counts as a sign of
	// life. Pings alone stay below minProgress.
	silent := now == c.seen && !c.receiving.Load() && moved < c.moved+minProgress
	c.seen, c.moved = now, moved
	if silent {
		c.silent += c.pause
	} else {
		c.silent = 0
	}
	asked := silent && c.silent > c.pause // an earlier check sent a ping
	dead := c.silent >= 2*c.ping
	c.mu.Unlock()
	if dead {
		c.fail(fmt.Errorf("the peer has not responded for %v", 2*c.ping))
		return
	}
	if asked && c.canFailOver() {
		go c.client.onSilence(c)
	}
	if silent {
		var b [headerLen]byte
		if err := c.write(header{flags: flagPing}, b[:], nil); err != nil {
			c.fail(err)
			return
		}
	}
	c.mu.Lock()
	// a check started by rescheduleCheck may have stopped the timer
	if c.err == nil && c.timer != nil {
		c.pause = c.checkInterval()
		c.timer.Reset(c.pause) // count from now: the ping may have waited behind a large frame
	}
	c.mu.Unlock()
}
