package bucket

import (
	"cmp"
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const (
	content = "0123456789" // of the mock's object
	secret  = "very/secret"
	token   = "session+token"
)

// A call uses one method on the object "a", and checks the bytes that it reads.
type call func(context.Context, Bucket) error

var calls = map[string]call{"put": put, "get": get, "range": getRange, "delete": remove, "list": list}

func put(ctx context.Context, b Bucket) error    { return b.Put(ctx, "a", []byte(content)) }
func remove(ctx context.Context, b Bucket) error { return b.Delete(ctx, "a") }

func list(ctx context.Context, b Bucket) error {
	return b.List(ctx, "a", func(Object) error { return nil })
}

func get(ctx context.Context, b Bucket) error {
	data, err := b.Get(ctx, "a", int64(len(content)))
	return cmp.Or(err, compare(data, content))
}

func getRange(ctx context.Context, b Bucket) error {
	data := make([]byte, 4)
	err := b.GetRange(ctx, "a", 3, data)
	return cmp.Or(err, compare(data, content[3:7]))
}

func compare(got []byte, want string) error {
	if string(got) != want {
		return fmt.Errorf("read %q, want %q", got, want)
	}
	return nil
}

// virtual runs a subtest in virtual time.
func virtual(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// mock is a client whose connections, to whatever host, are pipes to a scripted server.
type mock struct {
	*S3

	mu       sync.Mutex
	requests []*http.Request
}

// newMock serves one request with each handler, and all further ones with the last.
func newMock(t *testing.T, c Config, script ...http.HandlerFunc) *mock {
	c.URL = cmp.Or(c.URL, "https://s3.test/bkt/site")
	c.KeyID = "KEY"
	c.Secret = secret
	c.SessionToken = token
	m := &mock{S3: open(t, c)}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.mu.Lock()
		step := min(len(m.requests), len(script)-1)
		m.requests = append(m.requests, r)
		m.mu.Unlock()
		script[step](w, r.WithContext(t.Context()))
	})}
	l := pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() {
		_ = server.Close()
		time.Sleep(time.Minute) // net/http lingers over a body that was not read
	})
	m.transport.Proxy = nil
	m.transport.DialContext = l.dial
	m.transport.DialTLSContext = l.dial
	return m
}

func (m *mock) seen() []*http.Request {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.requests)
}

type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (p pipes) Addr() net.Addr { return &net.UnixAddr{} }

func (p pipes) Close() error {
	close(p.closed)
	return nil
}

func (p pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case p.conns <- far:
		return near, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// healthy lets any call succeed.
func healthy(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.Header().Set("Etag", fmt.Sprintf(`"%x"`, md5.Sum(body)))
	switch {
	case r.Method == http.MethodDelete:
		w.WriteHeader(http.StatusNoContent)
	case r.URL.Query().Has("list-type"):
		fmt.Fprint(w, "<ListBucketResult/>")
	case r.Method == http.MethodGet:
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(content))
	}
}

func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// respond sends a fixed response. Each header is "Name: value".
func respond(status int, body string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for _, h := range headers {
			name, value, _ := strings.Cut(h, ": ")
			w.Header().Set(name, value)
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

// refuse sends an error of S3.
func refuse(status int, code string, headers ...string) http.HandlerFunc {
	body := "<Error><Code>" + code + "</Code><Message>no</Message></Error>"
	return respond(status, body, append(headers, "X-Amz-Request-Id: 1")...)
}

// raw sends lines as they are, and closes the connection.
func raw(lines ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		conn, _, _ := http.NewResponseController(w).Hijack()
		fmt.Fprint(conn, strings.Join(lines, "\r\n"))
		_ = conn.Close()
	}
}

func wantElapsed(t *testing.T, start time.Time, least, most time.Duration) {
	t.Helper()
	if d := time.Since(start); d < least || d > most {
		t.Errorf("it took %v, want %v to %v", d, least, most)
	}
}
