//go:build upgrade

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestRollingUpgrade builds release 10a41b0 from the git history, runs three nodes and a mount with
// it, and upgrades the nodes under load.
func TestRollingUpgrade(t *testing.T) { upgradeUnderLoad(t, buildRelease(t)) }

// buildRelease returns the program of release 10a41b0: that in WAKEFS_RELEASE_BIN, or a new build.
func buildRelease(t *testing.T) string {
	if bin := os.Getenv("WAKEFS_RELEASE_BIN"); bin != "" {
		return bin
	}
	const release = "10a41b0"
	if out, err := exec.Command("git", "cat-file", "-e", release+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("needs the git history with release %s: %v: %s", release, err, out)
	}
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "sh", "-ec",
		`git -C "$1" archive "$2" | tar -x; go build -buildvcs=false -o wakefs ./cmd/wakefs`,
		"sh", absolute(t, repoRoot), release)
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building release %s: %v\n%s", release, err, out)
	}
	return filepath.Join(dir, "wakefs")
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	abs, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return abs
}
