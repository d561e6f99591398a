package wire

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/wakefs/wakefs/fs"
)

// streamPart is the maximum payload of one frame of a stream, in bytes.
const streamPart = 256 << 10

// Handle registers the handler of the named administration call. The handler runs concurrently with
// itself, must return when ctx ends, and must not retain req. Its response must fit in one frame.
// Its error reaches the caller as {Op, Kind, Path, message}. Registering a name twice panics.
func (s *Server) Handle(name string, f func(ctx context.Context, req []byte) ([]byte, error)) {
	if s.calls == nil {
		s.calls = make(map[string]func(context.Context, []byte) ([]byte, error))
		s.register(mAdminCall, handler{serve: s.adminCall, class: Administration})
	}
	if _, ok := s.calls[name]; ok {
		panic("wire: " + name + " already has a handler")
	}
	s.calls[name] = f
}

// HandleStream is like Handle for a streaming call: the caller receives the handler's output as it
// is written. Write blocks while the caller is slow, and fails once the caller is gone.
func (s *Server) HandleStream(name string, f func(ctx context.Context, req []byte, w io.Writer) error) {
	if s.streams == nil {
		s.streams = make(map[string]func(context.Context, []byte, io.Writer) error)
		s.register(mAdminStream, handler{serve: s.adminStream, class: Administration, longPoll: true})
	}
	if _, ok := s.streams[name]; ok {
		panic("wire: " + name + " already has a handler")
	}
	s.streams[name] = f
}

func unknownName(name string) error {
	return fs.Errorf("call", fs.KindUnsupported, name,
		"the node does not support this command; check that it runs the same release")
}

func (s *Server) adminCall(ctx context.Context, r *request) error {
	name := r.d.String()
	f := s.calls[name]
	if f == nil {
		return unknownName(name)
	}
	b, err := f(ctx, r.bulk())
	if err != nil || len(b) == 0 {
		return err
	}
	if len(b) > MaxFrame {
		return fs.Errorf("call", fs.KindTooBig, name, "the response of %d bytes exceeds the frame size limit", len(b))
	}
	r.out = append(r.out, b...)
	return nil
}

func (s *Server) adminStream(ctx context.Context, r *request) error {
	name := r.d.String()
	f := s.streams[name]
	if f == nil {
		return unknownName(name)
	}
	return f(ctx, r.bulk(), streamWriter{r})
}

type streamWriter struct{ r *request }

func (w streamWriter) Write(p []byte) (int, error) {
	n := 0
	for len(p) > 0 {
		part := p[:min(len(p), streamPart)]
		if err := w.r.sendMore(part); err != nil {
			return n, err
		}
		n += len(part)
		p = p[len(part):]
	}
	return n, nil
}

// Admin makes administration calls to one node. Safe for concurrent use.
type Admin struct {
	client *client
	addr   string
}

// NewAdmin returns an Admin for the node at addr. It connects on first use.
func NewAdmin(o ClientOptions, addr string) *Admin {
	return &Admin{client: newClient(o, Administration, 1, func(int) string { return addr }), addr: addr}
}

// Call invokes a handler that the server registered with Handle. It never retries: after
// KindUnavailable the handler may or may not have run. The caller owns the response.
func (a *Admin) Call(ctx context.Context, name string, req []byte) ([]byte, error) {
	cl := newAdminCall(name, req)
	defer cl.free()
	if err := a.client.do(ctx, cl, false); err != nil {
		return nil, err
	}
	b := cl.resp
	cl.keep()
	return b, nil
}

func newAdminCall(name string, req []byte) *call {
	cl := newCall(name, mAdminCall)
	cl.req, cl.bulk = fs.AppendBytes(cl.req, name), req
	return cl
}

// Stream invokes a handler that the server registered with HandleStream, and passes its output to
// each, in order, as it arrives. part is valid only during the call of each. Stream returns the
// handler's error, or an error from each, which ends the stream. Every stream has its own
// connection.
func (a *Admin) Stream(ctx context.Context, name string, req []byte, each func(part []byte) error) error {
	if len(req) > maxMessage {
		return fs.Errorf(name, fs.KindTooBig, "", "the request of %d bytes exceeds the frame size limit", len(req))
	}
	dialCtx, cancel := context.WithTimeout(ctx, a.client.opts.DialTimeout)
	defer cancel()
	nc, err := dialClass(dialCtx, a.client.opts.Dial, a.addr, Administration)
	if err != nil {
		return unavailable(name, a.addr, err)
	}
	defer nc.Close()
	cc := newClientConn(nc, a.client.opts, a.addr)
	// interrupts the read below and cancels the handler
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	defer stop()
	b := fs.AppendBytes(make([]byte, headerLen, headerLen+64), name)
	err = cc.write(header{stream: 1, method: mAdminStream}, b, req)
	if err == nil {
		err = cc.readStream(each)
	}
	var broken streamError
	switch {
	case !errors.As(err, &broken):
		return err
	case ctx.Err() != nil:
		return contextError(name, ctx)
	}
	return unavailable(name, a.addr, broken.error)
}

// streamError marks an error of the connection, as opposed to one from the handler or the callback.
type streamError struct{ error }

// readStream reads the replies to the connection's only call.
func (c *clientConn) readStream(each func([]byte) error) error {
	var msg, bulk []byte
	for {
		h, err := c.readHeader()
		if err != nil {
			return streamError{err}
		}
		msg, bulk = resize(msg, int(h.msg)), resize(bulk, int(h.bulk))
		if err := c.readBody(msg, bulk); err != nil {
			return streamError{err}
		}
		switch h.flags {
		case flagReply | flagMore:
			if err := each(bulk); err != nil {
				return err
			}
		case flagReply:
			return nil
		case flagReply | flagError:
			return decodeError(&fs.Decoder{B: msg})
		default:
			return streamError{fmt.Errorf("the server sent a frame with invalid flags %#x", h.flags)}
		}
	}
}

// Close closes the connection. Calls in flight fail with KindUnavailable.
func (a *Admin) Close() { a.client.close() }
