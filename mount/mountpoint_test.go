package mount

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestCheck checks that each problem with a mount point is reported with a remedy.
func TestCheck(t *testing.T) {
	testkit.NeedFUSE(t)
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	empty := filepath.Join(dir, "empty")
	if err := os.Mkdir(empty, 0o755); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		filepath.Join(dir, "none"): "mkdir -p", file: "not a directory", dir: "not empty", "/proc": "umount", empty: "",
	} {
		err := (&Options{Dir: path}).Check()
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
}

func TestAdviceOnRefusal(t *testing.T) {
	for said, want := range map[string]string{
		"fusermount3: mount failed: Permission denied":                       "home folder",
		"fusermount3: mounting over filesystem type 0x01021997 is forbidden": "home folder",
		`exec: "fusermount3": executable file not found in $PATH`:            "fuse3",
	} {
		if got := adviseOnRefusal(errors.New(said)); !strings.Contains(got, want) {
			t.Errorf("%s: %s", said, got)
		}
	}
}
