package e2e

import (
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/mount/posixtest"
)

// TestPosix runs the conformance suite on a real mount.
func TestPosix(t *testing.T) {
	n := newNode(t, "--suid")
	n.start()
	testPosix(t, n, n, posixtest.Options{Big: os.Getenv("WAKEFS_BIG") == "1"})
	n.stop()
}

// TestPosixOnRemoteMount runs the suite on a mount in another process. It skips the cases with
// thousands of files unless WAKEFS_BIG is 1.
func TestPosixOnRemoteMount(t *testing.T) {
	n := newNode(t)
	n.start()
	m := newNode(t, "--suid")
	m.at = n.data
	m.start()
	o := posixtest.Options{Slow: true, Shared: true}
	if os.Getenv("WAKEFS_BIG") != "1" {
		o.Without = []string{"readdir", "dir", "name", "concurrent"}
	}
	testPosix(t, n, m, o)
	m.stop()
	n.stop()
}

// testPosix runs the suite on a mount of a node.
func testPosix(t *testing.T, n, mount *testNode, o posixtest.Options) {
	dir := mount.path("suite")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	posixtest.Run(t, dir, o)
	if out := n.ok("fsck"); !strings.Contains(out, "clean") {
		t.Errorf("fsck after the suite: %s", out)
	}
}
