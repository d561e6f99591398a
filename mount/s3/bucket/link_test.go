package bucket

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wakefs/wakefs/fs"
)

var stored = respond(200, "", "Etag: x", "X-Amz-Request-Id: 1")

// receive accepts an upload, and reports the size of each piece that arrives.
func receive(arrived func(n int)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		piece := make([]byte, 32<<10)
		for {
			n, err := r.Body.Read(piece)
			arrived(n)
			if err != nil {
				break
			}
		}
		stored(w, r)
	}
}

// trickle sends the object with a pause after each byte.
func trickle(pause time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Etag", "x")
		for _, b := range []byte(content) {
			_, _ = w.Write([]byte{b})
			_ = http.NewResponseController(w).Flush()
			_ = fs.Sleep(r.Context(), pause)
		}
	}
}

func TestStalls(t *testing.T) {
	check := func(name string, call call, server http.HandlerFunc) {
		virtual(t, name, func(t *testing.T) {
			want(t, call(t.Context(), newMock(t, Config{}, server, healthy)), success)
			defer wantElapsed(t, time.Now(), 2*time.Minute, 2*time.Minute+5*time.Second)
			want(t, call(t.Context(), newMock(t, Config{}, server)), fs.KindUnavailable, "no progress")
		})
	}
	for op, call := range calls {
		check("before the response/"+op, call, hang)
		check("in the response/"+op, call, trickle(time.Hour))
	}
	check("in the upload", putLarge, hang)
}

func putLarge(ctx context.Context, b Bucket) error { return b.Put(ctx, "a", make([]byte, 8<<20)) }

func TestSlowLinks(t *testing.T) {
	const perByte = time.Second / 10_000
	virtual(t, "upload", func(t *testing.T) {
		server := receive(func(n int) { time.Sleep(time.Duration(n) * perByte) })
		want(t, putLarge(t.Context(), newMock(t, Config{}, server, hang)), success)
	})
	virtual(t, "upload through a buffer", func(t *testing.T) {
		server := func(w http.ResponseWriter, r *http.Request) {
			n, _ := io.Copy(io.Discard, r.Body)
			time.Sleep(time.Duration(n) * perByte)
			stored(w, r)
		}
		want(t, putLarge(t.Context(), newMock(t, Config{}, server, hang)), success)
	})
	virtual(t, "download", func(t *testing.T) {
		want(t, get(t.Context(), newMock(t, Config{}, trickle(50*time.Second), hang)), success)
	})
}

func TestLimitIsSmoothAndShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 20_000
		var arrived atomic.Int64
		m := newMock(t, Config{Limit: limit}, receive(func(n int) { arrived.Add(int64(n)) }))
		var puts errgroup.Group
		for range 3 {
			puts.Go(func() error { return m.Put(t.Context(), "a", make([]byte, 30*limit)) })
		}
		defer wantElapsed(t, time.Now(), 90*time.Second, 91*time.Second)
		for second := range 90 {
			time.Sleep(time.Second)
			if n := arrived.Swap(0); n < 0.85*limit || n > 1.15*limit {
				t.Errorf("%d bytes in second %d", n, second)
			}
		}
		want(t, puts.Wait(), success)
	})
}

func TestProxyRefusesExpect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(t, Config{}, respond(417, ""), healthy)
		want(t, m.Put(t.Context(), "a", noise(expectFrom)), success)
		if m.seen()[0].Header.Get("Expect") == "" || m.seen()[1].Header.Get("Expect") != "" {
			t.Error("only the first attempt should wait for consent")
		}
	})
}

func TestPutReleasesData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMock(t, Config{}, refuse(403, "AccessDenied"))
		var body io.Reader
		m.transport.Proxy = func(r *http.Request) (*url.URL, error) {
			body = r.Body
			return nil, nil
		}
		want(t, putLarge(t.Context(), m), fs.KindPermission)
		synctest.Wait()
		if n, _ := io.Copy(io.Discard, body); n > 0 {
			t.Errorf("net/http could read %d bytes after Put returned", n)
		}
	})
}

func BenchmarkPut(b *testing.B) {
	server := httptest.NewServer(receive(func(int) {}))
	defer server.Close()
	s := open(b, Config{URL: server.URL + "/bkt", KeyID: "KEY", Secret: secret})
	data := noise(8 << 20)
	b.SetBytes(int64(len(data)))
	b.ReportAllocs()
	for b.Loop() {
		want(b, s.Put(b.Context(), "a", data), success)
	}
}

func TestEarlyRefusalIsNotLost(t *testing.T) {
	const refusal = "<Error><Code>AccessDenied</Code></Error>"
	// The server drops the connection if the upload that it has refused still arrives.
	server := func(w http.ResponseWriter, _ *http.Request) {
		conn, in, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		fmt.Fprintf(conn, "HTTP/1.1 403 Forbidden\r\nContent-Length: %d\r\n\r\n", len(refusal))
		_ = conn.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := in.ReadByte(); err != nil {
			fmt.Fprint(conn, refusal)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		want(t, putLarge(t.Context(), newMock(t, Config{}, server)), fs.KindPermission)
	})
}
