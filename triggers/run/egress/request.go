package egress

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// methods are the HTTP methods that functions may use.
var methods = map[string]bool{
	"GET": true, "HEAD": true, "POST": true, "PUT": true, "PATCH": true, "DELETE": true, "OPTIONS": true,
	// WebDAV (RFC 4918)
	"PROPFIND": true, "PROPPATCH": true, "MKCOL": true, "COPY": true, "MOVE": true, "LOCK": true, "UNLOCK": true,
}

// reservedHeaders control the connection or the routing, so functions may not set them.
var reservedHeaders = map[string]bool{
	"Host": true, "Content-Length": true, "Transfer-Encoding": true, "Connection": true, "Keep-Alive": true,
	"Upgrade": true, "Te": true,
	"Trailer": true, "Expect": true, "Proxy-Authorization": true, "Proxy-Connection": true,
}

// fileBuffer is how much of a file is read at once for a request body, in bytes.
const fileBuffer = 1 << 20

// setBody makes the first size bytes of a file the body of a request. It reports to sent how far
// the file has been read.
func setBody(req *http.Request, file io.ReaderAt, size int64, sent func(end int64)) {
	req.ContentLength = size
	req.GetBody = func() (io.ReadCloser, error) { // also called after a redirect
		r := io.NewSectionReader(meteredFile{file, sent}, 0, size)
		return io.NopCloser(bufio.NewReaderSize(r, int(min(size, fileBuffer)))), nil
	}
	req.Body, _ = req.GetBody()
}

// meteredFile reports the end of each read.
type meteredFile struct {
	io.ReaderAt
	report func(end int64)
}

func (f meteredFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.ReaderAt.ReadAt(p, off)
	f.report(off + int64(n))
	return n, err
}

// newRequest validates a function's request, except against the allowlists.
func newRequest(ctx context.Context, r *wake.Request) (*http.Request, error) {
	u, err := script.ParseURL(r.URL)
	if err != nil {
		return nil, err
	}
	method := r.Method
	if method == "" {
		method = "GET"
	}
	if !methods[method] {
		return nil, fmt.Errorf("unsupported method %q: expected GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS, "+
			"or one of WebDAV", method)
	}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), bytes.NewReader(r.Body))
	if err != nil {
		return nil, errors.New("invalid request")
	}
	req.Header.Set("User-Agent", "wakefs")
	for name, value := range r.Header {
		key := http.CanonicalHeaderKey(name)
		switch {
		case !isToken(name):
			return nil, fmt.Errorf("invalid header name %q", name)
		case reservedHeaders[key]:
			return nil, fmt.Errorf("the header %s is set by the node", key)
		case strings.ContainsFunc(value, func(c rune) bool { return c < ' ' && c != '\t' || c == 0x7f }):
			return nil, fmt.Errorf("the value of the header %s contains a newline or another control character", key)
		}
		req.Header.Set(key, value)
	}
	return req, nil
}

// checkDestination applies check to the second URL of a COPY or MOVE, which the server writes to.
func checkDestination(req *http.Request, check func(*url.URL) error) error {
	if req.Method != "COPY" && req.Method != "MOVE" {
		return nil
	}

	destination := req.Header.Get("Destination")
	if strings.HasPrefix(destination, "/") && !strings.HasPrefix(destination, "//") {
		destination = req.URL.Scheme + "://" + req.URL.Host + destination
	}
	u, err := script.ParseURL(destination)
	if err == nil {
		err = check(u)
	}
	if err != nil {
		return fmt.Errorf("the header Destination: %w", err)
	}
	return nil
}

func isToken(s string) bool {
	for _, c := range []byte(s) {
		if c <= ' ' || c >= 0x7f || strings.IndexByte("\"(),/:;<=>?@[\\]{}", c) >= 0 {
			return false
		}
	}
	return s != ""
}

// maxRedirects bounds the redirects of one request.
const maxRedirects = 10

// do sends a request and follows redirects as far as check and the node's allowlist permit. It also
// returns the number of redirects. The caller must close the response body.
func (o *Outbound) do(req *http.Request, function string, check func(*url.URL) error) (*http.Response, int, error) {
	hops, away := 0, false // away: the chain has left the first origin
	client := http.Client{Transport: o.client, CheckRedirect: func(next *http.Request, via []*http.Request) error {
		hops = len(via)
		last, first := via[len(via)-1].URL, via[0]
		next.URL.Fragment, next.URL.RawFragment = "", ""
		u, err := script.ParseURL(next.URL.String())
		switch {
		case err != nil:
			return fmt.Errorf("redirected: %w", err)
		case hops > maxRedirects:
			return fmt.Errorf("redirected more than %d times", maxRedirects)
		case last.Scheme == "https" && u.Scheme != "https":
			return denied("redirected from https to %s", withoutQuery(u))
		}
		if err := errors.Join(check(u), o.allows(u, function)); err != nil {
			return fmt.Errorf("redirected: %w", err)
		}
		// it would arrive as a GET without its body
		if next.Method != first.Method && next.Response.StatusCode != http.StatusSeeOther {
			return fmt.Errorf("the %s was redirected by status %d to %s: send it there", first.Method,
				next.Response.StatusCode, withoutQuery(u))
		}
		next.Header.Del("Referer") // it contains the query
		// net/http copies the first request's headers for every redirect.
		away = away || u.Host != first.URL.Host || u.Scheme != first.URL.Scheme
		if away {
			// the rest were meant for the first origin
			next.Header = http.Header{"User-Agent": next.Header["User-Agent"]}
		}
		return nil
	}}
	res, err := client.Do(req)
	if err != nil {
		if e, ok := err.(*url.Error); ok {
			err = e.Err // drop the URL, whose query must not be logged
		}
		if res != nil {
			res.Body.Close()
		}
		return nil, hops, err
	}
	return res, hops, nil
}

// headOf returns a response without its body.
func headOf(res *http.Response) wake.Response {
	out := wake.Response{
		Status: res.StatusCode, Header: make(map[string]string, len(res.Header)), Cookies: res.Header.Values("Set-Cookie"),
	}
	for name, values := range res.Header {
		out.Header[name] = strings.Join(values, ", ")
	}
	return out
}
