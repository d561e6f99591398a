package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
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

func TestRestoreHoldsUploadLinks(t *testing.T) {
	for name, save := range rewinds {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, "--web", testkit.Addr(t))
			removed, kept := n.addLink("/removed"), n.addLink("/kept")
			upload := func(link string, status int) {
				t.Helper()
				wantStatus(t, startUpload(t, link+"/a").send("text").end(), status)
			}
			rewind := save(n)
			n.ok("link", "remove", removed)
			n.stop()
			rewind()
			n.start()

			upload(removed, http.StatusForbidden)
			upload(kept, http.StatusForbidden)
			n.says(exitOK, []string{"link", "list"}, " held ")
			n.says(exitOK, []string{"link", "resume", kept}, "is open")
			n.stop()
			n.start()
			upload(removed, http.StatusForbidden)
			upload(kept, http.StatusCreated)
			n.expect("kept/a", "text")

			n.ok("link", "resume", "--all")
			upload(removed, http.StatusCreated)
			n.stop()
		})
	}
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
