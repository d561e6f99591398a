package e2e

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

// rewinds are the ways back to older metadata. Each saves the present state, and returns a function
// that takes the stopped node back to that state.
var rewinds = map[string]func(*testNode) func(){
	"offsite": func(n *testNode) func() {
		b := startBucket(n.t)
		b.receive(n)
		return func() {
			destroy(n.t, n.data)
			n.ok("restore", "--offsite", b.recovery)
		}
	},
	"backup": func(n *testNode) func() {
		n.ok("backup", n.dir+"/backup")
		return func() {
			destroy(n.t, n.data+"/meta")
			n.ok("restore", n.dir+"/backup")
		}
	},
	"recover": func(n *testNode) func() {
		n.stop()
		n.script("cp -a %s/meta outdated", n.data)
		n.start()
		return func() {
			destroy(n.t, n.data+"/meta")
			mustMove(n.t, n.dir+"/outdated", n.data+"/meta")
			n.ok("recover", "--yes")
		}
	},
}

// A guest has one credential of each kind, and a client for each.
type guest struct {
	n       *testNode
	name    string
	s3      *s3test.Client
	upload  string // the URL of an upload link
	public  string // the path of a public link that the user has made
	browser *balanced
	machine *testNode
	token   string // the ID of the machine's token
	uploads int
}

func (n *testNode) addGuest(name string) *guest {
	n.t.Helper()
	g := &guest{n: n, name: name, browser: &balanced{t: n.t}}
	n.write(name+"/a", "text")
	n.ok("s3", "public", name)
	g.s3 = n.s3Client(name, "--bucket", name)
	g.upload = n.addLink("/" + name)

	g.accept(n.ok("user", "add", name))
	g.public = g.publish()

	var token string
	token, g.token = n.addToken("--all-files")
	g.machine = n.mountAt(n.listen(), "--token", token, "--state", n.t.TempDir())
	return g
}

// accept sets the password with the invitation that a command has printed.
func (g *guest) accept(printed string) {
	g.n.t.Helper()
	escaped := url.QueryEscape(password)
	_, query, _ := strings.Cut(printed, "/invitation?")
	g.browser.want(g.n, "/invitation", strings.TrimSpace(query)+"&password="+escaped+"&again="+escaped, http.StatusSeeOther, "")
}

// publish returns the path of a new public link, which works.
func (g *guest) publish() string {
	g.n.t.Helper()
	page := g.browser.want(g.n, "/share/"+g.name+"/a", "for=24h", http.StatusOK, "/public/a?link=")
	link := regexp.MustCompile(`/public/a\?link=[\w-]+`).FindString(page)
	(&balanced{t: g.n.t}).want(g.n, link, "", http.StatusOK, "text")
	return link
}

// try uses the key, the public bucket, the upload link and the password.
// All must work if refusal is empty.
func (g *guest) try(refusal string) {
	t := g.n.t
	t.Helper()
	want := func(what string, status int, body string) {
		t.Helper()
		if (status == http.StatusForbidden) != (refusal != "") || !strings.Contains(body, cmp.Or(refusal, "text")) {
			t.Errorf("%s of %s gets %d, %s; the refusal should be %q", what, g.name, status, body, refusal)
		}
	}
	res, err := g.s3.Do(t.Context(), "GET", g.name+"/a", nil)
	succeed(t, err)
	want("the key", res.Status, string(res.Body))
	status, body := download(t, "http://"+g.n.flag("--s3")+"/"+g.name+"/a")
	want("the public bucket", status, body)

	g.uploads++
	uploaded := startUpload(t, fmt.Sprint(g.upload, "/", g.uploads)).send("text").end()
	login := "key=" + g.name + "&secret=" + url.QueryEscape(password)
	if refusal == "" {
		wantStatus(t, uploaded, http.StatusCreated)
		g.browser.want(g.n, "/login", login, http.StatusSeeOther, "")
		g.browser.want(g.n, "/download/"+g.name+"/a", "", http.StatusOK, "text")
		return
	}
	wantStatus(t, uploaded, http.StatusForbidden)
	want("the upload link", http.StatusForbidden, uploaded)
	g.browser.want(g.n, "/login", login, http.StatusForbidden, refusal)
}

func (g *guest) mountIsRefused(refusal string) {
	g.n.t.Helper()
	_, said, code := g.n.run(append([]string{"mount", g.n.listen(), g.machine.mnt}, g.machine.flags...)...)
	if code == exitOK || !strings.Contains(said, refusal) || strings.Contains(said, "no node responds") {
		g.n.t.Errorf("the mount of %s exits with %d, and should say %q: %s", g.name, code, refusal, said)
	}
}

func (g *guest) remove() {
	g.n.t.Helper()
	g.n.ok("s3", "public", g.name, "--off")
	g.n.ok("s3", "key", "remove", g.name)
	g.n.ok("link", "remove", g.upload)
	g.n.ok("user", "suspend", g.name)
}

// TestRestoreHoldsAccess takes everything from one of two guests after the backup.
func TestRestoreHoldsAccess(t *testing.T) {
	for name, save := range rewinds {
		t.Run(name, func(t *testing.T) {
			const held, anyReason = "wakefs resume", " "
			keepsTokens := name != "offsite" // that makes a new file system
			n := startNode(t, "--web", testkit.Addr(t), "--s3", testkit.Addr(t), "--listen", testkit.Addr(t))
			gone, kept := n.addGuest("gone"), n.addGuest("kept")
			gone.try("")
			gone.machine.stop()
			kept.machine.stop()
			formerLogin := *kept.browser
			forNode, forNodeID := n.addToken("--role", "node")

			rewind := save(n)
			gone.remove()
			n.ok("token", "remove", gone.token)
			n.ok("token", "remove", forNodeID)
			n.stop()
			rewind()
			n.start()

			gone.try(held)
			kept.try(held)
			formerLogin.want(n, gone.public, "", http.StatusForbidden, "revoked")
			if keepsTokens {
				gone.mountIsRefused(held)
				kept.mountIsRefused(held)
				runs := []string{"up", "--listen", testkit.Addr(t), "--join", n.listen(), "--token", forNode}
				newNode(t).says(exitFailed, runs, held)
			}
			if said := n.printedStatus(); !strings.Contains(said, "`"+held) {
				t.Errorf("the status does not say what to do:\n%s", said)
			}
			n.says(exitOK, []string{"link", "list"}, " held ")
			n.says(exitOK, []string{"resume"}, "user:gone", "key:gone", "bucket:gone", "uploads to /gone")
			fresh := n.addGuest("fresh")
			fresh.try("")
			fresh.machine.expect("fresh/a", "text")
			fresh.machine.stop()

			n.says(exitFailed, []string{"resume", "key:kept", "key:fresh"}, "not held")
			n.says(exitOK, []string{"resume", "key:kept"}, "RESUMED")
			n.stop()
			n.start()
			wantS3(t, kept.s3, http.StatusOK, "GET", "kept/a", "")
			gone.try(held)

			kept.accept(n.ok("user", "invite", "kept"))
			kept.browser.want(n, "/download/kept/a", "", http.StatusForbidden, held)

			gone.remove()
			if keepsTokens {
				n.ok("token", "remove", gone.token)
				n.ok("token", "remove", forNodeID)
			}
			n.ok("resume", "--all")
			formerLogin.want(n, "/download/kept/a", "", http.StatusSeeOther, "")
			formerLogin.want(n, kept.public, "", http.StatusForbidden, "revoked")
			kept.try("")
			kept.publish()
			gone.try(anyReason)
			if keepsTokens {
				gone.mountIsRefused("revoked")
				kept.machine.start()
				kept.machine.expect("kept/a", "text")
				kept.machine.stop()
			}
			n.says(exitOK, []string{"resume"}, "Nothing is held")
			if said := n.printedStatus(); strings.Contains(said, held) {
				t.Errorf("the warning outlasts the hold:\n%s", said)
			}
			n.stop()
		})
	}
}

// TestHoldInACluster recovers one of two nodes while a machine stays mounted.
func TestHoldInACluster(t *testing.T) {
	at := testkit.Addr(t)
	a := startNode(t, "--disks", "1", "--listen", at)
	b := a.join(at, "--s3", testkit.Addr(t))
	a.write("photos/a", "text")
	key := b.s3Client("camera", "--bucket", "photos")
	token, _ := a.addToken("--all-files")
	m := a.mountAt(at, "--token", token, "--state", t.TempDir())
	m.expect("photos/a", "text")
	b.kill()
	a.kill()

	a.ok("recover", "--yes")
	a.start()
	forNode, _ := a.addToken("--role", "node")
	b.flags = append(b.flags, "--join", at, "--token", forNode)
	b.start()
	wantS3(t, key, http.StatusForbidden, "GET", "photos/a", "")
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(m.path("photos/b"), []byte("more"), 0o644) }()
	for _, addr := range []string{at, b.listen()} {
		_, said, code := a.run(append([]string{"cp", "wakefs:/photos/a", t.TempDir(), "--node", addr}, m.flags...)...)
		if code == exitOK || !strings.Contains(said, "wakefs resume") || strings.Contains(said, "no node responds") {
			t.Errorf("cp on the held machine exits with %d: %s", code, said)
		}
	}
	select {
	case err := <-written:
		t.Fatalf("a writer on the held machine should wait, but gets %v", err)
	default:
	}

	a.ok("resume", "--all")
	wantS3(t, key, http.StatusOK, "GET", "photos/a", "")
	succeed(t, <-written)
	a.expect("photos/b", "more")
}

// TestRestoreDisablesSend saves a site while a file waits for the centre. A newer version is
// delivered before the site goes back.
func TestRestoreDisablesSend(t *testing.T) {
	w := newSendWorld(t)
	w.centre.ok("function", "disable", "receive") // so that files stay in the bucket
	w.install("copy")
	w.site.deploy("receive", receiveScript)
	w.site.ok("function", "install", "alert", "--yes", "--set", "Webhook=http://"+uplinkAddr+"/hook")
	w.link.set(func(*http.Request) linkFault { return dropRequest })
	w.site.write("copy/a", "older")
	rewind := rewinds["backup"](w.site)

	w.site.write("copy/a", "newer")
	w.link.set(nil)
	w.site.ok("function", "wait", "copy")
	w.centre.expect("inbox/copy/a", "newer")
	w.site.stop()
	rewind()
	w.site.start()

	for line := range strings.Lines(w.site.ok("function", "list")) {
		if strings.Contains(line, "disabled") != strings.HasPrefix(line, "copy ") {
			t.Errorf("only send should be disabled, but the list has %q", line)
		}
	}
	const warning = "function copy is disabled since the restore"
	if said, _, _ := w.site.run("status"); !strings.Contains(said, warning) {
		t.Errorf("the status lacks %q:\n%s", warning, said)
	}
	w.site.ok("function", "disable", "copy")
	if said, _, _ := w.site.run("status"); strings.Contains(said, warning) {
		t.Errorf("the warning outlasts its confirmation:\n%s", said)
	}

	w.site.ok("function", "set", "copy", "Prefix=second")
	w.site.ok("function", "enable", "copy")
	w.site.ok("function", "wait", "copy")
	w.centre.expect("inbox/copy/a", "newer")
	w.centre.expect("inbox/second/a", "older")
}
