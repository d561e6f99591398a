package userfs

import (
	"context"
	"path"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta"
)

// A function that is always quicker than the console makes the results of each photo that is back.
func TestRestoreRacesAFunction(t *testing.T) {
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var ticks atomic.Int64
	clock := func() int64 { return 1e18 + ticks.Add(1) }
	node, err := meta.Memory(meta.Options{Clock: clock, History: true})
	must(err)
	defer func() { must(node.Close()) }()
	session, err := node.OpenSession(ctx, "test")
	must(err)
	reader, err := fs.AsObjectReader(session)
	must(err)
	overtaken := &overtakenMeta{Meta: session, ObjectReader: reader}
	files := client.New(client.Options{Meta: overtaken, Stripes: client.NewStripes(session, nil, 1), Clock: clock})
	provide := func(uid uint32, p string) {
		if _, err := files.Resolve(ctx, p, false); err == nil {
			return
		}
		cred := &fs.Cred{UID: uid}
		dir, err := files.MkdirAll(ctx, cred, path.Dir(p), 0o777)
		must(err)
		_, err = files.SetAttr(ctx, &fs.Cred{}, &fs.SetAttr{Ino: dir.Ino, Set: fs.SetMode, Mode: 0o777})
		must(err)
		_, err = files.Make(ctx, cred, &fs.Create{Parent: dir.Ino, Name: path.Base(p), Mode: fs.ModeRegular | 0o644})
		must(err)
	}
	for _, p := range []string{"/old/a", "/old/a.text", "/old/thumbs/a"} {
		provide(0, p)
	}
	_, err = session.Propose(ctx, &fs.Tx{Time: clock(), Ops: []fs.Op{&fs.Snapshot{Name: "s"}}}, fs.Committed)
	must(err)
	overtaken.rival = func() {
		if _, err := files.Resolve(ctx, "/album/a", false); err == nil {
			provide(7, "/album/a.text")
			provide(7, "/album/thumbs/a")
		}
	}
	u := &FS{Files: files, Clock: clock, WithTimeout: context.WithCancel}
	k, err := u.StatKept(ctx, Past+"/s/old")
	must(err)
	k.Former = "/album"
	r, err := u.RestoreAll(ctx, []Choice{{k, Always}})
	must(err)
	if r.Left != 0 || r.Entries() != 4 || r.Remade != 1 {
		t.Errorf("the result is %+v", r)
	}

	// What was there before is still reported.
	r, err = u.RestoreAll(ctx, []Choice{{k, Always}})
	must(err)
	if r.Left != 3 || r.Remade != 0 {
		t.Errorf("the second result is %+v", r)
	}
}
