package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestNamedNodeIsDown checks that a machine that has met a cluster can mount, copy and watch while
// the node in its command is down.
func TestNamedNodeIsDown(t *testing.T) {
	at := testkit.Addr(t)
	nodes := threeNodes(t, at)
	mounter, watcher := t.TempDir(), t.TempDir()
	token := func() string { return strings.TrimSpace(nodes[0].ok("token", "add", "--all-files")) }
	run := func(args ...string) string {
		t.Helper()
		out, stderr, code := runWakefs(t, args...)
		if code != exitOK {
			t.Fatalf("%v: exit %d, %s", args, code, stderr)
		}
		return out
	}
	watch := []string{"watch", "--once", "--name", "it", "--on", "arrive", "/copied", "--node", at, "--state", watcher}
	run(append(watch, "--token", token())...)
	nodes[0].mountAt(at, "--token", token(), "--state", mounter).stop()
	local := nodes[0].mount()

	nodes[0].stop()
	nodes[1].leader(nodes[1:]...)
	content := strings.Repeat("large enough for a stripe ", 10000)
	local.write("local", content)
	m := nodes[0].mountAt(at, "--state", mounter)
	m.expect("local", content)
	source := filepath.Join(t.TempDir(), "source")
	if err := os.WriteFile(source, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	run("cp", source, "wakefs:/copied", "--node", at, "--state", mounter)
	m.expect("copied", content)
	if out := run(watch...); out != "arrive /copied\n" {
		t.Errorf("the watch printed %q", out)
	}
	for _, n := range []*testNode{m, local, nodes[1], nodes[2]} {
		n.stop()
	}
}
