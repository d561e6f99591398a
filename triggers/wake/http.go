package wake

import (
	"context"
	"fmt"
	"io/fs"
)

// A Request is an HTTP request for [Context.HTTP] to send.
type Request struct {
	Method string            // GET (the default), HEAD, POST, PUT, PATCH, DELETE or OPTIONS
	URL    string            // absolute; must be covered by a //wake:allow http directive
	Header map[string]string // the node sets Host, Content-Length and other connection headers
	Body   []byte            // at most MaxBody bytes
}

// A Response is the server's reply to a Request.
type Response struct {
	Status int // status code, such as 200
	// by canonical name, such as Content-Type; repeated values are joined with ", "
	Header  map[string]string
	Cookies []string // the Set-Cookie values, which would be ambiguous if joined
	Body    []byte   // not decompressed, even if the request set Accept-Encoding
}

// MaxBody is the maximum body size of a Request or Response, in bytes.
const MaxBody = 16 << 20

// Outbound is an optional Host interface that provides HTTP requests and secrets. Its error
// messages are meant for users. An error matches fs.ErrPermission if the script's directives or the
// node do not allow the call. An error from Secret matches fs.ErrNotExist if the secret is not set.
type Outbound interface {
	// HTTP sends a request and reads the response. It returns early if ctx is canceled.
	HTTP(ctx context.Context, r Request) (Response, error)
	Secret(name string) (string, error)
}

// HTTP sends a request from the node and returns the response. It follows redirects. An HTTP error
// status is not an error: check Response.Status.
//
// Unlike changes to files, a request is not rolled back if the handler fails, and the next attempt
// sends it again. Send [Context.Key] with it so that the server can detect duplicates.
//
// The request body counts against the write budget, the response body against the read budget, and
// the time against the wall-clock budget.
func (c *Context) HTTP(r Request) (Response, error) {
	if err := c.beginOutbound(len(r.Body)); err != nil {
		return Response{}, fmt.Errorf("http: %w", err)
	}
	out, ok := c.host.(Outbound)
	if !ok {
		return Response{}, fmt.Errorf("http: %w", ErrNotSupported)
	}
	c.written.Add(int64(len(r.Body)))
	res, err := out.HTTP(context.Background(), r)
	c.read.Add(int64(len(res.Body)))
	return res, err
}

// Secret returns the value of a secret. The script must declare it in a //wake:secret directive,
// and it must have been set with `wakefs secret set`.
func (c *Context) Secret(name string) (string, error) {
	if err := c.beginOutbound(0); err != nil {
		return "", fmt.Errorf("secret %s: %w", name, err)
	}
	if out, ok := c.host.(Outbound); ok {
		return out.Secret(name)
	}
	return "", fmt.Errorf("secret %s: %w", name, fs.ErrNotExist)
}

// Key returns an idempotency key of 32 hexadecimal digits. It is the same for every attempt to
// handle an event, or a batch of the same events, and differs for all others.
func (c *Context) Key() string { return c.inv.Key }

// beginOutbound checks that the handler is still running and that the body is not too large, and
// counts one operation.
func (c *Context) beginOutbound(body int) error {
	if err := c.alive(); err != nil {
		return err
	}
	if body > MaxBody {
		return fmt.Errorf("the request body has %d bytes, the limit is %d: %w", body, MaxBody, ErrFileTooLarge)
	}
	c.ops.Add(1)
	return nil
}
