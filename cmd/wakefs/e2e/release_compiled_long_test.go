//go:build upgrade

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestBuildSurvivesRestarts lets this version be its own predecessor.
func TestBuildSurvivesRestarts(t *testing.T) { upgradeWithBuild(t, os.Getenv("WAKEFS_BIN")) }

// upgradeWithBuild lets the program old build a function and run it on three nodes. That build must
// run before, while and after this version replaces them.
func upgradeWithBuild(t *testing.T, old string) {
	if !strings.Contains(produce(t, ".", old, "function", "--help"), "\n  build ") {
		t.Skip("this release has no `function build`")
	}
	dir := filepath.Join(t.TempDir(), "g")
	saveFiles(t, dir, map[string]string{"g.go": compiledGreeter("built before")})
	produce(t, ".", old, "function", "build", dir, "--arch", runtime.GOARCH)

	var nodes []*testNode
	at := testkit.Addr(t)
	for i := range 3 {
		n := newNode(t, "--allow-run-files", "--disks", "1")
		if i == 0 {
			n.flags = append(n.flags, "--listen", at)
		} else {
			token := strings.TrimSpace(nodes[0].ok("token", "--role", "node"))
			n.flags = append(n.flags, "--listen", testkit.Addr(t), "--join", at, "--token", token)
		}
		n.bin = old
		n.start()
		nodes = append(nodes, n)
	}
	nodes[0].awaitHealthy()
	nodes[0].copyGreeter(dir)

	greetEverywhere := func(when string) {
		t.Helper()
		for i, n := range nodes {
			n.greets(fmt.Sprint("in/", when, "-", i), "built before hello")
		}
	}
	greetEverywhere("before")
	for i, n := range nodes {
		n.stop()
		n.bin = os.Getenv("WAKEFS_BIN")
		n.start()
		n.awaitHealthy()
		greetEverywhere(fmt.Sprint("during", i))
	}
	nodes[0].ok("upgrade", "--yes")
	greetEverywhere("after")
}
