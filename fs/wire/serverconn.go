package wire

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// serverConn is the server side of a connection.
type serverConn struct {
	*link
	server   *Server
	number   uint64 // a later connection has a higher one
	class    Class
	peer     Peer          // nil means Owner
	silent   *silentCaller // nil unless the peer is silent, and may be a node
	cred     *unix.Ucred   // the peer's process, on a Unix socket
	losses   uint64        // the service's loss count when the connection was opened; see checkLoss
	loopFunc func()        // loopInBackground, bound once so that starting it does not allocate

	mu       sync.Mutex
	running  map[uint32]*request // by stream
	loops    int                 // extra goroutines in loop
	reading  bool                // a goroutine is reading, or is about to
	draining bool                // no more requests are read
	err      error               // why the connection ended
	raft     *raftConn           // for class Raft, the connection passed to the RaftLayer
	idle     sync.Cond           // signaled when running or loops shrinks
	inline   inlineReads
}

// request is a call being served. A handler reads the message from d and the bulk data from in. It
// appends the reply's message to out, and gets a buffer for the reply's bulk data from makeBulk.
type request struct {
	conn    *serverConn
	head    header
	ctx     *callContext
	msg     []byte
	d       fs.Decoder // decodes msg
	in      *buffer    // bulk data received, or nil
	out     []byte     // headerLen bytes, then the reply's message
	reply   *buffer    // bulk data to send, or nil
	taken   int        // bytes held of the server's budget
	view    *view      // the optimistic transaction of a metadata call, or nil
	scope   *fs.Scope  // of a confined peer; see findScope
	drained bool       // canceled by drain; guarded by conn.mu
}

var requests = sync.Pool{New: func() any { return &request{out: make([]byte, headerLen, 256)} }}

// bulk returns the request's bulk data, which is valid until the handler returns.
func (r *request) bulk() []byte {
	if r.in == nil {
		return nil
	}
	return r.in.b
}

// makeBulk allocates n bytes of bulk data for the reply, for the handler to fill. It waits for the
// memory budget.
func (r *request) makeBulk(n int) ([]byte, error) {
	if n < 0 || n > maxMessage || r.taken > 0 {
		return nil, fs.Errorf("reply", fs.KindInvalid, "",
			"invalid request for %d bytes of bulk data in a call that holds %d", n, r.taken)
	}
	if err := r.conn.server.memory.acquire(r.ctx, n); err != nil {
		return nil, err
	}
	r.taken = n
	r.reply = getBuffer(n)
	return r.reply.b, nil
}

func (r *request) free(retains bool) {
	if r.in != nil {
		r.in.free()
	}
	if r.reply != nil {
		r.reply.free()
	}
	if r.taken > 0 {
		r.conn.server.memory.release(r.taken)
	}
	msg, out := r.msg[:0], r.out[:headerLen]
	if retains || cap(msg) > maxPooledMessage {
		msg = nil
	}
	if cap(out) > maxPooledMessage {
		out = make([]byte, headerLen, 256)
	}
	*r = request{msg: msg, out: out}
	requests.Put(r)
}

func (c *serverConn) handshake() error {
	if err := c.nc.SetDeadline(time.Now().Add(min(c.stall, 10*time.Second))); err != nil {
		return err
	}
	var b [preambleLen]byte
	if _, err := io.ReadFull(c.rd, b[:]); err != nil {
		return err
	}
	p, err := parsePreamble(b)
	if err != nil {
		return err
	}
	resp := preamble{version: version, class: p.class, release: ThisRelease()}
	s := c.server
	s.mu.Lock()
	full := len(s.conns) >= s.opts.MaxConns
	s.mu.Unlock()
	refusal := c.checkRelease(p)
	switch {
	case refusal != nil || p.version != version:
		resp.status = statusVersion
	case p.class >= classEnd || !s.classes[p.class]:
		resp.status = statusClass
	case full:
		resp.status = statusFull
	case p.class == Raft && c.role() != Owner:
		resp.status = statusRole
	}
	b = resp.bytes()
	if _, err := c.nc.Write(b[:]); err != nil {
		return err
	}
	if refusal != nil {
		return refusal
	}
	if resp.status != statusOK {
		return fmt.Errorf("refused a client with protocol version %d for %v: status %d", p.version, p.class, resp.status)
	}
	c.class = p.class
	return c.nc.SetDeadline(time.Time{})
}

// loop reads a request, starts another reader, and serves the request. If there is no reader by
// then, it repeats. The calling goroutine must be the current reader.
func (c *serverConn) loop() {
	for {
		r, err := c.read()
		c.mu.Lock()
		if r == nil && c.draining {
			c.reading = false
			c.mu.Unlock()
			return
		}
		if r == nil {
			c.mu.Unlock()
			c.fail(err)
			return
		}
		c.reading = false
		if !c.servesInlineLocked(r) {
			c.startReaderLocked()
		}
		c.mu.Unlock()
		c.serve(r)
		c.mu.Lock()
		if c.reading || c.err != nil {
			c.mu.Unlock()
			return
		}
		c.reading = true
		c.mu.Unlock()
	}
}

// startReaderLocked starts a reader, unless too many requests are running. There must be none.
func (c *serverConn) startReaderLocked() {
	c.reading = len(c.running) < c.server.opts.MaxInFlight
	if c.reading {
		c.loops++
		go c.loopFunc()
	}
}

func (c *serverConn) loopInBackground() {
	c.loop()
	c.mu.Lock()
	c.loops--
	c.notifyIdleLocked()
	c.mu.Unlock()
}

// notifyIdleLocked wakes wait if the connection is shutting down.
func (c *serverConn) notifyIdleLocked() {
	if c.err != nil || c.draining {
		c.idle.Broadcast()
	}
}

// read returns the next request, already added to running, or nil when draining. It handles pings
// and cancellations itself.
func (c *serverConn) read() (*request, error) {
	for {
		c.mu.Lock()
		draining := c.draining
		c.mu.Unlock()
		if draining {
			return nil, nil
		}
		h, err := c.readHeader()
		if err != nil {
			return nil, err
		}
		switch {
		case h.flags == 0:
			return c.readRequest(h)
		case h.flags == flagCancel:
			c.mu.Lock()
			if r := c.running[h.stream]; r != nil {
				r.ctx.end(context.Canceled)
			}
			c.mu.Unlock()
		case h.flags == flagPing:
			var b [headerLen]byte
			if err := c.write(header{stream: h.stream, flags: flagPing | flagReply}, b[:], nil); err != nil {
				return nil, err
			}
		default:
			return nil, fmt.Errorf("the client sent a frame with invalid flags %#x", h.flags)
		}
		if err := c.skip(h); err != nil {
			return nil, err
		}
	}
}

// decodeFactor is how many bytes of the budget each byte of a large message costs, since decoded
// records take more memory than their encoding.
const decodeFactor = 16

// readRequest reads the body of a request and adds it to running.
func (c *serverConn) readRequest(h header) (*request, error) {
	if int(h.msg)+int(h.bulk) > unadmittedMaxFrame && !c.role().admitted() {
		return nil, fmt.Errorf("a frame of %d bytes is too large for a peer that is not admitted", int(h.msg)+int(h.bulk))
	}
	if h.method >= methodEnd {
		h.method = 0 // has no handler, so the caller gets KindUnsupported
	}
	r := requests.Get().(*request)
	r.conn, r.head, r.ctx = c, h, newCallContext(h.timeout)
	r.ctx.conn = c
	if h.bulk > 0 || h.msg > maxPooledMessage {
		r.taken = min(int(h.bulk)+decodeFactor*int(h.msg), c.server.opts.BulkMemory)
		if err := c.server.memory.acquire(context.Background(), r.taken); err != nil {
			return nil, err
		}
	}
	if h.bulk > 0 {
		r.in = getBuffer(int(h.bulk))
	}
	r.msg = resize(r.msg, int(h.msg))
	if err := c.readBody(r.msg, r.bulk()); err != nil {
		r.free(false)
		return nil, err
	}
	r.d = fs.Decoder{B: r.msg}
	c.mu.Lock()
	_, twice := c.running[h.stream]
	if !twice && c.err == nil {
		c.running[h.stream] = r
	}
	err := c.err
	c.mu.Unlock()
	if twice {
		err = fmt.Errorf("the client reused stream %d while a call was running on it", h.stream)
	}
	if err != nil {
		r.free(false)
		return nil, err
	}
	return r, nil
}

// serve runs the request's handler and sends the reply.
func (c *serverConn) serve(r *request) {
	hd := &c.server.handlers[r.head.method]
	began := time.Now()
	err := c.handle(hd, r)
	took := time.Since(began)
	c.mu.Lock()
	c.inline.served(r.replyLen(), took)
	delete(c.running, r.head.stream) // before the client can reuse the stream number
	c.notifyIdleLocked()
	if err != nil && r.drained {
		err = fs.E("", fs.KindUnavailable, "", ErrServerClosed)
	}
	c.mu.Unlock()
	h := header{stream: r.head.stream, method: r.head.method, flags: flagReply}
	if size := len(r.out) - headerLen + r.replyLen(); err == nil && size > MaxFrame {
		err = fs.Errorf("reply", fs.KindTooBig, "",
			"the response of %d bytes exceeds the frame size limit; request less data", size)
	}
	var bulk []byte
	if err != nil {
		h.flags |= flagError
		r.out = appendError(r.out[:headerLen], err)
	} else if r.reply != nil {
		bulk = r.reply.b
	}
	r.ctx.end(context.Canceled) // the context must not outlive the handler
	if err := c.write(h, r.out, bulk); err != nil {
		c.fail(err)
	}
	r.free(hd.retains)
}

// handle runs a request's handler, unless the peer may not make the request.
func (c *serverConn) handle(hd *handler, r *request) error {
	if hd.serve == nil || hd.class != c.class {
		return fs.Errorf("call", fs.KindUnsupported, "", "this node does not serve method %d", r.head.method)
	}
	role := c.role()
	if !role.may(r) {
		return role.refuse("call")
	}
	if err := c.refuseEarlierNode(r.head.method); err != nil {
		return err
	}
	c.server.noteDataRequest(role, r.head.method)
	return hd.serve(r.ctx, r)
}

func (r *request) replyLen() int {
	if r.reply == nil {
		return 0
	}
	return len(r.reply.b)
}

// sendMore sends one part of a streaming reply.
func (r *request) sendMore(bulk []byte) error {
	if err := r.ctx.Err(); err != nil {
		return fs.E("stream", fs.KindOf(err), "", err)
	}
	var b [headerLen]byte
	h := header{stream: r.head.stream, method: r.head.method, flags: flagReply | flagMore}
	if err := r.conn.write(h, b[:], bulk); err != nil {
		r.conn.fail(err)
		return unavailable("stream", peerName(r.conn.nc), err)
	}
	return nil
}

// fail closes the connection and cancels the running calls. The first error wins.
func (c *serverConn) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return
	}
	c.err = err
	_ = c.nc.Close() // the connection has already failed
	for _, r := range c.running {
		r.ctx.end(context.Canceled)
	}
	c.idle.Broadcast()
}

func (c *serverConn) cause() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if errors.Is(c.err, ErrServerClosed) {
		return nil
	}
	return c.err
}

// wait blocks until the connection has ended and all of its handlers have returned.
func (c *serverConn) wait() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.loops > 0 || len(c.running) > 0 || c.err == nil && !c.draining {
		c.idle.Wait()
	}
}

// drain stops reading requests and cancels long polls.
func (c *serverConn) drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.draining = true
	if c.raft != nil {
		_ = c.raft.Close() // raft retries its own RPCs
		return
	}
	// wakes the reader; if this fails, the connection is broken and the reader wakes anyway
	_ = c.nc.SetReadDeadline(time.Now())
	for _, r := range c.running {
		if c.server.handlers[r.head.method].longPoll {
			r.drained = true
			r.ctx.end(context.Canceled)
		}
	}
	c.idle.Broadcast()
}
