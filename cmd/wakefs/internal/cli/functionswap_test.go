package cli

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/funcapi"
)

func TestUpgradeIntoIsOneStep(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, "f", name) }
	run := func(action funcapi.Action, globs, text string) error {
		main := "//wake:on arrive /in/*\n//wake:files " + globs + "\npackage main\n\n" +
			"import \"github.com/wakefs/wakefs/triggers/wake\"\n\n" +
			"func Handle(c *wake.Context, e wake.Event) error { return nil }\n"
		files := map[string]string{"f.go": main, "parts/a": text}
		_, err := installInto(t.Context(), dir, &funcapi.InstallRequest{Action: action, Name: "f", Files: files}, nil)
		return err
	}
	want := func(name, want string) {
		t.Helper()
		if got, err := os.ReadFile(at(name)); string(got) != want {
			t.Errorf("%s has %q, %v; want %q", name, got, err, want)
		}
	}
	must(run(funcapi.Install, "parts/a", "old"))
	must(errors.Join(os.WriteFile(at("parts/notes"), []byte("mine"), 0o600), os.Chmod(at(""), 0o750)))
	owner := os.Getuid()
	if owner == 0 {
		owner = 1001
		must(errors.Join(os.Chown(at(""), owner, owner), os.Chown(at("f.go"), owner, owner)))
	}

	if run(funcapi.Upgrade, "parts/*", "new") == nil {
		t.Error("the notes have become part of the function")
	}
	want("parts/a", "old")

	former, err := os.OpenRoot(at("")) // as a node that is reading the function
	must(err)
	defer former.Close()
	must(run(funcapi.Upgrade, "parts/a", "new"))
	if text, _ := former.ReadFile("parts/a"); string(text) == "new" {
		t.Error("a reader of the old version gets a file of the new one")
	}
	want("parts/a", "new")
	want("parts/notes", "mine")
	for _, name := range []string{"", "f.go"} {
		info, err := os.Stat(at(name))
		must(err)
		uid := int(info.Sys().(*syscall.Stat_t).Uid)
		if uid != owner || info.IsDir() && info.Mode().Perm() != 0o750 {
			t.Errorf("%s belongs to user %d, with the mode %v", at(name), uid, info.Mode())
		}
	}
	if left, err := os.ReadDir(dir); len(left) != 1 {
		t.Errorf("left: %v, %v", left, err)
	}
}
