package mirror

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

const (
	testID  = "AKIAIOSFODNN7EXAMPLE"
	testKey = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
)

// store is a fake bucket that verifies the signatures of requests.
type store struct {
	t       *testing.T
	objects map[string]string
	fail    int // number of requests to fail with 503
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil || !s.signed(r, body) {
		s.t.Errorf("%s %s: %v, signed %q", r.Method, r.URL, err, r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusForbidden)
		return
	}
	if s.fail > 0 {
		s.fail--
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	switch r.Method {
	case "PUT":
		s.objects[r.URL.Path] = string(body)
	case "DELETE":
		delete(s.objects, r.URL.Path)
		w.WriteHeader(http.StatusNoContent)
	}
}

func (s *store) signed(r *http.Request, body []byte) bool {
	fields := map[string]string{}
	auth, ok := strings.CutPrefix(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256 ")
	for field := range strings.SplitSeq(auth, ",") {
		name, value, _ := strings.Cut(field, "=")
		fields[name] = value
	}
	var canonical bytes.Buffer
	fmt.Fprintf(&canonical, "%s\n%s\n%s\n", r.Method, r.URL.EscapedPath(), r.URL.RawQuery)
	for name := range strings.SplitSeq(fields["SignedHeaders"], ";") {
		value := r.Header.Get(name)
		if name == "host" {
			value = r.Host
		}
		fmt.Fprintf(&canonical, "%s:%s\n", name, value)
	}
	sum := fmt.Sprintf("%x", sha256.Sum256(body))
	fmt.Fprintf(&canonical, "\n%s\n%s", fields["SignedHeaders"], sum)
	mac := func(key []byte, text string) []byte {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(text))
		return h.Sum(nil)
	}
	date := r.Header.Get("X-Amz-Date")
	key := mac(mac(mac(mac([]byte("AWS4"+testKey), date[:8]), "eu-central-1"), "s3"), "aws4_request")
	scope := date[:8] + "/eu-central-1/s3/aws4_request"
	want := mac(key, fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", date, scope, sha256.Sum256(canonical.Bytes())))
	return ok && fields["Credential"] == testID+"/"+scope && fields["Signature"] == hex.EncodeToString(want) &&
		r.Header.Get("X-Amz-Content-Sha256") == sum
}

// worldOf returns a filesystem whose HTTP requests go to a store.
func worldOf(t *testing.T, files map[string]string) (*waketest.World, *store) {
	const bucket = "my-bucket.s3.example.com"
	s := &store{t: t, objects: map[string]string{}}
	srv := httptest.NewServer(s)
	t.Cleanup(srv.Close)
	w := waketest.New(t, files)
	w.Host.Secrets = map[string]string{"s3-key-id": testID, "s3-key": testKey}
	w.Host.Serve = func(r wake.Request) (wake.Response, error) {
		path, ok := strings.CutPrefix(r.URL, "https://"+bucket)
		req, err := http.NewRequest(r.Method, srv.URL+path, bytes.NewReader(r.Body))
		if !ok || err != nil {
			return wake.Response{}, fmt.Errorf("%s: %v", r.URL, err)
		}
		req.Host = bucket
		for name, value := range r.Header {
			req.Header.Set(name, value)
		}
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return wake.Response{}, err
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		return wake.Response{Status: res.StatusCode, Body: body}, err
	}
	return w, s
}

func TestHandle(t *testing.T) {
	const odd = "/mirror/ä ö+$&=:;,@!'()*[]%41#?.txt"
	w, s := worldOf(t, map[string]string{
		"/mirror/a": "one", "/mirror/dir/b": "two", "/mirror/dir/sub/c": "", odd: "odd", "/other/x": "x",
	})
	handle := func(e wake.Event, want map[string]string) {
		t.Helper()
		if err := Handle(w.Context, e); err != nil {
			t.Fatal(err)
		}
		if !maps.Equal(s.objects, want) {
			t.Errorf("after %s of %s: %q, want %q", e.Type, e.Path, s.objects, want)
		}
	}
	rename := func(from, to string) wake.Event {
		t.Helper()
		if err := w.Rename(from, to); err != nil {
			t.Fatal(err)
		}
		e := w.Event(wake.Rename, to)
		e.OldPath = from
		return e
	}
	handle(w.Arrive(odd), map[string]string{odd[7:]: "odd"})
	if err := w.Remove(odd); err != nil {
		t.Fatal(err)
	}
	handle(w.Event(wake.Remove, odd), map[string]string{})
	handle(w.Arrive("/mirror/a"), map[string]string{"/a": "one"})
	handle(w.Arrive("/mirror/dir/b"), map[string]string{"/a": "one", "/dir/b": "two"})
	handle(w.Arrive("/mirror/dir/sub/c"), map[string]string{"/a": "one", "/dir/b": "two", "/dir/sub/c": ""})
	handle(rename("/mirror/a", "/mirror/d"), map[string]string{"/dir/b": "two", "/dir/sub/c": ""})
	handle(w.Arrive("/mirror/d"), map[string]string{"/d": "one", "/dir/b": "two", "/dir/sub/c": ""})
	rename("/mirror/dir", "/mirror/new") // each file in it gets its own events
	of := func(typ wake.EventType, path, oldPath string) wake.Event {
		e := w.Event(typ, path)
		e.OldPath = oldPath
		return e
	}
	handle(of(wake.Rename, "/mirror/new/b", "/mirror/dir/b"), map[string]string{"/d": "one", "/dir/sub/c": ""})
	handle(of(wake.Arrive, "/mirror/new/b", "/mirror/dir/b"),
		map[string]string{"/d": "one", "/new/b": "two", "/dir/sub/c": ""})
	handle(of(wake.Rename, "/mirror/new/sub/c", "/mirror/dir/sub/c"), map[string]string{"/d": "one", "/new/b": "two"})
	rename("/mirror/new", "/other/new")
	handle(of(wake.Rename, "/other/new/b", "/mirror/new/b"), map[string]string{"/d": "one"})
	rename("/other/new/sub", "/mirror/sub")
	handle(of(wake.Arrive, "/mirror/sub/c", "/other/new/sub/c"), map[string]string{"/d": "one", "/sub/c": ""})
	// The file is gone by the time its event is handled.
	e := w.Arrive("/mirror/d")
	if err := w.Remove("/mirror/d"); err != nil {
		t.Fatal(err)
	}
	handle(e, map[string]string{"/sub/c": ""})

	s.fail = 1
	if err := Handle(w.Context, w.Arrive("/mirror/sub/c")); err == nil ||
		!strings.Contains(err.Error(), "PUT /mirror/sub/c: status 503") {
		t.Errorf("%v", err)
	}
}

func TestFileGivesWayToAnotherType(t *testing.T) {
	w, s := worldOf(t, map[string]string{"/mirror/a": "x", "/mirror/b": "x", "/mirror/c/d": "x"})
	for name := range w.Files() {
		if err := Handle(w.Context, w.Arrive(name)); err != nil {
			t.Fatal(err)
		}
	}
	events := []wake.Event{w.Event(wake.Remove, "/mirror/b"), w.Event(wake.Remove, "/mirror/c/d")}
	err := errors.Join(
		w.Symlink("b", "/mirror/link"), w.Rename("/mirror/link", "/mirror/a"),
		w.Remove("/mirror/b"), w.Mkdir("/mirror/b"),
		w.RemoveAll("/mirror/c"), w.WriteFile("/mirror/c", nil),
	)
	events = append(events, wake.Event{Type: wake.Rename, OldPath: "/mirror/link", Path: "/mirror/a"})
	for _, e := range events {
		err = errors.Join(err, Handle(w.Context, e))
	}
	if err != nil || len(s.objects) > 0 {
		t.Errorf("the bucket keeps %q: %v", s.objects, err)
	}
}

func TestOnlyOutagesPostpone(t *testing.T) {
	w, _ := worldOf(t, map[string]string{"/mirror/a": "x"})
	e := w.Arrive("/mirror/a")
	e.Time = e.Time.Add(-72 * time.Hour)
	for _, tt := range []struct {
		status    int
		err       error
		postponed bool
	}{{0, io.EOF, true}, {503, nil, true}, {403, nil, false}, {0, fs.ErrPermission, false}} {
		w.Host.Serve = func(wake.Request) (wake.Response, error) {
			return wake.Response{Status: tt.status}, tt.err
		}
		err := Handle(w.Context, e)
		retry, postponed := errors.AsType[*wake.RetryError](err)
		if err == nil || postponed != tt.postponed || postponed && retry.After != 5*time.Minute {
			t.Errorf("%+v: %#v", tt, err)
		}
	}
}

func TestLargeFile(t *testing.T) {
	large := strings.Repeat("x", wake.MaxBody+1)
	w, s := worldOf(t, map[string]string{"/mirror/large": large})
	if err := Handle(w.Context, w.Arrive("/mirror/large")); err != nil || s.objects["/large"] != large {
		t.Errorf("the object has %d bytes: %v", len(s.objects["/large"]), err)
	}
}

// TestNotMirrored checks that a file which cannot be uploaded is neither called done nor retried.
func TestNotMirrored(t *testing.T) {
	w, s := worldOf(t, map[string]string{"/mirror/\xff": "x"})
	err := Handle(w.Context, w.Arrive("/mirror/\xff"))
	if err != nil || !strings.Contains(w.Host.Rejected["/mirror/\xff"], "rename it") || len(s.objects) != 0 {
		t.Errorf("%d objects, rejected %q, %v", len(s.objects), w.Host.Rejected, err)
	}
	if err := Handle(w.Context, w.Event(wake.Remove, "/mirror/gone\xff")); err != nil {
		t.Error(err)
	}
}
