//go:build upgrade

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestRollingUpgrade builds the previous release from the git history, runs three nodes and a mount
// with it, and upgrades them under load. A function that the release has built must keep running.
func TestRollingUpgrade(t *testing.T) {
	old := buildRelease(t, newestRelease)
	upgradeUnderLoad(t, newestRelease, old)
	t.Run("compiled", func(t *testing.T) { upgradeWithBuild(t, old) })
	// The first upgraded node that leads must raise the format, beside nodes of the release.
	t.Run("format 4", func(t *testing.T) { upgradeUnderLoad(t, beforeFormat5, old) })
}

// TestGoingBackWithOffsiteCopy lets the previous release and this version take turns on one file
// system and its off-site copy. Each must also restore the points of the other.
func TestGoingBackWithOffsiteCopy(t *testing.T) {
	old := buildRelease(t, newestRelease)
	b, n := startBucket(t), newNode(t)
	running, other := old, os.Getenv("WAKEFS_BIN")
	n.bin = running
	n.start()
	b.receive(n)
	var files []string
	for i, end := range []func(){n.stop, n.kill, n.kill, n.stop} {
		end()
		running, other = other, running
		n.bin = running
		n.start()
		files = append(files, n.writeBlocks(fmt.Sprint("turn", i, "-"))...)
		n.readBlocks(files)
		n.ok("fsck")
		n.ok("offsite", "sync")

		back := newNode(t)
		back.bin = other
		b.script("%s restore --offsite %s --browse --data %s", other, b.recovery, back.data)
		back.start()
		back.readBlocks(files)
		back.stop()
	}
}

// buildRelease returns the program of a release: that in WAKEFS_RELEASE_BIN_COMMIT, or a new build.
func buildRelease(t *testing.T, release string) string {
	if bin := os.Getenv("WAKEFS_RELEASE_BIN_" + release); bin != "" {
		return bin
	}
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

// TestPreviousReleaseJoins lets a node and a mount of the previous release join this version.
func TestPreviousReleaseJoins(t *testing.T) {
	old := buildRelease(t, newestRelease)
	first := startNode(t, "--disks", "1", "--listen", testkit.Addr(t))
	files := first.writeBlocks("first")

	second := newNode(t, "--disks", "1", "--listen", testkit.Addr(t), "--join", first.listen(), "--token", nodeToken(first))
	client := newNode(t, "--token", strings.TrimSpace(first.ok("token", "add", "--all-files")), "--state", t.TempDir())
	client.at = first.listen()
	for i, n := range []*testNode{second, client} {
		n.bin = old
		n.start()
		n.readBlocks(files)
		files = append(files, n.writeBlocks(fmt.Sprint("old", i, "-"))...)
	}
	first.readBlocks(files)
	first.ok("fsck")
}
