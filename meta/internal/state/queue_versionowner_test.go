package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A version records whose function it was, but not while earlier releases may apply the same log.
func TestOwnerOfVersion(t *testing.T) {
	w := &world{t: t, v: kv.NewMem(), m: NewMachine()}
	w.must(Format(w.v, 1))
	put := func(version string, uid uint32, source string) fs.Op {
		tr := fs.Trigger{Name: "f", Version: version, Owner: fs.Cred{UID: uid}}
		return &fs.PutTrigger{Trigger: tr, Source: []byte(source)}
	}
	for i, op := range []fs.Op{put("old", 7, "x"), &fs.Upgrade{}, put("new", 7, "y"), put("new", 8, "")} {
		_, err := w.apply(&fs.Tx{Time: int64(2 + i), Ops: []fs.Op{op}})
		w.must(err)
	}
	list, err := TriggerVersions(w.v, "f")
	w.must(err)
	if len(list) != 2 || !list[0].HasOwner || list[0].Owner != 7 || list[1].HasOwner {
		t.Errorf("the versions: %+v", list)
	}
}
