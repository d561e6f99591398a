package segment

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/disk"
)

// TestShred reads the files through descriptors from before, and so sees what their blocks hold.
func TestShred(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	top := t.TempDir()
	t.Chdir(top)
	content := strings.Repeat("secret", 300_000)
	stored := []string{"disk/" + segmentName(1), "disk/index/1.sst", "disk/metadata/1/2.sst"}
	others := []string{"disk/notes.txt", "outside/linked", "outside/target"}
	open := map[string]*os.File{}
	for _, name := range slices.Concat(stored, others) {
		must(os.MkdirAll(filepath.Dir(name), 0o700))
		must(os.WriteFile(name, []byte(content), 0o600))
		f, err := os.Open(name)
		must(err)
		defer f.Close()
		open[name] = f
	}
	must(os.Link("disk/metadata/1/2.sst", "disk/metadata/twice"))
	must(os.Link("outside/linked", "disk/metadata/shared"))
	must(os.Symlink(top+"/outside/target", "disk/metadata/file"))
	must(os.Symlink(top+"/outside", "disk/metadata/folder"))
	dir, err := disk.OpenDir("disk")
	must(err)
	defer dir.Close()

	needed := errors.New("needed")
	if err := Shred(t.Context(), dir, func() error { return needed }); err != needed {
		t.Fatal(err)
	}
	for name := range open {
		if b, err := os.ReadFile(name); string(b) != content {
			t.Errorf("a refusal has changed %s: %v", name, err)
		}
	}

	must(Shred(t.Context(), dir, func() error { return nil }))
	for _, name := range stored {
		if b, err := io.ReadAll(open[name]); string(b) != strings.Repeat("\x00", len(content)) {
			t.Errorf("%s is not overwritten: %v", name, err)
		}
	}
	for _, name := range others {
		if b, err := os.ReadFile(name); string(b) != content {
			t.Errorf("%s has changed: %v", name, err)
		}
	}
	if left, _ := filepath.Glob("disk/*"); len(left) != 1 {
		t.Errorf("%q are left", left)
	}
}
