package worker

import (
	"context"
	"errors"
	"fmt"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// The reply to an outbound call always has the success code, followed by the call's own error with
// its text. Unlike file errors, these carry advice for the script's author.

// onOutbound serves the worker's HTTP requests and secret lookups.
func (s *server) onOutbound(o protocol.Op, d *protocol.Decoder) error {
	switch o {
	case protocol.OpSendBody:
		part := d.Bytes(protocol.MaxData)
		if len(s.requestBody)+len(part) > wake.MaxBody {
			d.Fail("body too large")
		}
		if err := d.End(); err != nil {
			return err
		}
		if err := s.countWrite(len(part)); err != nil {
			return err
		}
		s.requestBody = append(s.requestBody, part...)
		return nil
	case protocol.OpNoRedirects:
		s.noRedirects = true
		return d.End()
	case protocol.OpReadBody:
		if len(s.responseBody) == 0 {
			d.Fail("no body")
		}
		if err := d.End(); err != nil {
			return err
		}
		n := min(len(s.responseBody), protocol.MaxData)
		s.c.PutBytes(s.responseBody[:n])
		s.responseBody = s.responseBody[n:]
		return nil
	case protocol.OpSecret:
		name := d.Text()
		if err := d.End(); err != nil {
			return err
		}
		value, err := s.host.Secret(name)
		s.c.PutError(err)
		if err == nil {
			s.c.PutString(value)
		}
		return nil
	}
	r := s.request(d)
	if err := d.End(); err != nil {
		return err
	}
	res, err := s.host.HTTP(s.ctx, r)
	if over := s.checkWall(); over != nil {
		return over
	}
	if !s.putHead(&res, err) {
		return nil
	}
	s.c.PutUint(uint64(len(res.Body)))
	s.responseBody = res.Body
	return s.countRead(len(res.Body))
}

// request decodes a request, adds what has preceded it, and discards the previous response.
func (s *server) request(d *protocol.Decoder) wake.Request {
	r := wake.Request{Method: d.Text(), URL: d.Text(), Header: d.Header(), Body: s.requestBody, NoRedirects: s.noRedirects}
	s.requestBody, s.responseBody = nil, nil
	s.noRedirects = false
	s.closeStream()
	return r
}

// checkWall returns an error if a wait for the network has used up the wall budget.
func (s *server) checkWall() error {
	if errors.Is(s.ctx.Err(), context.DeadlineExceeded) {
		return &budgetError{Wall, formatDuration(s.budget.Wall)}
	}
	return nil
}

// putHead appends the result of a request, without the body, and reports whether it is a response.
func (s *server) putHead(res *wake.Response, err error) bool {
	if err == nil && protocol.HeadSize(res.Header) > protocol.MaxHead {
		err = fmt.Errorf("http: the response header exceeds %d bytes", protocol.MaxHead)
	}
	s.c.PutError(err)
	if err != nil {
		return false
	}
	s.c.PutUint(uint64(res.Status))
	s.c.PutHeader(res.Header)
	s.c.PutUint(uint64(len(res.Cookies)))
	for _, value := range res.Cookies {
		s.c.PutString(value)
	}
	return true
}
