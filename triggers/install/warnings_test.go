package install

import (
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/script"
)

func TestOwnerWhoCannotWrite(t *testing.T) {
	w := newWorld(t)
	w.make(root, "/open", fs.ModeDir|0o777, "")
	w.make(root, "/closed", fs.ModeDir|0o755, "")
	plan := &Plan{Plan: funcapi.Plan{Name: "f"}, Spec: &script.Spec{Write: []string{"/open", "/open/a/b", "/state/f", "/closed", "/new/a"}}}

	got := w.in.Warnings(t.Context(), &funcapi.InstallRequest{Owner: &ada}, plan)
	if !slices.EqualFunc(got, []string{"cannot write in /closed", "cannot create /new/a"}, strings.Contains) {
		t.Errorf("%q", got)
	}
	if _, err := w.files.Resolve(t.Context(), "/open/.wakefs-probe", false); err == nil {
		t.Error("the check has left a folder")
	}
}
