package guest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// prepare checks the size of a request, and sends what precedes it: its options, and its body in
// pieces that fit in a frame.
func (h *client) prepare(r *wake.Request) error {
	if len(r.Method)+len(r.URL)+protocol.HeadSize(r.Header) > protocol.MaxHead {
		return fmt.Errorf("http: the URL and header exceed %d bytes: %w", protocol.MaxHead, fs.ErrInvalid)
	}
	if r.NoRedirects {
		if err := h.call(protocol.OpNoRedirects, func(*protocol.Conn) {}, nil); err != nil {
			return err
		}
	}
	for part := range slices.Chunk(r.Body, protocol.MaxData) {
		if err := h.call(protocol.OpSendBody, func(c *protocol.Conn) { c.PutBytes(part) }, nil); err != nil {
			return err
		}
	}
	return nil
}

// HTTP implements wake.Outbound.
func (h *client) HTTP(_ context.Context, r wake.Request) (res wake.Response, err error) {
	h.http.Lock()
	defer h.http.Unlock()
	if err := h.prepare(&r); err != nil {
		return res, err
	}
	size := 0
	lost := h.call(protocol.OpHTTP, func(c *protocol.Conn) { c.PutRequest(&r) }, func(d *protocol.Decoder) {
		if err = d.Result(); err == nil {
			res, size = d.Head(), int(d.Uint())
		}
	})
	if err = errors.Join(lost, err); err != nil {
		return res, err
	}
	res.Body = make([]byte, 0, min(size, wake.MaxBody))
	for len(res.Body) < size {
		err := h.call(protocol.OpReadBody, func(*protocol.Conn) {}, func(d *protocol.Decoder) { res.Body = append(res.Body, d.Bytes(protocol.MaxData)...) })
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
	lost := h.call(protocol.OpSecret, func(c *protocol.Conn) { c.PutString(name) }, func(d *protocol.Decoder) {
		if err = d.Result(); err == nil {
			value = d.Text()
		}
	})
	return value, errors.Join(lost, err)
}

// StreamHTTP implements wake.Host. Other requests wait until the stream is closed.
func (h *client) StreamHTTP(
	_ context.Context, r wake.Request, file io.ReaderAt, size int64,
) (res wake.Response, body io.ReadCloser, err error) {
	var id uint64 // 0: no file
	if f, ok := file.(*clientFile); ok {
		id = f.id
	}
	h.http.Lock()
	if err = h.prepare(&r); err == nil {
		put := func(c *protocol.Conn) {
			c.PutRequest(&r)
			c.PutUint(id)
			c.PutInt(r.BodyOffset)
			c.PutInt(size)
		}
		lost := h.call(protocol.OpOpenStream, put, func(d *protocol.Decoder) {
			if err = d.Result(); err == nil {
				res = d.Head()
			}
		})
		err = errors.Join(lost, err)
	}
	if err != nil {
		h.http.Unlock()
		return res, nil, err
	}
	return res, clientStream{h}, nil
}

// clientStream is the body of a response that the node holds open.
type clientStream struct{ h *client }

func (s clientStream) Read(p []byte) (n int, err error) {
	lost := s.h.call(protocol.OpReadStream, func(c *protocol.Conn) { c.PutUint(uint64(min(len(p), protocol.MaxData))) }, func(d *protocol.Decoder) {
		n, err = copy(p, d.Bytes(protocol.MaxData)), d.Result()
	})
	if errors.Is(err, io.EOF) {
		return n, io.EOF
	}
	return n, errors.Join(lost, err)
}

func (s clientStream) Close() error {
	defer s.h.http.Unlock()
	return s.h.call(protocol.OpCloseStream, func(*protocol.Conn) {}, nil)
}
