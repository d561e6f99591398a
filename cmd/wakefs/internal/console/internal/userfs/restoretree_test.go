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

// An album is a file system in memory, on which a rival can act before each step of the console.
type album struct {
	*FS
	t         *testing.T
	overtaken *overtakenMeta
}

func newAlbum(t *testing.T, files ...string) *album {
	a := &album{t: t}
	var ticks atomic.Int64
	clock := func() int64 { return 1e18 + ticks.Add(1e12) } // files age enough for the trash
	node, err := meta.Memory(meta.Options{Clock: clock, History: true})
	a.must(err)
	t.Cleanup(func() { a.must(node.Close()) })
	session, err := node.OpenSession(t.Context(), "test")
	a.must(err)
	a.overtaken = &overtakenMeta{Meta: session, rival: func() {}}
	c := client.New(client.Options{Meta: a.overtaken, Stripes: client.NewStripes(session, nil, 1), Clock: clock})
	a.FS = &FS{Files: c, Clock: clock, WithTimeout: context.WithCancel}
	for _, p := range files {
		a.provide(0, p)
	}
	return a
}

func (a *album) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

func (a *album) has(p string) bool {
	_, err := a.Files.Resolve(a.t.Context(), p, false)
	return err == nil
}

// provide creates a user's file and its folder, unless the file exists.
func (a *album) provide(uid uint32, p string) {
	if a.has(p) {
		return
	}
	ctx := a.t.Context()
	cred := &fs.Cred{UID: uid}
	dir, err := a.Files.MkdirAll(ctx, cred, path.Dir(p), 0o777)
	a.must(err)
	_, err = a.Files.SetAttr(ctx, &fs.Cred{}, &fs.SetAttr{Ino: dir.Ino, Set: fs.SetMode, Mode: 0o777})
	a.must(err)
	_, err = a.Files.Make(ctx, cred, &fs.Create{Parent: dir.Ino, Name: path.Base(p), Mode: fs.ModeRegular | 0o644})
	a.must(err)
}

// A deletion in a folder that is half restored renames the folder that the trash has for it.
func TestRestoreOutlastsADeletion(t *testing.T) {
	ctx := t.Context()
	photos := []string{"/album/day/a", "/album/day/b", "/album/c"}
	a := newAlbum(t, photos...)
	_, during, err := a.RemoveAll(ctx, []string{"/album"})
	a.must(err)
	kept, err := a.FindDeleted(ctx, []string{"/album"}, during)
	a.must(err)
	a.propose(&fs.SetAttr{Ino: fs.RootIno, Set: fs.SetMode, Mode: 0o777})
	a.Cred.UID = 7 // who has not deleted it, and so gets copies
	deleted := false
	a.overtaken.rival = func() {
		if !deleted && a.has(photos[0]) {
			deleted = true
			a.provide(0, "/album/day/scratch")
			_, _, err := a.RemoveAll(ctx, []string{"/album/day/scratch"})
			a.must(err)
		}
	}
	r, err := a.RestoreAll(ctx, []Choice{{kept[0], during}})
	a.must(err)
	if now, err := a.Stat(ctx, Trash+"/album"); err != nil || now.Ino == kept[0].Attr.Ino {
		t.Fatalf("the trash has not begun another folder: %v", err)
	}
	if r.Left != 0 || !a.has(photos[1]) || !a.has(photos[2]) {
		t.Errorf("the result is %+v", r)
	}
}

// A function that is always quicker than the console makes the results of each photo that is back.
func TestRestoreRacesAFunction(t *testing.T) {
	ctx := t.Context()
	a := newAlbum(t, "/old/a", "/old/a.text", "/old/thumbs/a")
	_, err := a.Files.Meta().Propose(ctx, &fs.Tx{Time: a.Clock(), Ops: []fs.Op{&fs.Snapshot{Name: "s"}}}, fs.Committed)
	a.must(err)
	a.overtaken.rival = func() {
		if a.has("/album/a") {
			a.provide(7, "/album/a.text")
			a.provide(7, "/album/thumbs/a")
		}
	}
	k, err := a.StatKept(ctx, Past+"/s/old")
	a.must(err)
	k.Former = "/album"
	r, err := a.RestoreAll(ctx, []Choice{{k, Always}})
	a.must(err)
	if r.Left != 0 || r.Entries() != 4 || r.Remade != 1 {
		t.Errorf("the result is %+v", r)
	}

	// What was there before is still reported, unless it is as in the snapshot.
	r, err = a.RestoreAll(ctx, []Choice{{k, Always}})
	a.must(err)
	if r.Left != 1 || r.Unchanged != 2 || r.Remade != 0 {
		t.Errorf("the second result is %+v", r)
	}
}
