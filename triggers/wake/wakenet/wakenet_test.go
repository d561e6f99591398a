package wakenet

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/cookiejar"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/nettest"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

type pipeEnd struct{ net.Conn }

func (pipeEnd) CloseWrite() error { return wake.ErrNotSupported }

// TestConn runs the Go project's suite for implementations of net.Conn.
func TestConn(t *testing.T) {
	nettest.TestConn(t, func() (a, b net.Conn, stop func(), err error) {
		near, far := net.Pipe()
		a, b = newConn(pipeEnd{near}, "a:1"), newConn(pipeEnd{far}, "b:1")
		stop = func() {
			a.Close()
			b.Close()
		}
		return a, b, stop, nil
	})
}

func TestRoundTrip(t *testing.T) {
	for _, tt := range []struct{ status, size int }{{200, 0}, {200, 10}, {404, 10}, {201, smallBody + 1}} {
		host := waketest.NewHost(nil, nil)
		host.Serve = func(r wake.Request) (wake.Response, error) {
			want := map[string]string{"Authorization": "Basic dTpw", "X-List": "a,b"}
			if r.Method != "PUT" || r.URL != "https://a.test/x%2Fy?q=1" || !maps.Equal(r.Header, want) {
				t.Errorf("sent %s %s %v", r.Method, r.URL, r.Header)
			}
			return wake.Response{Status: tt.status, Body: r.Body, Cookies: []string{"a=1", "b=2"}}, nil
		}
		c := wake.NewContext(host, wake.Invocation{})

		sent := strings.Repeat("x", tt.size)
		req, err := http.NewRequest("PUT", "https://u:p@a.test/x%2Fy?q=1#top", strings.NewReader(sent))
		if err != nil {
			t.Fatal(err)
		}
		req.Header = http.Header{"X-List": {"a", "b"}, "Expect": {"100-continue"}}
		res, err := Client(c).Do(req)
		if err != nil {
			t.Fatal(err)
		}

		got, err := io.ReadAll(res.Body)
		err = errors.Join(err, res.Body.Close())
		if err != nil || string(got) != sent || res.StatusCode != tt.status || len(res.Cookies()) != 2 {
			t.Errorf("%+v: %d bytes, %+v, %v", tt, len(got), res, err)
		}
		if left, err := c.ReadDir(c.TempDir()); err != nil || len(left) > 0 {
			t.Errorf("%+v: the work folder has %v, %v", tt, left, err)
		}
	}
}

func TestRefusalsKeepTheirKind(t *testing.T) {
	c := wake.NewContext(waketest.NewHost(nil, nil), wake.Invocation{})
	if _, err := Client(c).Get("https://a.test/"); !errors.Is(err, fs.ErrPermission) {
		t.Error(err)
	}
	if _, err := NewDialer(c).Dial("tcp", "a.test:1"); !errors.Is(err, fs.ErrPermission) {
		t.Error(err)
	}
	if _, err := NewDialer(c).Dial("udp", "a.test:1"); !errors.Is(err, wake.ErrNotSupported) {
		t.Error(err)
	}
}

func TestRedirectsAreLeftToTheClient(t *testing.T) {
	var sent []string
	host := waketest.NewHost(nil, nil)
	host.Serve = func(r wake.Request) (wake.Response, error) {
		if !r.NoRedirects {
			t.Error("the node would follow redirects")
		}
		sent = append(sent, r.Method+" "+r.URL+" "+r.Header["Cookie"])
		if r.Method == "POST" {
			return wake.Response{Status: 302, Header: map[string]string{"Location": "/b"}, Cookies: []string{"s=1"}}, nil
		}
		return wake.Response{Status: 200}, nil
	}

	client := Client(wake.NewContext(host, wake.Invocation{}))
	client.Jar, _ = cookiejar.New(nil) // it never fails
	res, err := client.Post("https://a.test/a", "text/plain", strings.NewReader("x"))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()

	want := []string{"POST https://a.test/a ", "GET https://a.test/b s=1"}
	if !slices.Equal(sent, want) || res.Request.URL.Path != "/b" {
		t.Errorf("sent %q, and the response is from %s", sent, res.Request.URL)
	}
}

func TestRemoteAddr(t *testing.T) {
	for dialed, want := range map[string]bool{"10.0.0.1:21": true, "[fd00::1]:21": true, "ftp.test:21": false} {
		got := newConn(nil, dialed).RemoteAddr()
		if _, isTCP := got.(*net.TCPAddr); isTCP != want || got.String() != dialed {
			t.Errorf("%s: got %#v", dialed, got)
		}
	}
}
