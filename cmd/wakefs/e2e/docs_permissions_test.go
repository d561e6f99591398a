package e2e

import (
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// startOffice starts a node whose mount other users can reach.
func startOffice(t *testing.T, flags ...string) *testNode {
	testkit.NeedRoot(t) // to act as other users
	for _, program := range []string{"setfacl", "setpriv", "curl"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%v; run make programs", err)
		}
	}

	n := startNode(t, append(flags, "--web", testkit.Addr(t), "--s3", testkit.Addr(t))...)
	if err := os.Chmod(n.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return n
}

// acceptInvitation returns a browser in which a user has set her password, and is logged in.
func (n *testNode) acceptInvitation(name string) *balanced {
	_, token, _ := strings.Cut(n.ok("user", "invite", name), "/invitation?")
	secret := url.QueryEscape(password)

	b := &balanced{t: n.t}
	b.want(n, "/invitation", strings.TrimSpace(token)+"&password="+secret+"&again="+secret, http.StatusSeeOther, "")
	return b
}

// TestPermissionsGuide follows Ada and Bob. The kernel judges who can read a file.
func TestPermissionsGuide(t *testing.T) {
	n := startOffice(t)

	// What Ada does in the console, before the next block that begins with a command.
	steps := []struct{ command, path, form string }{
		{"bob cat mnt/office/reports/may.txt", "/grant/office/reports", "with=bob&may=view"},
		{"bob cat mnt/office/note.txt", "/permissions/office", "bits=400&bits=200&bits=100"},
		{"bob cat mnt/.past/monday/", "/revoke/office/reports", "with=bob&confirmed=yes"},
		{"ada rm mnt/office/note.txt", "/grant/office/note.txt", "with=bob&may=view"},
		{"ada cat mnt/office/reports/may.txt", "/restore/.past/deleted/office/reports/may.txt", "confirmed=yes"},
	}

	var ada *balanced
	n.followInSrv("PERMISSIONS.md", func(b docBlock) {
		if len(steps) == 0 || !strings.HasPrefix(b.text, "$ "+steps[0].command) {
			return
		}
		if ada == nil {
			ada = n.acceptInvitation("ada")
		}

		ada.want(n, steps[0].path, steps[0].form, http.StatusSeeOther, "")
		steps = steps[1:]
		n.ok("function", "wait") // it also waits until the kernel has seen the change
	})

	if len(steps) > 0 {
		t.Errorf("no block of the page begins with %q", steps[0].command)
	}
	n.stop()
}

func TestConsoleGuide(t *testing.T) {
	n := startOffice(t)
	n.followInSrv("CONSOLE.md", nil)
	n.stop()
}
