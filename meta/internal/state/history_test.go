package state

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

func newHistoryWorld(t testing.TB) *world {
	w := newWorld(t)
	w.do(&fs.SetHistory{Mode: fs.HistoryOn, MinAge: minAge})
	return w
}

func inlineCommit(ino fs.Ino, off int64, data string) *fs.Commit {
	return &fs.Commit{Ino: ino, Extents: []fs.Extent{{Off: off, Len: int64(len(data)), Inline: []byte(data)}}, Close: true}
}

// TestHistoryKeepsNoMoreThanItMust packs a small file under a snapshot, and reaps one that had no
// name at its time.
func TestHistoryKeepsNoMoreThanItMust(t *testing.T) {
	w := newHistoryWorld(t)
	f, g := w.file(fs.RootIno, "f"), w.file(fs.RootIno, "g")
	w.do(inlineCommit(f, 0, "abc"), inlineCommit(g, 0, "abc"), &fs.Unlink{Parent: fs.RootIno, Name: "g"})
	w.do(&fs.Snapshot{Name: "s"})
	changed := w.history().Changed
	w.do(&fs.Relocate{
		Ino: f, IfData: w.attr(f).DataVersion,
		Extents: []fs.Extent{{Len: 3, PG: 1, Stripe: w.str, StripeLen: 3}}, Stripes: []fs.Stripe{{ID: w.str, PG: 1, Len: 3}},
	})
	w.do(&fs.Reap{Ino: g, Max: 9})
	if h := w.history(); h.Images != 0 || h.Records != 0 || h.Changed != changed {
		t.Errorf("%+v", h)
	}
}

// TestWhatGoesToTheTrash lists the changes by programs that make an undo record.
func TestWhatGoesToTheTrash(t *testing.T) {
	var dir, f fs.Ino
	remove := func() fs.Op { return &fs.Unlink{Parent: dir, Name: "f"} }
	empty := func() fs.Op { return &fs.SetAttr{Ino: f, Set: fs.SetSize} }
	flag := func(ino *fs.Ino) func(*world) {
		return func(w *world) { w.do(&fs.SetAttr{Ino: *ino, Set: fs.SetFlags, Flags: fs.NoDump}) }
	}
	mode := func(m fs.HistoryMode) func(*world) {
		return func(w *world) { w.do(&fs.SetHistory{Mode: m, From: fs.HistoryOn}) }
	}
	for _, c := range []struct {
		what   string
		age    int64
		before func(*world)
		op     func() fs.Op
		kept   bool
	}{
		{"removed", minAge, nil, remove, true},
		{"removed while young", minAge / 2, nil, remove, false},
		{"emptied", minAge, nil, empty, true},
		{"emptied again at once", minAge, func(w *world) { w.do(empty(), inlineCommit(f, 0, "x")) }, empty, false},
		{"overwritten in place", minAge, nil, func() fs.Op { return inlineCommit(f, 0, "x") }, false},
		{"renamed", minAge, nil, func() fs.Op { return &fs.Rename{Parent: dir, Name: "f", NewParent: dir, NewName: "g"} }, false},
		{
			"replaced", minAge, func(w *world) { w.file(dir, "g") },
			func() fs.Op { return &fs.Rename{Parent: dir, Name: "g", NewParent: dir, NewName: "f"} }, true,
		},
		{"flagged", minAge, flag(&f), remove, false},
		{"in a flagged folder", minAge, flag(&dir), remove, false},
		{"history is paused", minAge, mode(fs.HistoryPaused), remove, false},
		{"history is off", minAge, mode(fs.HistoryOff), remove, false},
	} {
		w := newHistoryWorld(t)
		dir = w.mkdir(fs.RootIno, "d")
		f = w.file(dir, "f")
		w.do(inlineCommit(f, 0, "abc"))
		w.now += c.age
		if c.before != nil {
			c.before(w)
		}
		records := w.history().Records
		w.do(c.op())
		if kept := w.history().Records > records; kept != c.kept {
			t.Errorf("%s: kept is %v", c.what, kept)
		}
		w.check()
	}
}

// TestTrashNames checks how the trash shows several files and folders of one name, also of the
// greatest length.
func TestTrashNames(t *testing.T) {
	for _, name := range []string{"x", strings.Repeat("x", fs.MaxName)} {
		w := newHistoryWorld(t)
		var files []fs.Ino
		for range 2 {
			dir := w.mkdir(fs.RootIno, name)
			for range 2 {
				files = append(files, w.file(dir, name))
				w.now += minAge
				w.do(&fs.Unlink{Parent: dir, Name: name})
			}
			w.do(&fs.Unlink{Parent: fs.RootIno, Name: name, Dir: true})
		}
		was := func(ino fs.Ino) fs.Ino {
			p, err := GetProvenance(w.v, ino)
			w.must(err)
			return p.Ino
		}
		if list, err := ReadDir(w.v, fs.TrashIno, "", 9); err != nil || len(list) != 2 {
			t.Fatalf("the trash has %+v, %v; want both folders", list, err)
		}
		if got := was(w.resolve("/.past/deleted/" + name + "/" + name)); got != files[3] {
			t.Errorf("the plain name is inode %d, want the newest, %d", got, files[3])
		}
		kept, err := KeptAt(w.v, "/"+name+"/"+name, 9)
		if err != nil || len(kept) != len(files) {
			t.Fatal(kept, err)
		}
		for i, k := range kept {
			path, err := Path(w.v, k.Ino)
			w.must(err)
			if got := was(w.resolve(path)); got != files[3-i] {
				t.Errorf("%s is inode %d, want %d", path, got, files[3-i])
			}
		}
		w.check()
	}
}

// TestAccessToThePast checks that the past needs the permissions of then and of now, and is
// read-only.
func TestAccessToThePast(t *testing.T) {
	for _, c := range []struct {
		then, now uint32 // 0 for now: the file is deleted
		want      fs.Kind
	}{
		{0o644, 0o644, fs.KindLast}, {0o644, 0o604, fs.KindLast}, {0o644, 0, fs.KindLast},
		{0o644, 0o600, fs.KindAccess}, {0o600, 0o644, fs.KindAccess}, {0o600, 0, fs.KindAccess},
	} {
		w := newHistoryWorld(t)
		f, dst := w.create(fs.RootIno, "f", fs.ModeRegular|c.then).Ino, w.create(fs.RootIno, "g", fs.ModeRegular|0o666).Ino
		w.do(&fs.Snapshot{Name: "s"})
		if c.now == 0 {
			w.do(&fs.Unlink{Parent: fs.RootIno, Name: "f"})
		} else {
			w.do(&fs.SetAttr{Ino: f, Set: fs.SetMode, Mode: c.now})
		}
		old, user := w.attr(w.resolve("/.past/s/f")), fs.Cred{UID: 7, GID: 7}
		tx := w.tx(&fs.Clone{Src: old.Ino, Dst: dst})
		tx.Cred, tx.Check = user, true
		_, cloned := w.apply(tx)
		if err := Access(w.v, &old, &user, MayRead); fs.KindOf(err) != c.want || fs.KindOf(cloned) != c.want {
			t.Errorf("%o then and %o now: reading %v, cloning %v", c.then, c.now, err, cloned)
		}
		w.fails(fs.KindReadOnly, &fs.SetAttr{Ino: old.Ino, Set: fs.SetMode})
		w.fails(fs.KindReadOnly, &fs.Link{Ino: old.Ino, Parent: fs.RootIno, Name: "l"})
	}
}

// TestLargeFilesTakeBoundedTxs truncates, restores, clones, punches and reaps a file of many inline
// extents under a snapshot. Each must take several Txs of bounded size, and give the right file.
func TestLargeFilesTakeBoundedTxs(t *testing.T) {
	const extents, each = 700, 4 << 10
	w := newHistoryWorld(t)
	f, g := w.file(fs.RootIno, "f"), w.file(fs.RootIno, "g")
	for i := range int64(extents) {
		w.do(inlineCommit(f, i*each, fmt.Sprintf("%*d", each, i)))
	}
	w.do(&fs.Snapshot{Name: "s"})
	w.now += minAge
	repeat := func(what string, ino fs.Ino, wantUsed int64, next func(last *fs.OpResult) fs.Op) {
		t.Helper()
		steps := 0
		for last := (*fs.OpResult)(nil); last == nil || last.ID|last.ID2 != 0 && (what != "undo" || last.ID == 0); steps++ {
			o := kv.NewOverlay(w.v)
			res, _, err := w.m.Run(o, w.tx(next(last)))
			w.must(err)
			if o.Size() > 5*stepBytes/2 {
				t.Errorf("a step of the %s changes %d bytes", what, o.Size())
			}
			o.Flush(w.v)
			last = &res.Ops[0]
		}
		if a, err := GetAttr(w.v, ino); steps < 3 || a.Used != wantUsed || err != nil && what != "reaping" {
			t.Errorf("the %s took %d steps and left %d bytes, %v", what, steps, a.Used, err)
		}
	}
	left := func(last *fs.OpResult) int64 {
		if last == nil {
			return extents * each
		}
		return int64(last.ID)
	}
	record := w.history().TxNum + 1
	repeat("truncation", f, 0, func(last *fs.OpResult) fs.Op {
		if last == nil {
			return &fs.SetAttr{Ino: f, Set: fs.SetSize | fs.SetStep}
		}
		return &fs.SetAttr{Ino: f, Set: fs.SetSize | fs.SetStep | fs.SetResume}
	})
	repeat("undo", f, extents*each, func(*fs.OpResult) fs.Op { return &fs.Undo{Record: record} })
	repeat("clone", g, extents*each, func(last *fs.OpResult) fs.Op {
		done := extents*each - left(last)
		return &fs.Clone{Src: f, SrcOff: done, Dst: g, DstOff: done, Len: left(last), Step: true}
	})
	_, list, err := Extents(w.v, g, 0, extents*each)
	for i := range list {
		if string(list[i].Inline) != fmt.Sprintf("%*d", each, i) || list[i].Off != int64(i)*each {
			err = errors.Join(err, fmt.Errorf("extent %d is wrong", i))
		}
	}
	w.must(err)
	w.do(&fs.Snapshot{Name: "t"})
	repeat("punch", g, 0, func(last *fs.OpResult) fs.Op {
		return &fs.Punch{Ino: g, Off: extents*each - left(last), Len: left(last), Step: true}
	})
	w.do(&fs.Unlink{Parent: fs.RootIno, Name: "f"})
	repeat("reaping", f, 0, func(*fs.OpResult) fs.Op { return &fs.Reap{Ino: f, Max: extents} })
	w.check()
}

// TestUndoWakesOthers checks that a file that an undo brings back arrives, for all but the function
// that removed it.
func TestUndoWakesOthers(t *testing.T) {
	w := newHistoryWorld(t)
	w.trigger("faulty", fs.EventArrive, "/*")
	w.trigger("other", fs.EventArrive, "/*")
	f := w.file(fs.RootIno, "f")
	w.do(inlineCommit(f, 0, "abc"))
	w.do(&fs.Unlink{Parent: fs.RootIno, Name: "f"}, &fs.Ack{ID: 1})
	record := w.history().TxNum
	w.do(&fs.Reap{Ino: f, Max: 9}, &fs.Ack{ID: 2})
	w.do(&fs.Undo{Record: record})
	if list, _ := Waiting(w.v, "", 0, 9); len(list) != 1 || list[0].Trigger != "other" || list[0].Event.Ino != f {
		t.Fatalf("%+v", list)
	}
}

// TestRepairKeepsSnapshots loses a name and miscounts a stripe. The repair must not show in a
// snapshot.
func TestRepairKeepsSnapshots(t *testing.T) {
	w := newHistoryWorld(t)
	f := w.file(fs.RootIno, "f")
	w.do(&fs.Commit{
		Ino: f, Extents: []fs.Extent{{Len: 3, PG: 1, Stripe: w.str, StripeLen: 3}}, Stripes: []fs.Stripe{{ID: w.str, PG: 1, Len: 3}},
	})
	w.do(&fs.Snapshot{Name: "s"})
	w.do(&fs.Punch{Ino: f, Len: 3}, &fs.Rename{Parent: fs.RootIno, Name: "f", NewParent: fs.RootIno, NewName: "g"})
	w.do(&fs.Snapshot{Name: "t"})
	seen := func() string {
		s, err := ReadDir(w.v, w.resolve("/.past/s"), "", 9)
		w.must(err)
		file := w.attr(w.resolve("/.past/t")&^maxIno | f)
		s[0].Attr.Now, file.Now = 0, 0 // the repair moves the present file to /lost+found
		return fmt.Sprint(s, w.attr(w.resolve("/.past/t")), file)
	}
	want := seen()
	w.v.Delete(keyName(nil, tagEntry, fs.RootIno, "g"))
	w.v.Set(key1(nil, tagStripe, w.str), (&fs.Stripe{ID: w.str, PG: 1, Len: 3, Live: 3}).Append(nil))
	for range 8 {
		found, err := Inspect(w.v)
		w.must(err)
		o := kv.NewOverlay(w.v)
		_, err = w.m.Repair(o, found, w.now)
		w.must(err)
		o.Flush(w.v)
	}
	w.check()
	if got := seen(); got != want || w.history().Retained != 3 {
		t.Errorf("the snapshots have\n%s, want\n%s\n%+v", got, want, w.history())
	}
}

// TestLinksStayInTheirQuota gives a file a second name outside its quota, before and after the
// upgrade to format 5.
func TestLinksStayInTheirQuota(t *testing.T) {
	w := newHistoryWorld(t)
	home, backup := w.mkdir(fs.RootIno, "home"), w.mkdir(fs.RootIno, "backup")
	w.do(&fs.SetQuota{Dir: home, MaxBytes: 6})
	old := w.file(home, "old")
	w.do(inlineCommit(old, 0, "abc"), &fs.Link{Ino: old, Parent: backup, Name: "old"})
	w.do(&fs.Upgrade{})
	at := fs.TxNum(w.do(&fs.SetQuota{Dir: home, MaxBytes: 6}).Ops[0].ID)
	bytes, files, err := CountUsage(At(w.v, at), home)
	w.must(err)
	w.do(&fs.AddUsage{Dir: home, Snapshot: at, Bytes: bytes, Files: files})

	f := w.file(home, "f")
	w.do(inlineCommit(f, 0, "abc"))
	w.do(&fs.Link{Ino: f, Parent: home, Name: "twin"})
	w.do(&fs.Link{Ino: f, Parent: backup, Name: "f"})
	w.fails(fs.KindQuota, inlineCommit(f, 3, "d"))
	if list, err := QuotasOf(w.v, f); err != nil || len(list) != 1 || list[0].Bytes != 6 || list[0].Files != 2 {
		t.Errorf("%+v, %v", list, err)
	}
	w.do(&fs.Unlink{Parent: home, Name: "old"})
	w.do(inlineCommit(f, 3, "d"))
	w.fails(fs.KindQuota, &fs.Link{Ino: old, Parent: home, Name: "old"})
	w.check()
}
