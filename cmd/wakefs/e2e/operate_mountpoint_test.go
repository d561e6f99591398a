package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestMountPointFirst checks that a bad mount point is reported before a node creates a file system
// or waits for other nodes.
func TestMountPointFirst(t *testing.T) {
	n := startNode(t, "--disks", "1")
	full := t.TempDir()
	if err := os.WriteFile(filepath.Join(full, "x"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for at, want := range map[string]string{n.mnt: "already a mount point", full: `is not empty (it has "x")`} {
		data := filepath.Join(t.TempDir(), "data")
		_, stderr, code := runWakefs(t, "up", "--data", data, "--mount", at)
		if code != exitFailed || !strings.Contains(stderr, want) {
			t.Errorf("at %s: exit %d\n%s", at, code, stderr)
		}
		if _, err := os.Stat(filepath.Join(data, "meta")); err == nil {
			t.Errorf("at %s it made a file system before", at)
		}
	}
	n.stop()
}
