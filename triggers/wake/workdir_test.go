package wake_test

import (
	"errors"
	"maps"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestFolderLeavesTheWorkFolder(t *testing.T) {
	w := waketest.New(t, nil)
	dir := w.TempDir() + "/pages"
	w.Write(dir+"/sub/a", "a")
	if err := errors.Join(w.Mkdir(dir+"/empty"), w.Rename(dir, "/out/new/pages")); err != nil {
		t.Fatal(err)
	}

	want := map[string]string{"/out/new/pages/sub/a": "a"}
	if !maps.Equal(w.Files(), want) || !w.Exists("/out/new/pages/empty") || w.Exists(dir) {
		t.Errorf("the files are %q", w.Files())
	}
}
