package state

import (
	"maps"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

func TestEachIDFindsThePastToo(t *testing.T) {
	w := newWorld(t)
	w.do(&fs.SetHistory{Mode: fs.HistoryOn})
	dir := w.ino
	w.do(&fs.Create{Parent: fs.RootIno, Name: "d", Ino: dir, Mode: fs.ModeDir | 0o755})
	give := func(first uint32) {
		access := acl.FromMode(0o755).With(acl.Entry{Tag: acl.NamedUser, ID: first + 2})
		inherited := acl.FromMode(0o755).With(acl.Entry{Tag: acl.NamedGroup, ID: first + 3})
		w.do(&fs.SetAttr{Ino: dir, Set: fs.SetUID | fs.SetGID, UID: first, GID: first + 1},
			&fs.SetXattr{Ino: dir, Name: acl.Access, Value: access.Bytes()},
			&fs.SetXattr{Ino: dir, Name: acl.Default, Value: inherited.Bytes()},
			&fs.SetXattr{Ino: dir, Name: "user.note", Value: []byte("no ACL")})
	}

	give(10) // only the trash keeps these, without the default ACL
	w.do(&fs.Create{Parent: dir, Name: "f", Ino: dir + 1, Mode: fs.ModeSymlink, Target: "x"})
	w.do(&fs.Unlink{Parent: dir, Name: "f"})
	give(20)
	w.do(&fs.Snapshot{Name: "s"})
	give(30)

	found := map[uint32]bool{}
	w.must(EachID(w.v, func(id uint32) { found[id] = true }))
	want := []uint32{0, 10, 11, 12, 20, 21, 22, 23, 30, 31, 32, 33}
	if got := slices.Sorted(maps.Keys(found)); !slices.Equal(got, want) {
		t.Errorf("the IDs are %v, want %v", got, want)
	}
}
