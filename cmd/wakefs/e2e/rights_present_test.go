package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// The kernel judges what the user may read on the node's mount. Root on the token's machine must
// get the same.
func TestFolderTokenReadsAsItsUser(t *testing.T) {
	n := startNode(t, "--disks", "1", "--listen", testkit.Addr(t))
	n.ok("user", "add", "bob", "--uid", fmt.Sprint(labUID), "--group", "team:500", "--no-password")
	m := n.labMachine()
	m.start()
	n.script(`chmod 755 .; cd mnt/inbox/lab; mkdir open closed passage team
		for f in open/public open/private open/write-only open/by-acl open/but-bob closed/a passage/a team/a; do
			echo "$f" >$f; done
		chmod 600 open/private open/by-acl; chmod 622 open/write-only; setfacl -m u:%[1]d:r open/by-acl
		setfacl -m u:%[1]d:- open/but-bob; chmod 700 closed; chmod 711 passage; chgrp 500 team; chmod 750 team`, labUID)

	const look = `cd /; for f in open/public open/private open/write-only open/by-acl open/but-bob closed/a passage/a team/a; do
		cat "$0/$f" 2>/dev/null; done; for d in . open closed passage team; do ls "$0/$d" 2>/dev/null; done; true`
	compare := func(groups string, least int) {
		t.Helper()
		n.eventually("the token reads what its user may", func() error {
			want, err := exec.Command("setpriv", "--reuid", fmt.Sprint(labUID), "--regid", fmt.Sprint(labUID), groups,
				"sh", "-c", look, n.path("inbox/lab")).Output()
			n.must(err)
			got, err := exec.Command("sh", "-c", look, m.path("inbox/lab")).Output()
			if err != nil || string(got) != string(want) || strings.Count(string(want), "/") != least {
				return fmt.Errorf("the token reads (%v):\n%s\nand the user:\n%s", err, got, want)
			}
			return nil
		})
	}
	remount := func() { // the machine keeps what it has read
		m.stop()
		m.start()
	}

	compare("--groups=500", 4)
	n.ok("user", "set", "bob", "--group", "")
	remount()
	compare("--clear-groups", 3)
	n.script("chmod 700 mnt/inbox")
	remount()
	compare("--clear-groups", 0)
	n.says(exitOK, []string{"token", "add", "--folder", "/inbox/lab"}, "may not enter /inbox")

	n.script("chmod 755 mnt/inbox")
	for _, role := range []string{"viewer", "user"} {
		n.ok("user", "set", "bob", "--role", role)
		n.eventually("the token has the role of its user", func() error {
			if out, err := exec.Command("mktemp", "-p", m.path("inbox/lab")).CombinedOutput(); (err == nil) != (role == "user") {
				return fmt.Errorf("as a %s: %v, %s", role, err, out)
			}
			return nil
		})
	}
}

func TestFunctionsEndWithTheirUser(t *testing.T) {
	testkit.NeedRoot(t)
	at := testkit.Addr(t)
	first := startNode(t, "--disks", "1", "--listen", at)
	n := first.join(at)
	n.ok("user", "add", "bob", "--uid", "1002", "--no-password")
	n.script("mkdir -m 777 mnt/in mnt/out")
	n.deploy("keep", handler("//wake:on ready /in/*", `_, err := c.Copy(e.Path, "/out/"+e.Name); return err`))
	n.eachThenWait("chown 1002:1002 triggers/keep.go", "echo 1 >in/before")

	for _, step := range []struct{ bar, state, end string }{
		{"suspend", "suspended", "wakefs user resume bob"},
		{"remove", "removed", "chown 1003:1003 mnt/triggers/keep.go"},
	} {
		n.ok("user", step.bar, "bob")
		n.eachThenWait("echo 1 >in/" + step.bar)
		n.script("test ! -e mnt/out/%s", step.bar)
		if status := n.printedStatus(); !strings.Contains(status, "user 1002 is "+step.state+", and 1 event waits") {
			t.Errorf("after user %s, the status is:\n%s", step.bar, status)
		}
		n.says(exitFailed, []string{"function", "enable", "keep"}, step.state, "chown")
		n.shows("function why /in/"+step.bar, step.state)

		n.inFolder(step.end)
		n.expect("out/"+step.bar, "1\n")
	}
}

func TestSharedLinkServesNoFileOfAnotherOwner(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t, "--s3", testkit.Addr(t))
	n.script("mkdir mnt/scans; echo menu >mnt/scans/a; chown 1002 mnt/scans/a")
	link := strings.TrimSpace(n.ok("s3", "share", "/scans/a"))

	for _, step := range []struct{ change, link, want string }{
		{"true", link, "menu"},
		{"echo lunch >mnt/scans/a", link, "lunch"},
		{"rm mnt/scans/a; echo salary >mnt/scans/a; chown 1001 mnt/scans/a", link, "another owner"},
		{"true", strings.Replace(link, "owner=1002", "owner=1001", 1), "SignatureDoesNotMatch"},
	} {
		n.script("%s", step.change)
		response, err := http.Get(step.link)
		n.must(err)
		body, err := io.ReadAll(response.Body)
		n.must(err)
		n.must(response.Body.Close())
		if !strings.Contains(string(body), step.want) {
			t.Errorf("after %q, the link serves %q", step.change, body)
		}
	}
}
