//go:build upgrade

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// TestBuildSurvivesRestarts lets this version be its own predecessor.
func TestBuildSurvivesRestarts(t *testing.T) { upgradeWithBuild(t, os.Getenv("WAKEFS_BIN")) }

// upgradeWithBuild lets the program old build a function and run it on three nodes. That build must
// run before, while and after this version replaces them.
func upgradeWithBuild(t *testing.T, old string) {
	dir := filepath.Join(t.TempDir(), "g")
	saveFiles(t, dir, map[string]string{"g.go": compiledGreeter("built before")})
	produce(t, ".", old, "function", "build", dir, "--arch", runtime.GOARCH)

	nodes := startMixedCluster(t, old)
	nodes[0].copyGreeter(dir)

	greetEverywhere := func(when string) {
		t.Helper()
		for i, n := range nodes {
			n.greets(fmt.Sprint("in/", when, "-", i), "built before hello")
		}
	}
	greetEverywhere("before")
	for i, n := range nodes {
		n.replaceProgram()
		n.awaitHealthy()
		greetEverywhere(fmt.Sprint("during", i))
	}
	nodes[0].expectNewestFormat()
	greetEverywhere("after")
}
