package worker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/wakefs/wakefs/triggers/wake"
)

// maxHead limits the URL and header of a request, and the header of a response, in bytes.
const maxHead = 64 << 10

// The reply to an outbound call always has the success code, followed by the call's own error with
// its text. Unlike file errors, these carry advice for the script's author.

// textError is an error that has crossed the socket.
type textError struct {
	text string
	is   error
}

func (e *textError) Error() string { return e.text }
func (e *textError) Unwrap() error { return e.is }

// putError appends the result of a call; nil is success.
func (c *conn) putError(err error) {
	c.putByte(codeOf(err))
	if err != nil {
		c.putString(clip(err.Error()))
	}
}

func (d *decoder) error() error {
	code := d.byte()
	if code == 0 || d.err != nil {
		return nil
	}
	return &textError{d.string(), errOf(code)}
}

func (c *conn) putHeader(h map[string]string) {
	c.putUint(uint64(len(h)))
	for name, value := range h {
		c.putString(name)
		c.putString(value)
	}
}

func (d *decoder) header() map[string]string {
	n := d.count()
	h := make(map[string]string, min(n, 100))
	for range n {
		name := d.string()
		h[name] = d.string()
	}
	return h
}

// headSize returns an upper bound on the encoded size of a header.
func headSize(h map[string]string) int {
	n := 0
	for name, value := range h {
		n += len(name) + len(value) + 8
	}
	return n
}

func (c *conn) putRequest(r *wake.Request) {
	c.putString(r.Method)
	c.putString(r.URL)
	c.putHeader(r.Header)
}

// head decodes a response without its body.
func (d *decoder) head() wake.Response {
	res := wake.Response{Status: int(d.uint()), Header: d.header()}
	for range d.count() {
		res.Cookies = append(res.Cookies, d.string())
	}
	return res
}

// sendBody checks the size of a request, and sends its body in pieces that fit in a frame.
func (h *client) sendBody(r *wake.Request) error {
	if len(r.Method)+len(r.URL)+headSize(r.Header) > maxHead {
		return fmt.Errorf("http: the URL and header exceed %d bytes: %w", maxHead, fs.ErrInvalid)
	}
	for part := range slices.Chunk(r.Body, maxData) {
		if err := h.call(opSendBody, func(c *conn) { c.putBytes(part) }, nil); err != nil {
			return err
		}
	}
	return nil
}

// HTTP implements wake.Outbound.
func (h *client) HTTP(_ context.Context, r wake.Request) (res wake.Response, err error) {
	h.http.Lock()
	defer h.http.Unlock()
	if err := h.sendBody(&r); err != nil {
		return res, err
	}
	size := 0
	lost := h.call(opHTTP, func(c *conn) { c.putRequest(&r) }, func(d *decoder) {
		if err = d.error(); err == nil {
			res, size = d.head(), int(d.uint())
		}
	})
	if err = errors.Join(lost, err); err != nil {
		return res, err
	}
	res.Body = make([]byte, 0, min(size, wake.MaxBody))
	for len(res.Body) < size {
		err := h.call(opReadBody, func(*conn) {}, func(d *decoder) { res.Body = append(res.Body, d.bytes(maxData)...) })
		if err != nil {
			return res, err
		}
	}
	return res, nil
}

// Secret implements wake.Outbound.
func (h *client) Secret(name string) (value string, err error) {
	if err := h.checked(name); err != nil {
		return "", err
	}
	lost := h.call(opSecret, func(c *conn) { c.putString(name) }, func(d *decoder) {
		if err = d.error(); err == nil {
			value = d.string()
		}
	})
	return value, errors.Join(lost, err)
}

// onOutbound serves the worker's HTTP requests and secret lookups.
func (s *server) onOutbound(o op, d *decoder) error {
	out, ok := s.host.(wake.Outbound)
	if !ok {
		out = noOutbound{}
	}
	switch o {
	case opSendBody:
		part := d.bytes(maxData)
		if len(s.requestBody)+len(part) > wake.MaxBody {
			d.fail("body too large")
		}
		if err := d.end(); err != nil {
			return err
		}
		if err := s.countWrite(len(part)); err != nil {
			return err
		}
		s.requestBody = append(s.requestBody, part...)
		return nil
	case opReadBody:
		if len(s.responseBody) == 0 {
			d.fail("no body")
		}
		if err := d.end(); err != nil {
			return err
		}
		n := min(len(s.responseBody), maxData)
		s.c.putBytes(s.responseBody[:n])
		s.responseBody = s.responseBody[n:]
		return nil
	case opSecret:
		name := d.string()
		if err := d.end(); err != nil {
			return err
		}
		value, err := out.Secret(name)
		s.c.putError(err)
		if err == nil {
			s.c.putString(value)
		}
		return nil
	}
	r := s.request(d)
	if err := d.end(); err != nil {
		return err
	}
	res, err := out.HTTP(s.ctx, r)
	if over := s.checkWall(); over != nil {
		return over
	}
	if !s.putHead(&res, err) {
		return nil
	}
	s.c.putUint(uint64(len(res.Body)))
	s.responseBody = res.Body
	return s.countRead(len(res.Body))
}

// request decodes a request, adds the body that preceded it, and discards the previous response.
func (s *server) request(d *decoder) wake.Request {
	r := wake.Request{Method: d.string(), URL: d.string(), Header: d.header(), Body: s.requestBody}
	s.requestBody, s.responseBody = nil, nil
	s.closeStream()
	return r
}

// checkWall returns an error if a wait for the network has used up the wall budget.
func (s *server) checkWall() error {
	if errors.Is(s.ctx.Err(), context.DeadlineExceeded) {
		return &budgetError{fmt.Sprintf("wall budget of %s exceeded", formatDuration(s.budget.Wall))}
	}
	return nil
}

// putHead appends the result of a request, without the body, and reports whether it is a response.
func (s *server) putHead(res *wake.Response, err error) bool {
	if err == nil && headSize(res.Header) > maxHead {
		err = fmt.Errorf("http: the response header exceeds %d bytes", maxHead)
	}
	s.c.putError(err)
	if err != nil {
		return false
	}
	s.c.putUint(uint64(res.Status))
	s.c.putHeader(res.Header)
	s.c.putUint(uint64(len(res.Cookies)))
	for _, value := range res.Cookies {
		s.c.putString(value)
	}
	return true
}

// noOutbound is used for a Host that does not implement wake.Outbound.
type noOutbound struct{}

func (noOutbound) HTTP(context.Context, wake.Request) (wake.Response, error) {
	return wake.Response{}, fmt.Errorf("http: %w", wake.ErrNotSupported)
}

func (noOutbound) Secret(name string) (string, error) {
	return "", fmt.Errorf("secret %s: %w", name, wake.ErrNotSupported)
}
