package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// TestOutboundJourney posts arriving files, signed with a secret that must stay hidden. Requests
// that the script or the node does not allow must be refused.
func TestOutboundJourney(t *testing.T) {
	detectRaces(t)
	const value = "s3cret-of-the-hook"
	var mu sync.Mutex // guards the two
	var keys []string
	calls := 0
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		body, err := io.ReadAll(r.Body)
		if err != nil || r.Header.Get("Authorization") != "Bearer "+value || string(body) != "hello" {
			t.Errorf("%v %q %v", r.Header, body, err)
		}
		keys = append(keys, r.Header.Get("Idempotency-Key"))
		calls++
		if calls == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		w.Header()["Set-Cookie"] = []string{"a=1, 2", "b=3"}
		fmt.Fprint(w, "thanks")
	}))
	defer srv.Close()
	n := startNode(t, "--allow-http", srv.URL+"/hooks/")
	post := func(path string) string {
		return scriptOf("//wake:on arrive /in/*\n//wake:secret hook\n//wake:retry 2\n//wake:allow http "+srv.URL, one, `
	key, err := c.Secret("hook")
	if err != nil {
		return err
	}
	body, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	res, err := c.HTTP(wake.Request{Method: "POST", URL: "`+srv.URL+path+`?token=hush", Body: body,
		Header: map[string]string{"Authorization": "Bearer " + key, "Idempotency-Key": c.Key()}})
	fmt.Println("used", key)
	if err != nil {
		return fmt.Errorf("%w, with %s", err, key)
	}
	if res.Status != 200 || len(res.Cookies) != 2 || res.Cookies[1] != "b=3" {
		return fmt.Errorf("status %d, cookies %q", res.Status, res.Cookies)
	}
	return c.WriteFile("/out/"+e.Name, res.Body)`)
	}
	n.deploy("hook", post("/hooks/1"))
	n.deploy("other", post("/elsewhere"))
	n.deploy("unasked", scriptOf("//wake:on arrive /in/*\n//wake:retry 1", one, `
	_, err := c.Secret("hook")
	_, err2 := c.HTTP(wake.Request{URL: "`+srv.URL+`/hooks/"})
	return errors.Join(err, err2)`))

	n.write("in/early", "hello")
	n.eventually("the secret is missed", func() error {
		if r := n.triggers(); r["hook"].Dead != 1 || r["unasked"].Dead != 1 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	if out := n.ok("function", "dead", "hook"); !strings.Contains(out, "`wakefs secret add hook`") {
		t.Error(out)
	}
	out := n.ok("function", "dead", "unasked")
	for _, want := range []string{"add //wake:secret hook", "add //wake:allow http " + srv.URL + "/"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in %s", want, out)
		}
	}
	n.ok("function", "drop", "hook")
	n.ok("function", "drop", "other")

	file := filepath.Join(n.dir, "value")
	if err := os.WriteFile(file, []byte(value+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.ok("secret", "add", "hook", "--file", file)
	n.write("in/a", "hello")
	n.expect("out/a", "thanks")
	n.eventually("the other is refused", func() error {
		if r := n.triggers()["other"]; r.Dead != 1 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	if out := n.ok("function", "dead", "other"); !strings.Contains(out,
		"this node does not allow requests to "+srv.URL+"/elsewhere: run `wakefs function allow ") ||
		!strings.Contains(out, "with ***") {
		t.Error(out)
	}
	mu.Lock()
	if len(keys) != 2 || keys[0] != keys[1] || len(keys[0]) != 32 {
		t.Errorf("the attempts at one event have the keys %q", keys)
	}
	mu.Unlock()

	var shown string
	for line := range strings.Lines(n.ok("function", "logs", "hook", "--json", "-n", "0")) {
		var e funcapi.Entry
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatal(err)
		}
		if e.Result == "done" {
			shown = fmt.Sprint(e.Invocation)
			if len(e.HTTP) != 1 || e.HTTP[0].Method != "POST" || e.HTTP[0].URL != srv.URL+"/hooks/1" ||
				e.HTTP[0].Status != 200 || e.HTTP[0].Sent != 5 || e.HTTP[0].Received != 6 || e.HTTP[0].Took <= 0 {
				t.Errorf("%+v", e.HTTP)
			}
		}
	}
	if out := n.ok("function", "show", shown); !strings.Contains(out, "http: POST "+srv.URL+"/hooks/1: 503 in ") ||
		!strings.Contains(out, "used ***") {
		t.Error(out)
	}
	if out := n.ok("function", "run", "hook", "--over", "/in/a", "--dry-run", "--effects"); !strings.Contains(out,
		"http: POST "+srv.URL+"/hooks/1: not sent (5 bytes)") {
		t.Error(out)
	}
	if calls != 2 {
		t.Errorf("%d calls", calls)
	}
	if out := n.ok("secret", "list"); !strings.Contains(out, "hook") {
		t.Error(out)
	}

	if out := n.ok("function", "show", "hook"); !strings.Contains(out, "may request") || !strings.Contains(out, srv.URL) ||
		!strings.Contains(out, "secrets") {
		t.Error(out)
	}

	// No output contains the secret or the query.
	output := n.ok("function", "show", "hook") + n.ok("function", "logs", "--json", "-n", "0") + n.ok("function", "dead",
		"--json") + n.ok("status", "--json") +
		n.ok("secret", "list", "--json") + n.log.String()
	err := filepath.WalkDir(n.data, func(path string, d os.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil
		}
		b, err := os.ReadFile(path)
		if err == nil && strings.Contains(string(b), value) {
			t.Errorf("%s has the secret", path)
		}
		return nil
	})
	if err != nil || strings.Contains(output, value) || strings.Contains(output, "hush") {
		t.Errorf("the secret or the query leaked: %v\n%s", err, output)
	}

	// The secret survives a restart, but not its removal.
	n.stop()
	n.start()
	n.write("in/b", "hello")
	n.expect("out/b", "thanks")
	n.ok("secret", "remove", "hook")
	if out := n.ok("secret", "list"); !strings.Contains(out, "No secrets") {
		t.Error(out)
	}
	n.stop()
}

// TestOutboundIsOff checks that a node sends nothing without --allow-http, and `function test`
// never does.
func TestOutboundIsOff(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("%s %s arrived", r.Method, r.URL)
	}))
	defer srv.Close()
	src := scriptOf("//wake:on arrive /in/*\n//wake:retry 1\n//wake:secret hook\n//wake:allow http "+srv.URL, one, `
	key := ""
	if e.Name == "sample" {
		var err error
		if key, err = c.Secret("hook"); err != nil {
			return err
		}
	}
	res, err := c.HTTP(wake.Request{Method: "PUT", URL: "`+srv.URL+`/x", Body: []byte("hello" + key)})
	if err != nil {
		return err
	}
	c.Log("status", res.Status)
	return nil`)
	n := startNode(t)
	n.deploy("off", src)
	n.write("in/a", "x")
	n.eventually("it fails", func() error {
		if r := n.triggers()["off"]; r.Dead != 1 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	if out := n.ok("function", "dead"); !strings.Contains(out,
		"this node does not allow requests to "+srv.URL+"/x: run `wakefs function allow off` on every node") {
		t.Error(out)
	}
	n.stop()

	file, sample := filepath.Join(n.dir, "off.go"), filepath.Join(n.dir, "sample")
	for name, text := range map[string]string{file: src, sample: "x"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out := n.ok("function", "test", file, "--file", sample); !strings.Contains(out,
		"http: PUT "+srv.URL+"/x: not sent (18 bytes)") || !strings.Contains(out, "status 200") {
		t.Error(out)
	}
}
