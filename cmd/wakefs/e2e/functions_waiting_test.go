package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// shows waits until a command prints all of the given texts.
func (n *testNode) shows(command string, want ...string) {
	n.t.Helper()
	n.eventually("`"+command+"` says "+want[0], func() error {
		out := n.ok(strings.Fields(command)...)
		for _, text := range want {
			if !strings.Contains(out, text) {
				return fmt.Errorf("%q is not in:\n%s", text, out)
			}
		}
		return nil
	})
}

// TestWaitingJourney follows calls that wait: for the network, for a time of their choice, for a
// program, and for a user to cancel them.
func TestWaitingJourney(t *testing.T) {
	const together = 3 // more than the node has workers
	var arrived atomic.Int64
	all := make(chan struct{})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the result shows a failure
		if arrived.Add(1) == together {
			close(all)
		}
		select {
		case <-all:
			fmt.Fprint(w, strings.ToUpper(string(body)))
		case <-t.Context().Done():
		}
	}))
	t.Cleanup(srv.Close)
	n := startNode(t, "--allow-http", srv.URL, "--workers", "2")
	n.deploy("job", strings.Replace(scriptOf("//wake:on arrive /in/*\n//wake:budget wall=1h\n//wake:allow http "+srv.URL, one, `
	switch e.Name {
	case "later":
		return wake.RetryAfter(time.Hour, errors.New("the shop is closed"))
	case "never":
		return wake.Permanent(errors.New("not for us"))
	case "long":
		if err := c.WriteFile("/out/long", nil); err != nil {
			return err
		}
		fmt.Print("frame=1\rframe=2 \x1b[2J\r")
		time.Sleep(time.Hour)
	}
	_, err := c.HTTP(wake.Request{Method: "PUT", URL: "`+srv.URL+`", BodyFile: e.Path, ResponseFile: "/out/" + e.Name})
	return err`), `"fmt"`, `"fmt"; "time"`, 1))
	n.deploy("video", scriptOf("//wake:on arrive /videos/*\n//wake:allow run ffmpeg", one, "return nil"))
	n.write("videos/a.mov", "film")
	for i := range together {
		n.write(fmt.Sprint("in/", i), "hello")
	}
	for i := range together {
		n.expect(fmt.Sprint("out/", i), "HELLO")
	}

	const advice = "no node may run ffmpeg: run `wakefs function allow video` on a node"
	for _, command := range []string{"list", "show video", "waiting", "why /videos/a.mov"} {
		n.shows("function "+command, advice)
	}
	var stderr logBuffer
	wait := wakefsCommand(t.Context(), "function", "wait", "video", "--data", n.data)
	wait.Stderr = &stderr
	if err := wait.Start(); err != nil {
		t.Fatal(err)
	}

	for _, name := range []string{"later", "never", "long"} {
		n.write("in/"+name, "x")
	}
	n.shows("function dead", `"/in/never"  1 attempts`, "not for us")
	n.shows("function waiting job", "postponed: the shop is closed", "from now", `output: frame=2 \x1b[2J`)
	n.shows("function why /in/later", "postponed until")
	if out := n.ok("function", "cancel", "job"); !strings.HasPrefix(out, "1 canceled\n") {
		t.Error(out)
	}
	n.shows("function why /in/long", "job  failed", "canceled by `wakefs function cancel`")
	n.shows("function logs job", "frame=1")
	if _, err := os.Stat(n.path("out/long")); !os.IsNotExist(err) {
		t.Errorf("the canceled call has had an effect: %v", err)
	}
	if r := n.triggers(); r["job"].Backlog != 1 || r["job"].Failed != 2 || r["video"].Backlog != 1 || r["video"].Failed != 0 {
		t.Errorf("%+v", r)
	}

	testkit.Until(t, "`function wait` says why it waits", func() bool { return strings.Contains(stderr.String(), advice) })
	n.ok("function", "drop", "video", "--waiting")
	if err := wait.Wait(); err != nil {
		t.Errorf("%v: %s", err, &stderr)
	}
}

// TestBusyServer follows the call of a function with the default settings, in a folder with a space
// in its name, while its server is busy.
func TestBusyServer(t *testing.T) {
	var available atomic.Bool
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !available.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(srv.Close)
	n := startNode(t, "--allow-http", srv.URL)
	n.deploy("hook", scriptOf("//wake:on arrive \"/Scanned Documents/*.pdf\"\n//wake:allow http "+srv.URL, one, `
	if res, _ := c.HTTP(wake.Request{URL: "`+srv.URL+`"}); res.Status != 200 {
		return errors.New("no luck")
	}
	return c.WriteFile("/out/"+e.Name, []byte("told"))`))
	n.write("Scanned Documents/a.pdf", "x")
	n.write("Scanned Documents/b.jpg", "x")

	cause := srv.Listener.Addr().String() + " is busy: status 503"
	n.shows("function list", "waiting for a server", cause, `arrive "/Scanned Documents/*.pdf"`)
	n.shows("function waiting", "postponed: no luck", cause)
	if out := n.ok("function", "why", "/Scanned Documents/a.pdf"); !strings.Contains(out, "waiting") {
		t.Errorf("function why: %s", out)
	}
	if _, stderr, code := n.run("function", "wait", "--timeout", "500ms"); code != exitFailed {
		t.Errorf("function wait: exit %d, %s", code, stderr)
	}

	available.Store(true)
	n.expect("out/a.pdf", "told")
	n.ok("function", "wait")
	if r := n.triggers()["hook"]; r.Failed != 0 || r.Outage != "" {
		t.Errorf("%+v", r)
	}

	for glob, warns := range map[string]bool{"/Scanned Documents/*.pdf": false, "/Scanned Documents/*": true} {
		_, stderr, code := n.run("function", "run", "hook", "--over", glob)
		if warned := strings.Contains(stderr, `no rule of hook matches "/Scanned Documents/b.jpg"`); warned != warns || code != 0 {
			t.Errorf("run over %s: exit %d, %s", glob, code, stderr)
		}
	}
}

// TestRetryAfterHoldsAllCalls checks that a server which asks for a pause gets no request for
// another file either.
func TestRetryAfterHoldsAllCalls(t *testing.T) {
	var requests atomic.Int64
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	t.Cleanup(srv.Close)
	n := startNode(t, "--allow-http", srv.URL)
	hook := scriptOf("//wake:on ready /in/*\n//wake:allow http "+srv.URL, one, `
	if res, _ := c.HTTP(wake.Request{URL: "`+srv.URL+`"}); res.Status != 200 {
		return errors.New("no luck")
	}
	return c.WriteFile("/out/"+e.Name, []byte("told"))`)
	n.deploy("hook", hook)

	n.write("in/a", "x")
	n.shows("function waiting", "postponed: no luck")
	n.write("in/b", "x")
	n.shows("function why /in/b", "status 429, and has asked for a pause of 1h")
	if got := requests.Load(); got != 1 {
		t.Errorf("the server got %d requests", got)
	}

	n.deploy("hook", hook+"// A new version is tried at once.\n")
	n.expect("out/a", "told")
	n.expect("out/b", "told")
}
