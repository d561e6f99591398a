package userfs

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestRestoreKeepsLaterRestrictions(t *testing.T) {
	ctx := t.Context()
	a := newAlbum(t, "/album/same", "/album/changed")
	_, err := a.Files.Meta().Propose(ctx, &fs.Tx{Ops: []fs.Op{&fs.Snapshot{Name: "s"}}}, fs.Committed)
	a.must(err)
	a.must(a.SetPermissions(ctx, "/album/changed", 0o640, nil))

	want := map[string]uint32{"same": 0o644, "changed": 0o640}
	for name, mode := range want {
		a.must(a.Restore(ctx, Past+"/s/album/"+name, "/album/old-"+name, false))
		got, err := a.Stat(ctx, "/album/old-"+name)
		a.must(err)
		if got.Mode&fs.ModePerm != mode {
			t.Errorf("%s has the mode %o, want %o", name, got.Mode, mode)
		}
	}
}
