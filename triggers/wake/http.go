package wake

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
)

// A Request is an HTTP request for [Context.HTTP] to send.
type Request struct {
	Method string            // GET (the default), HEAD, POST, PUT, PATCH, DELETE, OPTIONS or WebDAV's
	URL    string            // absolute; must be covered by a //wake:allow http directive
	Header map[string]string // the node sets Host, Content-Length and other connection headers
	Body   []byte            // at most MaxBody bytes

	// BodyFile is the path of a file to send instead of Body. It may have any size.
	BodyFile string
	// ResponseFile is the path of a file that receives the body of a response with a 2xx status,
	// whatever its size. The file is created as by Create or, if BodyFile is set, as by CreateFrom
	// with that source. With any other status it is left alone, and the body is in Response.Body.
	ResponseFile string

	// BodyOffset and BodyLength select the bytes of BodyFile to send, which must lie within it. A
	// BodyLength of 0 means up to its end. Only these bytes count against the budgets.
	BodyOffset, BodyLength int64

	// NoRedirects returns a redirect as the response, instead of following it.
	NoRedirects bool
}

// A Response is the server's reply to a Request.
type Response struct {
	Status int // status code, such as 200
	// by canonical name, such as Content-Type; repeated values are joined with ", "
	Header  map[string]string
	Cookies []string // the Set-Cookie values, which would be ambiguous if joined
	Body    []byte   // not decompressed, even if the request set Accept-Encoding
}

// MaxBody is the maximum size of Request.Body and Response.Body, in bytes. Larger bodies need
// Request.BodyFile or Request.ResponseFile.
const MaxBody = 16 << 20

// Outbound is the part of a Host that provides HTTP requests and secrets. Its error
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
// sends it again. Send [Context.Key] with it so that the server can detect duplicates. A
// request is sent only when all that the handler has read is durable, so a crash cannot take back a
// file that the server has learned of.
//
// The request body counts against the write budget, the response body against the read budget, and
// the time against the wall-clock budget. Reading BodyFile and writing ResponseFile count as well.
// If a response breaks off, HTTP returns an error and leaves ResponseFile incomplete; return that
// error from the handler to undo the change.
//
// A request is one operation, plus one for each MiB of the bodies. Up to 10 redirects are followed
// if script and node allow their targets, but never from https to http, and the request's headers
// are not forwarded to another host. The node's proxy variables are ignored, and cookies are not
// stored. The log records the method, the URL without its query, the status, the bytes and the
// time.
//
// A call that waits for the network does not count against the node's --workers, so
// //wake:concurrency 12 gives twelve requests at once. For calls on other nodes, the leader notices
// such a wait within a second.
//
// An allowed URL that ends in /in covers all below it, but not /inner. A loopback or private
// address needs a grant for exactly that host, and a link-local one for the address itself. The
// function runs only on nodes that allow what the leader allows. A silent server may take the whole
// wall-clock budget, unless the request is signed for S3.
func (c *Context) HTTP(r Request) (Response, error) {
	if err := c.beginRequest(); err != nil {
		return Response{}, fmt.Errorf("http: %w", err)
	}
	if len(r.Body) > MaxBody {
		return Response{}, fmt.Errorf("http: the request body has %d bytes, the limit is %d (BodyFile has none): %w",
			len(r.Body), MaxBody, ErrFileTooLarge)
	}
	if r.BodyFile == "" && (r.BodyOffset != 0 || r.BodyLength != 0) {
		return Response{}, fmt.Errorf("http: BodyOffset and BodyLength need a BodyFile: %w", fs.ErrInvalid)
	}
	c.written.Add(int64(len(r.Body)))
	if r.BodyFile != "" || r.ResponseFile != "" {
		return c.transfer(r)
	}
	res, err := c.host.HTTP(context.Background(), r)
	c.read.Add(int64(len(res.Body)))
	return res, err
}

// transfer sends a request that has a file as its body, or as the destination of the response.
func (c *Context) transfer(r Request) (Response, error) {
	if r.BodyFile != "" && len(r.Body) > 0 {
		return Response{}, fmt.Errorf("http: the request has both Body and BodyFile: %w", fs.ErrInvalid)
	}
	if _, err := clean(r.ResponseFile); err != nil && r.ResponseFile != "" {
		return Response{}, pathErr("create", r.ResponseFile, err)
	}
	var file io.ReaderAt
	var size int64
	if r.BodyFile != "" {
		f, err := c.Open(r.BodyFile)
		if err != nil {
			return Response{}, err
		}
		defer f.Close()
		// The server may respond before it has read the whole request.
		if old, err := c.Stat(r.ResponseFile); err == nil && old.Ino() == f.info.Ino() {
			return Response{}, fmt.Errorf("http: BodyFile and ResponseFile are the same file: %w", fs.ErrInvalid)
		}
		file = f.h
		size, err = r.bodySize(f)
		if err != nil {
			return Response{}, err
		}
		c.read.Add(size)
		c.written.Add(size)
	}
	res, body, err := c.host.StreamHTTP(context.Background(), r, file, size)
	if err != nil {
		return Response{}, err
	}
	defer body.Close()
	if r.ResponseFile != "" && res.Status/100 == 2 {
		return res, c.save(&r, body)
	}
	res.Body, err = io.ReadAll(io.LimitReader(body, MaxBody+1))
	c.read.Add(int64(len(res.Body)))
	if err == nil && len(res.Body) > MaxBody {
		err = fmt.Errorf("http: the response has more than %d MiB; set Request.ResponseFile", MaxBody>>20)
	}
	if err != nil {
		return Response{}, err
	}
	return res, nil
}

// bodySize returns how many bytes of f, its BodyFile, a request sends.
func (r *Request) bodySize(f *File) (int64, error) {
	rest := f.Size() - r.BodyOffset
	if r.BodyOffset < 0 || r.BodyLength < 0 || r.BodyLength > rest {
		return 0, fmt.Errorf("http: BodyOffset %d and BodyLength %d must lie within the %d bytes of %s: %w",
			r.BodyOffset, r.BodyLength, f.Size(), r.BodyFile, fs.ErrInvalid)
	}
	return cmp.Or(r.BodyLength, rest), nil
}

// save writes a response body to the request's ResponseFile.
func (c *Context) save(r *Request, body io.Reader) error {
	w, err := c.createFromAny(r.ResponseFile, r.BodyFile)
	if err != nil {
		return err
	}
	size := bufferSize
	if c.takeLarge() {
		defer c.dropLarge()
		size = maxIO
	}
	n, err := io.CopyBuffer(w, struct{ io.Reader }{body}, make([]byte, size))
	c.read.Add(n)
	c.ops.Add(n/int64(size) + 1)
	return cmp.Or(err, w.Close())
}

// Secret returns the value of a secret. The script must declare it in a //wake:secret directive,
// and it must have been set with `wakefs secret add`.
func (c *Context) Secret(name string) (string, error) {
	return c.ask("secret "+name, func() (string, error) { return c.host.Secret(name) })
}

// Key returns an idempotency key of 32 hexadecimal digits. It is the same for every attempt to
// handle an event, or a batch of the same events, and differs for all others.
func (c *Context) Key() string { return c.inv.Key }
