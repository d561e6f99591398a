package install

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
)

func TestLabelRemembersItsOwner(t *testing.T) {
	w := newWorld(t)
	apply := func(name, label string, owner *fs.Cred) uint32 {
		files, err := Rename(version(""), "f", name)
		must(t, err)
		w.live = nil
		must(t, w.run(funcapi.InstallRequest{Action: funcapi.Apply, Name: name, Files: files, Lock: funcapi.Lock{Label: label}, Owner: owner}))
		a, err := w.files.Resolve(t.Context(), absolute(ScriptPath(name)), false)
		must(t, err)
		return a.UID
	}
	apply("first", "shop", &ada)
	later := apply("later", "shop", nil)
	other := apply("other", "office", nil)
	if later != ada.UID || other != 0 {
		t.Errorf("a function that is added to the label belongs to user %d, and one of another to %d", later, other)
	}
}

func TestInstallIntoFolderThatWasLeft(t *testing.T) {
	w := newWorld(t)
	w.make(root, "/triggers/f", fs.ModeDir|0o755, "")
	w.write(root, "/triggers/f/NOTES", "")
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Install, Files: version("")}))
	w.expect("f:0:755 [NOTES:0:644 f.go:0:644 f.lock:0:644]")

	w = newWorld(t)
	w.make(bob, "/triggers/f", fs.ModeDir|0o755, "")
	w.refused(funcapi.InstallRequest{Action: funcapi.Install, Files: version("")}, "exists")
}
