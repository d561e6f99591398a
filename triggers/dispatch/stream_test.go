package dispatch

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// transfer posts the file at OldPath, if any, to the URL in Path, and saves the response.
const transfer = `package main

import (
	"fmt"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	res, err := c.HTTP(wake.Request{Method: "POST", URL: e.Path, BodyFile: e.OldPath, ResponseFile: "/result"})
	fmt.Printf("%d %s", res.Status, res.Body)
	return err
}
`

// TestStreamedBodies sends and receives more than a worker's memory and wake.MaxBody.
func TestStreamedBodies(t *testing.T) {
	large := make([]byte, wake.MaxBody+(1<<20)+7)
	_, _ = rand.NewChaCha8([32]byte{}).Read(large) // it cannot fail
	var requests atomic.Int64
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		switch r.URL.Path {
		case "/moved":
			_, _ = io.Copy(io.Discard, r.Body) // the client notices a failure
			http.Redirect(w, r, "/echo", http.StatusTemporaryRedirect)
		case "/echo": // responds while it is still receiving
			if err := http.NewResponseController(w).EnableFullDuplex(); err != nil || r.ContentLength < 0 {
				t.Errorf("%d bytes, %v", r.ContentLength, err)
			}
			_, _ = io.Copy(w, r.Body)
		case "/large":
			_, _ = w.Write(large)
		case "/short":
			w.Header().Set("Content-Length", "100")
			fmt.Fprint(w, "only this")
		default:
			http.Error(w, "no such thing", http.StatusNotFound)
		}
	}))
	defer srv.Close()
	c := newCluster(t)
	out, err := egress.NewOutbound([]string{srv.URL})
	must(t, err)
	defer out.Close()
	c.d.o.HTTP = out
	prog, err := script.Compile("t", map[string]string{"t.go": "//wake:on arrive /none\n//wake:allow http " + srv.URL + "\n" + transfer})
	must(t, err)
	must(t, c.Files.WriteFile(t.Context(), &fs.Cred{}, "/large", large, 0o600))
	c.Write("/empty", "")

	const mib = 1 << 20
	for _, tt := range []struct {
		name, url, from string
		read, write     int64 // budgets
		requests        int64
		output, err     string
		result          []byte // nil: unchanged
	}{
		{"both ways after a redirect", "/moved", "/large", 64 * mib, 64 * mib, 2, "200 ", "", large},
		{"an empty file", "/echo", "/empty", mib, mib, 1, "200 ", "", []byte{}},
		{"an error status", "/missing", "", mib, mib, 1, "404 no such thing\n", "", nil},
		{"a response that breaks off", "/short", "", mib, mib, 1, "200 ", "broke off after 9 bytes", nil},
		{"a missing file", "/echo", "/none", mib, mib, 0, "0 ", "does not exist", nil},
		{"one file for both", "/echo", "/result", mib, mib, 0, "0 ", "the same file", nil},
		{"too much to read", "/echo", "/large", mib, 64 * mib, 0, "", "read budget of 1MiB exceeded", nil},
		{"too much to send", "/echo", "/large", 64 * mib, mib, 0, "", "write budget of 1MiB exceeded", nil},
		{"too much to receive", "/large", "", mib, 64 * mib, 1, "", "read budget of 1MiB exceeded", nil},
		{"too much to save", "/large", "", 64 * mib, mib, 1, "", "write budget of 1MiB exceeded", nil},
	} {
		c.Write("/result", "as before")
		requests.Store(0)
		trigger := registry.Registration(prog)
		trigger.Budget.Read, trigger.Budget.Write = tt.read, tt.write
		if !testkit.Race {
			trigger.Budget.Memory = 14 * mib
		}
		var e funcapi.Entry
		err := c.d.local.Attempt(t.Context(), &trigger, prog,
			[]fs.Invocation{{Event: fs.Event{Path: srv.URL + tt.url, OldPath: tt.from}}}, &e, nil).Err
		if (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) ||
			e.Output != tt.output || requests.Load() != tt.requests {
			t.Errorf("%s: %v; %d requests, output %q", tt.name, err, requests.Load(), e.Output)
		}
		if failure, ok := err.(*run.FunctionError); ok && failure.Permanent != strings.Contains(tt.err, "budget") {
			t.Errorf("%s: %+v", tt.name, *failure)
		}
		want := tt.result
		if want == nil {
			want = []byte("as before")
		}
		a, err := c.Files.Resolve(t.Context(), "/result", true)
		must(t, err)
		got, err := c.Files.ReadFile(t.Context(), a.Ino, a.Size)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: the result has %d bytes, want %d: %v", tt.name, len(got), len(want), err)
		}
		if n := len(large); len(want) == n {
			if a.Mode&0o777 != 0o600 || e.Read != 2*int64(n) || e.Written != 2*int64(n) ||
				len(e.HTTP) != 1 || e.HTTP[0].Sent != n || e.HTTP[0].Received != n {
				t.Errorf("%s: mode %o: %+v", tt.name, a.Mode, e)
			}
		}
	}
}
