package userfs

import (
	"context"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// olderLeader knows no acl.BarriersXattr.
type olderLeader struct{ fs.Meta }

func (m olderLeader) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	if name == acl.BarriersXattr {
		return nil, fs.KindNoAttr
	}
	return m.Meta.GetXattr(ctx, ino, name)
}

func TestOlderLeaderRestoresChangedFilesAsPrivate(t *testing.T) {
	for _, isOlder := range []bool{false, true} {
		ctx := t.Context()
		a := newAlbum(t, "/album/same", "/album/changed")
		if isOlder {
			a.overtaken.Meta = olderLeader{a.overtaken.Meta}
		}
		_, err := a.Files.Meta().Propose(ctx, &fs.Tx{Ops: []fs.Op{&fs.Snapshot{Name: "s"}}}, fs.Committed)
		a.must(err)
		a.must(a.SetPermissions(ctx, "/album/changed", 0o640, nil))

		want := map[string]uint32{"same": 0o644, "changed": 0o640}
		if isOlder {
			want["changed"] = 0o600
		}
		for name, mode := range want {
			a.must(a.Restore(ctx, Past+"/s/album/"+name, "/album/old-"+name, false))
			got, err := a.Stat(ctx, "/album/old-"+name)
			a.must(err)
			if got.Mode&fs.ModePerm != mode {
				t.Errorf("older leader: %v; %s has the mode %o, want %o", isOlder, name, got.Mode, mode)
			}
		}
	}
}
