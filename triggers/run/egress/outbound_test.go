package egress

import (
	"context"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// scopeOf returns a Scope with the given allowlists of the node and the script.
func scopeOf(t *testing.T, node, says []string) *Scope {
	t.Helper()
	out, err := NewOutbound(node)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(out.Close)
	return new(NewScope(out, nil, &script.Spec{HTTP: says, Budget: script.DefaultBudget()}, 0, nil, Live))
}

func TestDialable(t *testing.T) {
	for _, tt := range []struct {
		addr string
		// dialable if not named; if named by host name; if named literally
		public, named, literal bool
	}{
		{"93.184.216.34", true, true, true},
		{"2606:2800:220:1::1", true, true, true},
		{"127.0.0.1", false, true, true},
		{"127.8.9.1", false, true, true},
		{"::1", false, true, true},
		{"::ffff:127.0.0.1", false, true, true},
		{"10.1.2.3", false, true, true},
		{"172.16.0.1", false, true, true},
		{"192.168.1.1", false, true, true},
		{"fd12::1", false, true, true},
		{"169.254.169.254", false, false, true},
		{"::ffff:169.254.169.254", false, false, true},
		{"fd00:ec2::254", false, false, true},
		{"fe80::1", false, false, true},
		{"0.0.0.0", false, false, true},
		{"0.1.2.3", false, false, true},
		{"::", false, false, true},
		{"::7f00:1", false, false, true},
		{"64:ff9b::7f00:1", false, false, true},
		{"2002:7f00:1::", false, false, true},
		{"100.64.0.1", false, false, true},
		{"224.0.0.1", false, false, true},
		{"ff02::1", false, false, true},
		{"255.255.255.255", false, false, true},
		{"240.0.0.1", false, false, true},
	} {
		a := netip.MustParseAddr(tt.addr)
		if got := dialable(a, false, false); got != tt.public {
			t.Errorf("%s not named: %v", a, got)
		}
		if got := dialable(a, false, true); got != tt.public {
			t.Errorf("%s in the URL but not named: %v", a, got)
		}
		if got := dialable(a, true, false); got != tt.named {
			t.Errorf("%s of a named host: %v", a, got)
		}
		if got := dialable(a, true, true); got != tt.literal {
			t.Errorf("%s named: %v", a, got)
		}
	}
}

// The resolved address is checked. The test opens no connection.
func TestAddresses(t *testing.T) {
	o, err := NewOutbound([]string{Public})
	if err != nil {
		t.Fatal(err)
	}
	defer o.Close()
	for _, tt := range []struct {
		hostport, address string
		ok                bool
	}{
		{"a.example.com:80", "93.184.216.34:80", true},
		{"a.example.com:80", "[64:ff9b::5db8:d822]:80", true}, // the same by NAT64
		{"a.example.com:80", "[64:ff9b::7f00:1]:80", false},
		{"a.example.com:80", "[64:ff9b::a00:1]:80", false},
		{"a.example.com:80", "169.254.169.254:80", false},
		{"a.example.com:80", "10.0.0.1:80", false},
		{"[fe80::1]:80", "[fe80::1]:80", false},
		{"[64:ff9b::5db8:d822]:80", "[64:ff9b::5db8:d822]:80", false},
		{"224.0.0.1:80", "224.0.0.1:80", false},
	} {
		if err := mayDial(tt.hostport, tt.address, o.named(tt.hostport), ""); (err == nil) != tt.ok {
			t.Errorf("%s at %s: %v", tt.hostport, tt.address, err)
		}
	}
}

// No spelling of a loopback address gets past the allowlist. The local server must receive nothing.
func TestLoopbackSpellingsAreRefused(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter,
		r *http.Request) {
		t.Errorf("%s %s arrived", r.Method, r.URL)
	}))
	defer srv.Close()
	port := srv.URL[strings.LastIndexByte(srv.URL, ':'):]
	for _, host := range []string{
		"127.0.0.1", "[::1]", "[::ffff:127.0.0.1]", "[::ffff:7f00:1]", "0.0.0.0", "[::]", "localhost", "LOCALHOST",
		"2130706433", "0x7f000001",
		"0x7f.1", "127.1", "017700000001", "0177.0.0.1", "127.0.0.1.", "user@127.0.0.1", "127.0.0.2@127.0.0.1",
		"127.0.0.2:80\\@127.0.0.1", "127。0。0。1", "①②⑦.0.0.1",
	} {
		url := "http://" + host + port + "/"
		// The script allows the URL; the node allows only public hosts.
		o := scopeOf(t, []string{Public}, nil)
		o.spec.HTTP = []string{url}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		res, err := o.HTTP(ctx, wake.Request{URL: url})
		cancel()
		if err == nil || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %+v, %v", url, res, err)
		}
		if len(o.calls) != 1 || o.calls[0].Error == "" {
			t.Errorf("%s: the log has %+v", url, o.calls)
		}
	}
}

// Both the script and the node must allow a URL, and the error says how to allow it.
func TestPolicies(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "hello") }))
	defer srv.Close()
	for _, tt := range []struct {
		node, script []string
		want         string
	}{
		{[]string{srv.URL}, []string{srv.URL}, ""},
		{[]string{Public, srv.URL}, []string{srv.URL}, ""},
		{[]string{srv.URL}, []string{srv.URL + "/a/"}, "add //wake:allow http http://127.0.0.1:"},
		{[]string{srv.URL}, nil, "add //wake:allow http http://127.0.0.1:"},
		{nil, []string{srv.URL}, "this node does not allow requests to http://127.0.0.1:"},
		{[]string{srv.URL + "/a/"}, []string{srv.URL}, "this node does not allow requests to http://127.0.0.1:"},
		{[]string{Public}, []string{srv.URL}, "which is not public: name exactly this host and port"},
	} {
		o := scopeOf(t, tt.node, tt.script)
		res, err := o.HTTP(t.Context(), wake.Request{URL: srv.URL + "/x?key=hush"})
		if tt.want == "" {
			if err != nil || res.Status != 200 || string(res.Body) != "hello" {
				t.Errorf("%v %v: %+v, %v", tt.node, tt.script, res, err)
			}
		} else if err == nil || !errors.Is(err, iofs.ErrPermission) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v %v: %v", tt.node, tt.script, err)
		}
		if s := fmt.Sprintf("%+v %v", o.calls, err); strings.Contains(s, "hush") {
			t.Errorf("the query was logged: %s", s)
		}
	}
}

// Set-Cookie values contain commas, so they must not only be joined.
func TestCookies(t *testing.T) {
	set := []string{"a=1; Expires=Wed, 21 Oct 2026 07:28:00 GMT", "b=2"}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter,
		_ *http.Request) {
		w.Header()["Set-Cookie"] = set
	}))
	defer srv.Close()
	res, err := scopeOf(t, []string{srv.URL}, []string{srv.URL}).HTTP(t.Context(), wake.Request{URL: srv.URL})
	if err != nil || !slices.Equal(res.Cookies, set) || res.Header["Set-Cookie"] != strings.Join(set, ", ") {
		t.Errorf("%q, %q, %v", res.Cookies, res.Header, err)
	}
}

func TestRedirects(t *testing.T) {
	var asked []string
	handler := func(name string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			asked = append(asked, name+r.URL.Path+" "+r.Header.Get("X-Signature")+r.Header.Get("Referer"))
			if to := r.URL.Query().Get("to"); to != "" {
				http.Redirect(w, r, to, http.StatusTemporaryRedirect)
			}
		})
	}
	a, b := httptest.NewServer(handler("a")), httptest.NewServer(handler("b"))
	defer a.Close()
	defer b.Close()
	for _, tt := range []struct {
		to    string
		asked string
		want  string
	}{
		{a.URL + "/in/2", "a/in/1 sig,a/in/2 sig", ""},
		{"/in/2", "a/in/1 sig,a/in/2 sig", ""},
		{"/in/2#part", "a/in/1 sig,a/in/2 sig", ""},
		{b.URL + "/in/2", "a/in/1 sig,b/in/2 ", ""}, // headers are not forwarded to another host
		{a.URL + "/out/2", "a/in/1 sig", "the script does not allow"},
		{b.URL + "/node/", "a/in/1 sig", "this node does not allow"},
		{"http://user@" + b.URL[7:] + "/in/", "a/in/1 sig", "user name"},
		{"file:///etc/passwd", "a/in/1 sig", "https://"},
		{"/in/../out", "a/in/1 sig", "not allow"},
	} {
		asked = nil
		o := scopeOf(t, []string{a.URL + "/in/", a.URL + "/out/", b.URL + "/in/"}, []string{a.URL + "/in/", b.URL})
		_, err := o.HTTP(t.Context(), wake.Request{Method: "POST", URL: a.URL + "/in/1?to=" + strings.ReplaceAll(tt.to,
			"#", "%23"), Header: map[string]string{"X-Signature": "sig"}, Body: []byte("x")})
		if got := strings.Join(asked, ","); got != tt.asked {
			t.Errorf("%s: requests %q, want %q", tt.to, got, tt.asked)
		}
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %q", tt.to, err, tt.want)
		}
	}
}

// Headers for the first host are never sent again after a redirect to another, and a redirect that
// would change the method is not followed.
func TestCrossOriginRedirects(t *testing.T) {
	var asked []string
	var a, b *httptest.Server
	handler := func(name string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			asked = append(asked, r.Method+" "+name+r.URL.Path+" "+r.Header.Get("X-Signature"))
			switch r.URL.Path {
			case "/1":
				http.Redirect(w, r, b.URL+"/2", http.StatusTemporaryRedirect)
			case "/2":
				http.Redirect(w, r, b.URL+"/3", http.StatusTemporaryRedirect)
			case "/3":
				http.Redirect(w, r, a.URL+"/end", http.StatusTemporaryRedirect)
			case "/moved":
				http.Redirect(w, r, "/end", http.StatusMovedPermanently)
			case "/found":
				http.Redirect(w, r, "/end", http.StatusFound)
			case "/other":
				http.Redirect(w, r, "/end", http.StatusSeeOther)
			}
		})
	}
	a, b = httptest.NewServer(handler("a")), httptest.NewServer(handler("b"))
	defer a.Close()
	defer b.Close()
	for _, tt := range []struct{ method, path, asked, want string }{
		{"GET", "/1", "GET a/1 sig,GET b/2 ,GET b/3 ,GET a/end ", ""},
		{"POST", "/moved", "POST a/moved sig", "the POST was redirected by status 301 to " + a.URL + "/end: send it there"},
		{"DELETE", "/found", "DELETE a/found sig", "status 302"},
		{"GET", "/moved", "GET a/moved sig,GET a/end sig", ""},
		{"POST", "/other", "POST a/other sig,GET a/end sig", ""},
	} {
		asked = nil
		o := scopeOf(t, []string{a.URL, b.URL}, []string{a.URL, b.URL})
		_, err := o.HTTP(t.Context(),
			wake.Request{Method: tt.method, URL: a.URL + tt.path, Header: map[string]string{"X-Signature": "sig"}})
		if got := strings.Join(asked, ","); got != tt.asked {
			t.Errorf("%s %s: requests %q, want %q", tt.method, tt.path, got, tt.asked)
		}
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s %s: %v, want %q", tt.method, tt.path, err, tt.want)
		}
	}
}

func TestEndlessRedirect(t *testing.T) {
	n := 0
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n++
		http.Redirect(w, r, "/again", http.StatusFound)
	}))
	defer srv.Close()
	o := scopeOf(t, []string{srv.URL}, []string{srv.URL})
	if _, err := o.HTTP(t.Context(), wake.Request{URL: srv.URL}); err == nil ||
		!strings.Contains(err.Error(), "more than 10 times") || n != maxRedirects+1 {
		t.Errorf("%v after %d requests", err, n)
	}
}

// Malformed or ambiguous requests are rejected before anything is sent.
func TestRequestsRefused(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter,
		r *http.Request) {
		t.Errorf("%s %s arrived", r.Method, r.URL)
	}))
	defer srv.Close()
	t.Setenv("HTTP_PROXY", srv.URL)
	t.Setenv("http_proxy", srv.URL)
	header := func(name, value string) wake.Request {
		return wake.Request{URL: srv.URL, Header: map[string]string{name: value}}
	}
	for _, r := range []wake.Request{
		{URL: srv.URL, Method: "CONNECT"}, {URL: srv.URL, Method: "TRACE"}, {URL: srv.URL, Method: "get"},
		{URL: srv.URL, Method: "GET / HTTP/1.1\r\nX: y"},
		{URL: srv.URL + "/a\r\nX: y"}, {URL: srv.URL + "/%0d%0aX"},
		header("X", "a\r\nY: b"), header("X", "a\nb"), header("X", "a\x00b"), header("X\r\nY", "a"), header("X Y", "a"),
		header("", "a"), header("X:", "a"),
		header("Host", "evil.org"), header("host", "evil.org"), header("Content-Length", "0"),
		header("transfer-encoding", "chunked"),
		header("Connection", "close"), header("Upgrade", "h2c"), header("Proxy-Authorization", "x"),
	} {
		o := scopeOf(t, []string{srv.URL}, []string{srv.URL})
		if res, err := o.HTTP(t.Context(), r); err == nil {
			t.Errorf("%+v: %+v", r, res)
		}
	}
}

// A misbehaving server cannot exceed the limits on time and size.
func TestHostileServers(t *testing.T) {
	testkit.Slow(t)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/endless":
			for b := make([]byte, 1<<20); r.Context().Err() == nil; {
				if _, err := w.Write(b); err != nil {
					return
				}
			}
		case "/gzip":
			w.Header().Set("Content-Encoding", "gzip")
			fmt.Fprint(w, "\x1f\x8b as it is")
		case "/headers":
			for i := range 1000 {
				w.Header().Set(fmt.Sprint("X-", i), strings.Repeat("x", 1000))
			}
		case "/slow":
			for r.Context().Err() == nil {
				fmt.Fprint(w, "x")
				w.(http.Flusher).Flush()
				time.Sleep(10 * time.Millisecond)
			}
		case "/hang":
			<-r.Context().Done()
		case "/cut":
			w.Header().Set("Content-Length", "100")
			fmt.Fprint(w, "short")
		}
	}))
	defer srv.Close()
	const generous = time.Minute // generous, for a busy machine
	for _, tt := range []struct {
		path, want string
		within     time.Duration
	}{
		{"/endless", "more than 16 MiB", generous}, {"/headers", "header", generous}, {"/cut", "unexpected EOF", generous},
		{"/slow", "deadline exceeded", time.Second}, {"/hang", "deadline exceeded", time.Second},
	} {
		o := scopeOf(t, []string{srv.URL}, []string{srv.URL})
		ctx, cancel := context.WithTimeout(t.Context(), tt.within)
		if res, err := o.HTTP(ctx, wake.Request{URL: srv.URL + tt.path}); err == nil ||
			!strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %d bytes, %v", tt.path, len(res.Body), err)
		}
		cancel()
	}
	untrusted := httptest.NewUnstartedServer(srv.Config.Handler)
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0) // the handshake error is expected
	untrusted.StartTLS()
	defer untrusted.Close()
	o := scopeOf(t, []string{untrusted.URL}, []string{untrusted.URL})
	if res, err := o.HTTP(t.Context(), wake.Request{URL: untrusted.URL}); err == nil ||
		!strings.Contains(err.Error(), "certificate") {
		t.Errorf("a server with an untrusted certificate: %+v, %v", res, err)
	}
	o = scopeOf(t, []string{srv.URL}, []string{srv.URL})
	res, err := o.HTTP(t.Context(), wake.Request{URL: srv.URL + "/gzip"})
	if err != nil || string(res.Body) != "\x1f\x8b as it is" {
		t.Errorf("%q, %v: a compressed body was unpacked", res.Body, err)
	}
}

func TestNoRedirects(t *testing.T) {
	server := httptest.NewServer(http.RedirectHandler("/elsewhere", http.StatusFound))
	defer server.Close()
	allowed := []string{server.URL + "/in/"}

	r := wake.Request{Method: "POST", URL: server.URL + "/in/a", Body: []byte("x"), NoRedirects: true}
	res, err := scopeOf(t, allowed, allowed).HTTP(t.Context(), r)
	if err != nil || res.Status != http.StatusFound || res.Header["Location"] != "/elsewhere" {
		t.Errorf("got %+v, %v", res, err)
	}
}

func TestWebDAVStaysWithinItsPrefix(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	allowed := []string{server.URL + "/in/"}
	scope := scopeOf(t, allowed, allowed)

	if _, err := scope.HTTP(t.Context(), wake.Request{Method: "PROPFIND", URL: server.URL + "/in/"}); err != nil {
		t.Error(err)
	}
	for destination, want := range map[string]bool{
		"/in/b": true, server.URL + "/in/b": true,
		"/out/b": false, server.URL + "/out/b": false, "/in/../out/b": false, "//in/b": false, "": false,
	} {
		r := wake.Request{Method: "MOVE", URL: server.URL + "/in/a", Header: map[string]string{"Destination": destination}}
		if _, err := scope.HTTP(t.Context(), r); (err == nil) != want {
			t.Errorf("to %q: %v", destination, err)
		}
	}
}
