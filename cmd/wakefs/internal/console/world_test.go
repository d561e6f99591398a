package console_test

import (
	"context"
	"fmt"
	"html"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	remote "github.com/wakefs/wakefs/fs/node"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/triggers/worker"
)

func TestMain(m *testing.M) {
	worker.Main()
	os.Exit(m.Run())
}

// world is a node with a console, in this process.
type world struct {
	t     *testing.T
	node  *node.Node
	api   *wire.Admin
	files *client.Client // of root, beside the console
	admin *visitor
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newWorld(t *testing.T) *world {
	dir, err := os.MkdirTemp("", "wakefs-test-") // short enough for a socket
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	cfg := node.Config{
		Data: filepath.Join(dir, "data"), Disks: 1, Buffers: client.MinBuffers, History: true, Listen: testkit.Addr(t),
		Web: node.WebConfig{Listen: "127.0.0.1:0"}, S3: node.S3Config{Listen: "127.0.0.1:0"},
	}
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	w := &world{t: t, api: admin.Dial(admin.Socket(cfg.Data))}
	w.node, err = node.Open(t.Context(), cfg, log)
	check(t, err)
	t.Cleanup(func() {
		w.api.Close()
		check(t, w.node.Close(context.Background()))
	})
	other, err := remote.Attach(t.Context(), remote.AttachConfig{Addr: admin.Socket(cfg.Data), State: dir, Buffers: client.MinBuffers}, log)
	check(t, err)
	t.Cleanup(func() { check(t, other.Close(context.Background())) })
	w.files, w.admin = other.Files(), w.logInAdmin()
	ask[admin.History](w, "history.set", admin.HistoryRequest{On: true, MinAge: new(0.0)})

	// The folder belongs to whoever runs the test. Only root's can hold the scripts of other users.
	triggers, err := w.files.Resolve(t.Context(), "/triggers", false)
	check(t, err)
	_, err = w.files.SetAttr(t.Context(), cred(0), &fs.SetAttr{Ino: triggers.Ino, Set: fs.SetUID | fs.SetGID})
	check(t, err)
	return w
}

func ask[A any](w *world, name string, q any) A {
	w.t.Helper()
	a, err := admin.Call[A](w.t.Context(), w.api, name, q)
	check(w.t, err)
	return a
}

func cred(uid uint32) *fs.Cred { return &fs.Cred{UID: uid, GID: uid} }

// write creates a file and its folders for a user.
func (w *world) write(uid uint32, name, content string, mode uint32) {
	w.t.Helper()
	_, err := w.files.MkdirAll(w.t.Context(), cred(uid), path.Dir(name), 0o777)
	check(w.t, err)
	check(w.t, w.files.WriteFile(w.t.Context(), cred(uid), name, []byte(content), mode))
}

func (w *world) chmod(name string, mode uint32) {
	w.t.Helper()
	a, err := w.files.Resolve(w.t.Context(), name, false)
	check(w.t, err)
	_, err = w.files.SetAttr(w.t.Context(), cred(0), &fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: mode})
	check(w.t, err)
	check(w.t, w.files.Meta().Sync(w.t.Context()))
}

func (w *world) stat(name string) (fs.Attr, error) {
	return w.files.Resolve(w.t.Context(), name, false)
}

// settle waits until the functions are deployed and idle.
func (w *world) settle() {
	ask[struct{}](w, "trigger.wait", admin.WaitRequest{Timeout: testkit.Patience})
}

// copier returns a function that copies the files of a folder, and fails for those named bad.
func copier(from, to, remark string) string {
	return fmt.Sprintf(`package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

// %s
//wake:on arrive %s
//wake:attempts 1
func Handle(c *wake.Context, e wake.Event) error {
	if c.Log(e.Path); e.Name == "bad" {
		return errors.New(e.Path)
	}
	_, err := c.Copy(e.Path, %q+"/"+e.Name)
	return err
}
`, remark, from, to)
}

// A visitor is a browser without JavaScript.
type visitor struct {
	w      *world
	name   string
	cookie string
}

type response struct {
	*http.Response
	text string
}

// send makes a request, and follows no redirect. Of an event stream it reads the first page.
func (v *visitor) send(method, target string, body io.Reader, headers ...string) response {
	t := v.w.t
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, v.w.node.ConsoleURL()+target, body)
	check(t, err)
	req.Header.Set("Cookie", v.cookie)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	req.Host = req.Header.Get("Host")
	resp, err := http.DefaultTransport.RoundTrip(req)
	check(t, err)
	defer resp.Body.Close()
	var text []byte
	isStream := resp.Header.Get("Content-Type") == "text/event-stream"
	for buf := make([]byte, 32<<10); err == nil && !(isStream && strings.HasSuffix(string(text), "\"\n\n")); {
		var n int
		n, err = resp.Body.Read(buf)
		text = append(text, buf[:n]...)
	}
	if err != io.EOF {
		check(t, err)
	}
	if cookies := resp.Cookies(); len(cookies) > 0 && cookies[0].Value != "" {
		v.cookie = cookies[0].Name + "=" + cookies[0].Value
	}
	return response{resp, string(text)}
}

func (v *visitor) get(target string) response {
	v.w.t.Helper()
	return v.send("GET", target, nil)
}

func (v *visitor) post(target, form string, headers ...string) response {
	v.w.t.Helper()
	return v.send("POST", target, strings.NewReader(form), append(headers, "Content-Type", "application/x-www-form-urlencoded")...)
}

// edit opens the editor, and returns its form with a button and a text.
func (v *visitor) edit(target, button, text string) url.Values {
	v.w.t.Helper()
	base := regexp.MustCompile(`name="base" value="([^"]*)"`).FindStringSubmatch(v.get(target).want(v.w.t, 200, "").text)
	return url.Values{"do": {button}, "base": {base[1]}, "text": {text}}
}

// want fails unless the response has a status and a text.
func (r response) want(t *testing.T, status int, text string) response {
	t.Helper()
	if r.StatusCode != status || !strings.Contains(r.text, text) {
		_, main, _ := strings.Cut(r.text, "<main")
		t.Errorf("%s %s: status %d, want %d with %q\n%.1500s", r.Request.Method, r.Request.URL.RequestURI(), r.StatusCode, status, text, main)
	}
	return r
}

func (w *world) logInAdmin() *visitor {
	v := &visitor{w: w, name: "the administrator"}
	_, query, _ := strings.Cut(w.node.ConsoleLink(), "?")
	v.post("/login/link", query).want(w.t, 303, "")
	return v
}

// ada is the user of the keys.
const ada = 1001

func (w *world) addKey(k admin.S3Key) admin.S3Key {
	k.UID, k.GIDs = ada, []uint32{ada}
	return ask[admin.NewS3Key](w, "s3.key.add", k).S3Key
}

func (w *world) logIn(k admin.S3Key) *visitor {
	v := &visitor{w: w, name: "the key " + k.Name}
	v.post("/login", url.Values{"key": {k.ID}, "secret": {k.Secret}}.Encode()).want(w.t, 303, "")
	return v
}

// refresh makes the next pages show all that has happened, as after any action.
func (w *world) refresh() {
	w.admin.post("/mkdir/", "name=triggers").want(w.t, 303, "")
}

const password = "correct horse"

var copyable = regexp.MustCompile(`(?s)<pre id="copy"[^>]*>(.*?)</pre>`)

// copied returns the text that a page offers to copy, without the console's address.
func (w *world) copied(r response) string {
	w.t.Helper()
	match := copyable.FindStringSubmatch(r.want(w.t, 200, `id="copy"`).text)
	if match == nil {
		w.t.FailNow()
	}
	return strings.TrimPrefix(html.UnescapeString(match[1]), w.node.ConsoleURL())
}

// accept sets a password with an invitation.
func (v *visitor) accept(invitation, password string) response {
	v.w.t.Helper()
	return v.post(invitation, url.Values{"password": {password}, "again": {password}}.Encode())
}

// addUser sends the form that adds a user, and logs in by the invitation.
func (w *world) addUser(form string) *visitor {
	w.t.Helper()
	v := &visitor{w: w, name: form}
	v.accept(w.copied(w.admin.post("/users", form+"&confirmed=yes")), password).want(w.t, 303, "")
	return v
}
