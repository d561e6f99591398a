package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

func newUpgradedWorld(t testing.TB) *world {
	w := newHistoryWorld(t)
	w.do(&fs.Upgrade{})
	return w
}

func (w *world) reapAll() {
	orphans, err := Orphans(w.v, 0, 1000)
	w.must(err)
	for _, ino := range orphans {
		w.do(&fs.Reap{Ino: ino, Max: 1000})
	}
}

// releaseRecords lets all undo records expire.
func (w *world) releaseRecords() {
	var records []fs.TxNum
	w.must(EachHold(w.v, 0, w.history().TxNum, false, func(h *Hold) bool {
		if !h.IsSnapshot() {
			records = append(records, h.Num)
		}
		return true
	}))
	for _, num := range records {
		w.do(&fs.Release{Hold: num})
	}
	w.trimAll()
}

// mayRead reports whether a user can walk to a file in the past and read it. It asks as a mount
// does.
func (w *world) mayRead(uid uint32, names ...string) bool {
	w.t.Helper()
	user, at := fs.Cred{UID: uid, GID: uid}, w.attr(fs.PastIno)
	permitted := func(a fs.Attr, mask uint32) bool {
		err := Access(w.v, &a, &user, mask)
		if _, asked := GetXattr(w.v, a.Ino, fs.AccessXattr(&user, mask)); fs.KindOf(asked) != fs.KindOf(err) {
			w.t.Errorf("Access says %v, and the query %v", err, asked)
		}
		return err == nil
	}
	for _, name := range names {
		if !permitted(at, MayExec) {
			return false
		}
		var err error
		at, err = Lookup(w.v, at.Ino, name)
		w.must(err)
	}
	return permitted(at, MayRead)
}

// TestThePastStaysClosed closes a public file in various ways. Its copy in a snapshot must stay
// closed while it is an orphan, when it has been reaped, and when the trash has lost it.
func TestThePastStaysClosed(t *testing.T) {
	const owner, other = 5, 7
	var w *world
	var pub, closed, open, f fs.Ino
	chmod := func(ino fs.Ino, mode uint32) { w.do(&fs.SetAttr{Ino: ino, Set: fs.SetMode, Mode: mode}) }
	move := func(from fs.Ino, name string, to fs.Ino) {
		w.do(&fs.Rename{Parent: from, Name: name, NewParent: to, NewName: name})
	}
	remove := func(dir fs.Ino, name string) { w.do(&fs.Unlink{Parent: dir, Name: name, Dir: name != "f"}) }
	save := func(mode uint32) fs.Ino {
		saved := w.create(pub, "tmp", fs.ModeRegular|mode).Ino
		w.do(&fs.Rename{Parent: pub, Name: "tmp", NewParent: pub, NewName: "f"})
		return saved
	}
	rename := func(name, newName string) {
		w.do(&fs.Rename{Parent: pub, Name: name, NewParent: pub, NewName: newName})
	}
	saveWithBackup := func() fs.Ino {
		w.cred.Process++
		rename("f", "f~")
		saved := w.file(pub, "f")
		w.do(&fs.Unlink{Parent: pub, Name: "f~"})
		return saved
	}
	for _, c := range []struct {
		what     string
		readable bool
		do       func()
	}{
		{"deleted", true, func() { remove(pub, "f") }},
		{"saved", true, func() { save(0o644) }},
		{"moved to an open folder", true, func() { move(pub, "f", open) }},
		{"linked into a closed folder", true, func() { w.do(&fs.Link{Ino: f, Parent: closed, Name: "f"}) }},
		{"closed, opened and deleted", true, func() { chmod(f, 0o600); chmod(f, 0o644); remove(pub, "f") }},
		{"closed and deleted", false, func() { chmod(f, 0o600); remove(pub, "f") }},
		{"closed and saved", false, func() { chmod(f, 0o600); save(0o600) }},
		{"saved and closed", false, func() { chmod(save(0o644), 0o600) }},
		{"saved three times", true, func() { save(0o644); saveWithBackup(); save(0o644) }},
		{"saved three times and closed", false, func() { save(0o644); saveWithBackup(); chmod(save(0o644), 0o600) }},
		{"saved and moved to a closed folder", false, func() { save(0o644); move(pub, "f", closed) }},
		{"saved with a backup and moved", false, func() { saveWithBackup(); move(pub, "f", closed) }},
		{"saved, renamed and closed", false, func() { chmod(save(0o644), 0o600); rename("f", "g") }},
		{"renamed, saved and closed", false, func() {
			rename("f", "g")
			w.create(pub, "tmp", fs.ModeRegular|0o600)
			rename("tmp", "g")
		}},
		{"saved, closed and deleted", false, func() { chmod(save(0o644), 0o600); remove(pub, "f") }},
		{"saved and moved, and its name used again", false, func() { save(0o644); move(pub, "f", closed); w.file(pub, "f") }},
		{"saved and closed, and another user moves a public file over it", false, func() {
			chmod(save(0o644), 0o600)
			w.file(pub, "public")
			w.cred = fs.Cred{UID: other, GID: other}
			rename("public", "f")
		}},
		{"moved to a closed folder", false, func() { move(pub, "f", closed) }},
		{"moved to a folder that is closed later", false, func() { move(pub, "f", open); chmod(open, 0o700) }},
		{"its folder is moved to a closed one", false, func() { move(fs.RootIno, "pub", closed) }},
		{"its folder is closed and deleted", false, func() { chmod(pub, 0o700); remove(pub, "f"); remove(fs.RootIno, "pub") }},
		{"moved below a closed folder and deleted with it", false, func() {
			sub := w.mkdir(closed, "sub")
			move(pub, "f", sub)
			remove(sub, "f")
			remove(closed, "sub")
			remove(fs.RootIno, "closed")
		}},
	} {
		w = newUpgradedWorld(t)
		w.cred = fs.Cred{UID: owner, GID: owner}
		pub, open = w.mkdir(fs.RootIno, "pub"), w.mkdir(fs.RootIno, "open")
		closed, f = w.create(fs.RootIno, "closed", fs.ModeDir|0o700).Ino, w.file(pub, "f")
		snapshot := fs.TxNum(w.do(&fs.Snapshot{Name: "s"}).Ops[0].ID)
		w.now += minAge
		for i, step := range []func(){c.do, w.reapAll, w.releaseRecords} {
			step()
			if got := w.mayRead(other, "s", "pub", "f"); got != c.readable || !w.mayRead(owner, "s", "pub", "f") {
				t.Errorf("%s, step %d: others may read it: %v, or its owner may not", c.what, i, got)
			}
			w.check()
		}
		w.do(&fs.Release{Hold: snapshot})
		w.trimAll()
		w.check() // finds rights that are left over
	}
}

// TestSavedFileIsDeleted checks that the newest version in the trash stands for the earlier ones.
func TestSavedFileIsDeleted(t *testing.T) {
	const owner, other = 5, 7
	for _, withFolder := range []bool{false, true} {
		w := newUpgradedWorld(t)
		w.cred = fs.Cred{UID: owner, GID: owner}
		pub := w.mkdir(fs.RootIno, "pub")
		w.file(pub, "f")
		w.do(&fs.Snapshot{Name: "s"})
		w.now += minAge
		w.file(pub, "tmp")
		w.do(&fs.Rename{Parent: pub, Name: "tmp", NewParent: pub, NewName: "f"})
		w.now += minAge
		w.do(&fs.Unlink{Parent: pub, Name: "f"})
		if withFolder {
			w.do(&fs.Unlink{Parent: fs.RootIno, Name: "pub", Dir: true})
		}
		w.reapAll()
		if !w.mayRead(other, "s", "pub", "f") {
			t.Errorf("with its folder: %v: others may not read the first version", withFolder)
		}
		w.releaseRecords()
		if w.mayRead(other, "s", "pub", "f") {
			t.Errorf("with its folder: %v: others may read it, though its last rights are unknown", withFolder)
		}
	}
}

// TestAnEditorsBackupFollowsTheFile saves a file as Emacs does. Another process removes the backup,
// and then the file is closed.
func TestAnEditorsBackupFollowsTheFile(t *testing.T) {
	w := newUpgradedWorld(t)
	w.file(fs.RootIno, "f")
	w.now += minAge
	w.do(&fs.Rename{Parent: fs.RootIno, Name: "f", NewParent: fs.RootIno, NewName: "f~"})
	saved := w.file(fs.RootIno, "f")
	w.cred.Process++
	w.do(&fs.Unlink{Parent: fs.RootIno, Name: "f~"})
	before := w.mayRead(7, fs.TrashName, "f~")
	w.do(&fs.SetAttr{Ino: saved, Set: fs.SetMode, Mode: 0o600})
	after := w.mayRead(7, fs.TrashName, "f~")
	if !before || after {
		t.Errorf("the backup is readable before: %v, and after: %v", before, after)
	}
}

// TestCloneFromThePastFollowsTheFormat clones a file that was closed and then deleted. Nodes of
// release 0.3.0 apply that Tx, so all must until the upgrade.
func TestCloneFromThePastFollowsTheFormat(t *testing.T) {
	for _, upgraded := range []bool{false, true} {
		w := newHistoryWorld(t)
		if upgraded {
			w.do(&fs.Upgrade{})
		}
		f := w.file(fs.RootIno, "f")
		w.do(&fs.Commit{Ino: f, Extents: []fs.Extent{{Len: 1, Inline: []byte("x")}}})
		w.do(&fs.Snapshot{Name: "s"})
		w.now += minAge
		w.do(&fs.SetAttr{Ino: f, Set: fs.SetMode, Mode: 0o600})
		w.do(&fs.Unlink{Parent: fs.RootIno, Name: "f"})
		past, err := ResolveFrom(w.v, fs.PastIno, "s/f")
		w.must(err)
		other := fs.Cred{UID: 7, GID: 7}
		w.cred = other
		clone := &fs.Clone{Src: past.Ino, Dst: w.file(fs.RootIno, "copy"), Len: 1}
		_, _, err = new(Machine).Run(kv.NewOverlay(w.v), &fs.Tx{Time: w.now, Cred: other, Check: true, Ops: []fs.Op{clone}})
		refused := fs.KindOf(err) == fs.KindAccess
		if refused != upgraded || err != nil && !refused {
			t.Errorf("upgraded: %v; the clone ends with %v", upgraded, err)
		}
	}
}

// TestTheTrashFollowsItsFolder deletes a file, and then closes the folder that it was in.
func TestTheTrashFollowsItsFolder(t *testing.T) {
	for what, hide := range map[string]func(w *world, dir fs.Ino){
		"moved": func(w *world, _ fs.Ino) {
			closed := w.create(fs.RootIno, "closed", fs.ModeDir|0o700).Ino
			w.do(&fs.Rename{Parent: fs.RootIno, Name: "d", NewParent: closed, NewName: "d"})
		},
		"closed and removed while history is paused": func(w *world, dir fs.Ino) {
			w.do(&fs.SetHistory{Mode: fs.HistoryPaused, From: fs.HistoryOn})
			w.do(&fs.SetAttr{Ino: dir, Set: fs.SetMode, Mode: 0o700})
			w.do(&fs.Unlink{Parent: fs.RootIno, Name: "d", Dir: true})
			w.reapAll()
		},
	} {
		w := newUpgradedWorld(t)
		dir := w.mkdir(fs.RootIno, "d")
		w.file(dir, "f")
		w.now += minAge
		w.do(&fs.Unlink{Parent: dir, Name: "f"})
		before := w.mayRead(7, fs.TrashName, "d", "f")
		hide(w, dir)
		if after := w.mayRead(7, fs.TrashName, "d", "f"); !before || after {
			t.Errorf("%s: readable before: %v, and after: %v", what, before, after)
		}
	}
}
