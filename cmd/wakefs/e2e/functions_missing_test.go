package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestMissingScript checks what the commands do with a function whose files have gone.
func TestMissingScript(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	saveFiles(t, dir, map[string]string{"f.go": greeter("v1")})
	lose := func(name string) {
		t.Helper()
		if err := os.RemoveAll(n.path("triggers", name)); err != nil {
			t.Fatal(err)
		}
		n.exits(exitOK, "wait")
	}
	n.exits(exitOK, "install "+dir+" --set Word=kept --yes")
	lose("f")
	n.write("in/1", "x")
	n.exits(exitOK, "list", "f: its script is missing", "function remove f")
	for _, command := range []string{"wait", "enable f", "run f --over /in/1", "why " + n.path("in/1")} {
		n.exits(exitOK, command, "its script is missing")
	}
	for _, command := range []string{"wait f", "rollback f", "set f Word=other"} {
		if out := n.exits(exitFailed, command); strings.Count(out, "its script is missing") != 1 {
			t.Errorf("%s does not name the missing script once:\n%s", command, out)
		}
	}
	n.exits(exitFailed, "install "+dir+" --owner 4321:4321 --yes", "the name is kept")
	n.exits(exitOK, "install "+dir+" --yes")
	n.expect("out/1", "v1 kept")

	mustMove(t, n.path("triggers/f"), n.path("saved"))
	n.exits(exitOK, "wait")
	n.write("in/dropped", "x")
	n.eventually("the event waits", func() error {
		if backlog := n.detail("f").Backlog; backlog != 1 {
			return fmt.Errorf("%d events wait", backlog)
		}
		return nil
	})
	n.exits(exitUsage, "remove f", "drops 1 waiting event", "--yes")
	if backlog := n.detail("f").Backlog; backlog != 1 {
		t.Errorf("%d events wait after the refusal", backlog)
	}
	n.exits(exitOK, "remove f --yes")
	n.expect("saved/f.go", greeter("v1"))

	apply := "apply " + dir + " --label shop --prune --yes"
	saveFiles(t, dir, map[string]string{"g.go": greeter("g")})
	n.exits(exitOK, apply)
	lose("f/f.go")
	lose("g")
	n.write("in/2", "x")
	mustMove(t, dir+"/g.go", dir+"/.g.go")
	n.exits(exitFailed, "apply "+dir+" --label other --yes", `the label "shop"`)
	n.exits(exitOK, apply, "~ f", "g: removed")
	n.expect("out/2", "v1 hello")
	n.stop()
}

func TestWhyTakesPathInRemoteMount(t *testing.T) {
	at := testkit.Addr(t)
	n := startNode(t, "--disks", "1", "--listen", at)
	n.deploy("f", greeter("v1"))
	token, _ := n.addToken("--all-files")
	remote := n.mountAt(at, "--token", token, "--state", t.TempDir())
	n.write("in/1", "x")
	n.exits(exitOK, "wait")

	n.exits(exitOK, "why "+remote.path("in/1"), "done")
}
