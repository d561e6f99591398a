package e2e

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"
	"testing"
)

// The addresses of the centre's S3 service, in its own namespace and in the site's.
const (
	centreAddr = "127.0.0.1:9000"
	uplinkAddr = "127.0.0.1:9001"
)

// A linkFault is what an uplink does to a request.
type linkFault int

const (
	passRequest  linkFault = iota
	dropRequest            // the centre sees nothing
	cutRequest             // the centre gets half of the body
	dropResponse           // the centre acts, but the site does not learn of it
)

// An uplink is the only way from a site's network namespace to the centre's.
type uplink struct {
	transport *http.Transport

	mu    sync.Mutex // held while fault runs
	fault func(*http.Request) linkFault
}

func newUplink(t *testing.T, site, centre *netns) *uplink {
	t.Helper()
	var mu sync.Mutex
	closed := false // a dial may outlast its request, but must not outlast the namespace
	dial := func(context.Context, string, string) (conn net.Conn, err error) {
		mu.Lock()
		defer mu.Unlock()
		if closed {
			return nil, net.ErrClosed
		}
		err = centre.do(func() error {
			conn, err = net.Dial("tcp", centreAddr)
			return err
		})
		return conn, err
	}
	l := &uplink{transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 8}}
	var listener net.Listener
	err := site.do(func() (err error) {
		listener, err = net.Listen("tcp", uplinkAddr)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: l}
	go server.Serve(listener)
	t.Cleanup(func() {
		server.Close()
		l.transport.CloseIdleConnections()
		mu.Lock()
		defer mu.Unlock()
		closed = true
	})
	return l
}

// set makes fault decide about each request, one at a time. With nil, all pass.
func (l *uplink) set(fault func(*http.Request) linkFault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault = fault
}

func (l *uplink) decide(r *http.Request) linkFault {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fault == nil {
		return passRequest
	}
	return l.fault(r)
}

func (l *uplink) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	fault := l.decide(r)
	switch fault {
	case dropRequest:
		panic(http.ErrAbortHandler)
	case cutRequest:
		body = body[:len(body)/2]
	}
	out := r.Clone(context.Background()) // it reaches the centre even if the site has died
	out.URL.Scheme = "http"
	out.URL.Host = centreAddr
	if r.ContentLength > 0 {
		out.Body = io.NopCloser(bytes.NewReader(body))
	}
	res, err := l.transport.RoundTrip(out)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer res.Body.Close()
	if fault != passRequest {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), res.Header)
	w.WriteHeader(res.StatusCode)
	_, _ = io.Copy(w, res.Body) // the site notices a failure
}
