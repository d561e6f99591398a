package wakenet

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Client returns a client with the [Transport] of a call.
func Client(c *wake.Context) *http.Client { return &http.Client{Transport: Transport(c)} }

// Transport sends requests to the servers of //wake:allow http, by [wake.Context.HTTP]. The node
// makes the connections and checks certificates. Redirects and cookies are left to the client, and
// the target of a redirect must be allowed like any other URL.
//
// It is safe for concurrent use, but sends one request at a time, and returns when the whole
// response has arrived. Only the wall budget ends a request that has begun. Bodies pass through
// [wake.Context.TempDir], so those that do not fit in memory need //wake:budget scratch.
func Transport(c *wake.Context) http.RoundTripper { return transport{c} }

type transport struct{ c *wake.Context }

// smallBody is the size from which a body is kept in a file, in bytes.
const smallBody = 1 << 20

// lastFile numbers the files of bodies.
var lastFile atomic.Uint64

func (t transport) newFileName() string {
	return fmt.Sprintf("%s/.http-%d", t.c.TempDir(), lastFile.Add(1))
}

// remove removes the file of a body, if there is one.
func (t transport) remove(name string) error {
	if name == "" {
		return nil
	}
	return t.c.RemoveAll(name)
}

func (t transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Body != nil {
		defer req.Body.Close()
	}
	if err := req.Context().Err(); err != nil {
		return nil, err
	}
	r, err := requestOf(req)
	if err != nil {
		return nil, err
	}
	if err := t.setBody(&r, req); err != nil {
		return nil, errors.Join(err, t.remove(r.BodyFile))
	}

	r.ResponseFile = t.newFileName()
	got, err := t.c.HTTP(r)
	if err := errors.Join(err, t.remove(r.BodyFile)); err != nil {
		return nil, errors.Join(err, t.remove(r.ResponseFile))
	}

	res := responseOf(req, got)
	if got.Status/100 == 2 {
		if res.Body, err = t.openBody(r.ResponseFile); err != nil {
			return nil, err
		}
	}
	return res, nil
}

// requestOf converts a request, without its body.
func requestOf(req *http.Request) (wake.Request, error) {
	host := url.URL{Host: req.Host}
	if req.Host != "" && !strings.EqualFold(host.Hostname(), req.URL.Hostname()) {
		return wake.Request{}, fmt.Errorf("the Host %q must be that of the URL: %w", req.Host, wake.ErrNotSupported)
	}

	target := *req.URL
	target.User, target.Fragment = nil, "" // http.Client has made a header of the user
	r := wake.Request{Method: req.Method, URL: target.String(), Header: map[string]string{}, NoRedirects: true}
	for name, values := range req.Header {
		if len(values) == 0 {
			continue
		}
		switch http.CanonicalHeaderKey(name) {
		case "Host", "Content-Length", "Transfer-Encoding", "Connection", "Keep-Alive", "Expect":
			// The connection is the node's.
		case "Cookie":
			r.Header[name] = strings.Join(values, "; ")
		default:
			r.Header[name] = strings.Join(values, ",") // without a space, as signatures for S3 have it
		}
	}
	return r, nil
}

// setBody reads the body of req into r.Body or r.BodyFile.
func (t transport) setBody(r *wake.Request, req *http.Request) error {
	if req.Body == nil {
		return nil
	}
	first, err := io.ReadAll(io.LimitReader(req.Body, smallBody))
	if err != nil {
		return err
	}

	size := int64(len(first))
	if size < smallBody {
		r.Body = first
	} else {
		r.BodyFile = t.newFileName()
		if size, err = t.save(r.BodyFile, io.MultiReader(bytes.NewReader(first), req.Body)); err != nil {
			return err
		}
	}

	if req.ContentLength > 0 && size != req.ContentLength {
		return fmt.Errorf("the request body has %d bytes, but its ContentLength is %d", size, req.ContentLength)
	}
	return nil
}

func (t transport) save(name string, body io.Reader) (int64, error) {
	w, err := t.c.Create(name)
	if err != nil {
		return 0, err
	}
	size, err := io.Copy(w, body)
	return size, errors.Join(err, w.Close())
}

// responseOf converts a response.
func responseOf(req *http.Request, got wake.Response) *http.Response {
	res := &http.Response{
		Status: fmt.Sprintf("%d %s", got.Status, http.StatusText(got.Status)), StatusCode: got.Status,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(got.Body)), ContentLength: -1, Request: req,
	}
	for name, value := range got.Header {
		res.Header.Set(name, value)
	}
	if len(got.Cookies) > 0 {
		res.Header["Set-Cookie"] = got.Cookies
	}
	if size, err := strconv.ParseInt(res.Header.Get("Content-Length"), 10, 64); err == nil {
		res.ContentLength = size
	}
	return res
}

// openBody returns the body in a file, which is removed at the latest when the body is closed.
func (t transport) openBody(name string) (io.ReadCloser, error) {
	f, err := t.c.Open(name)
	if err != nil {
		return nil, err
	}
	body := fileBody{f, sync.OnceValue(func() error { return errors.Join(f.Close(), t.remove(name)) })}
	if f.Size() >= smallBody {
		return body, nil
	}

	data, err := io.ReadAll(body)
	return io.NopCloser(bytes.NewReader(data)), errors.Join(err, body.Close())
}

type fileBody struct {
	io.Reader
	close func() error
}

func (b fileBody) Close() error { return b.close() }
