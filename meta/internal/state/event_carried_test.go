package state

import (
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// desk is a world with /desk/box/a, /desk/box/deep/b, /desk/loose and the empty folder /in.
type desk struct {
	*world
	desk, box, deep, in, a, b fs.Ino
}

func newDesk(w *world) *desk {
	d := &desk{world: w, desk: w.mkdir(1, "desk"), in: w.mkdir(1, "in")}
	d.box = w.mkdir(d.desk, "box")
	d.deep = w.mkdir(d.box, "deep")
	d.a = w.file(d.box, "a")
	d.b = w.file(d.deep, "b")
	w.file(d.desk, "loose")
	return d
}

func (d *desk) moveBox() fs.Op {
	return &fs.Rename{Parent: d.desk, Name: "box", NewParent: d.in, NewName: "box"}
}

// call applies operations as a function's Tx.
func (w *world) call(ops ...fs.Op) {
	w.t.Helper()
	tx := w.tx(ops...)
	tx.Chain = []string{"caller"}
	if _, err := w.apply(tx); err != nil {
		w.t.Fatal(err)
	}
}

// newFile returns the operations that write a new file.
func (w *world) newFile(dir fs.Ino, name string) []fs.Op {
	ino := w.newIno()
	return []fs.Op{&fs.Create{Parent: dir, Name: name, Ino: ino, Mode: fs.ModeRegular | 0o644}, inlineCommit(ino, 0, "x")}
}

// wantEvents expands all folder events, and compares the queued events without their order.
func (w *world) wantEvents(want ...string) {
	w.t.Helper()
	got, _ := w.unfoldAll(new(fs.InvocationID), 1)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		w.t.Errorf("the events are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	w.check()
}

func withAndWithoutHistory(t *testing.T, test func(d *desk)) {
	t.Run("history", func(t *testing.T) { test(newDesk(newHistoryWorld(t))) })
	t.Run("no history", func(t *testing.T) { test(newDesk(newWorld(t))) })
}

func TestCallMovesFolderAndRemovesIt(t *testing.T) {
	withAndWithoutHistory(t, func(d *desk) {
		d.trigger("mirror", fs.EventRename|fs.EventFolder, "/desk/**")
		d.trigger("new", fs.EventArrive|fs.EventFolder, "/in/**")
		d.trigger("plain", fs.EventArrive|fs.EventRename, "/**")
		d.call(d.moveBox(), &fs.Unlink{Parent: d.box, Name: "a"}, &fs.Unlink{Parent: d.deep, Name: "b"},
			&fs.Unlink{Parent: d.box, Name: "deep", Dir: true}, &fs.Unlink{Parent: d.in, Name: "box", Dir: true})
		d.wantEvents(
			"mirror rename /in/box < /desk/box", "mirror rename /in/box/a < /desk/box/a",
			"mirror rename /in/box/deep < /desk/box/deep", "mirror rename /in/box/deep/b < /desk/box/deep/b",
			"new arrive /in/box/a < /desk/box/a", "new arrive /in/box/deep/b < /desk/box/deep/b",
			"plain rename /in/box < /desk/box",
		)
	})
}

func TestCallMovesFolderAndMovesNamesOut(t *testing.T) {
	withAndWithoutHistory(t, func(d *desk) {
		d.trigger("mirror", fs.EventRename|fs.EventFolder, "/desk/**/{a,b}")
		d.call(d.moveBox(),
			&fs.Rename{Parent: d.box, Name: "a", NewParent: 1, NewName: "a"},
			&fs.Rename{Parent: d.box, Name: "deep", NewParent: 1, NewName: "deep"})
		d.wantEvents("mirror rename /in/box/a < /desk/box/a", "mirror rename /deep/b < /desk/box/deep/b")
	})
}

func TestCallMovesFolderOn(t *testing.T) {
	withAndWithoutHistory(t, func(d *desk) {
		d.trigger("new", fs.EventArrive|fs.EventFolder, "/in/**")
		d.trigger("both", fs.EventArrive|fs.EventRename|fs.EventFolder, "/in/**/b")
		d.call(d.moveBox(),
			&fs.Rename{Parent: d.box, Name: "deep", NewParent: d.in, NewName: "deep"},
			&fs.Rename{Parent: d.in, Name: "box", NewParent: d.in, NewName: "crate"})
		d.wantEvents(
			"new arrive /in/crate/a < /in/box/a", "new arrive /in/deep/b < /in/box/deep/b",
			"both arrive /in/deep/b < /in/box/deep/b",
			"both rename /in/deep/b < /desk/box/deep/b", "both rename /in/deep/b < /in/box/deep/b",
		)
	})
}

// A leader of release 0.5.0 lets that happen. Each move then has its arrival, at the last path.
func TestFolderMovesOnBeforeItsExpansion(t *testing.T) {
	d := newDesk(newHistoryWorld(t))
	d.trigger("new", fs.EventArrive|fs.EventFolder, "/{in,later}/**/b")
	d.trigger("uncovered", fs.EventArrive|fs.EventUncovered, "/**/b", "!/desk/**")
	d.do(d.moveBox())
	d.do(&fs.Rename{Parent: 1, Name: "in", NewParent: 1, NewName: "later"})
	d.wantEvents(
		"new arrive /later/box/deep/b < /desk/box/deep/b",
		"new arrive /later/box/deep/b < /in/box/deep/b", "uncovered arrive /later/box/deep/b < /desk/box/deep/b",
	)
}

// An undo does not wake the function whose call it undoes.
func TestUndoMovesFolderBeforeItsExpansion(t *testing.T) {
	d := newDesk(newHistoryWorld(t))
	d.trigger("new", fs.EventArrive|fs.EventFolder, "/{in,out}/**/b")
	d.do(&fs.Enqueue{Trigger: "new", Event: fs.Event{Type: fs.EventArrive, Path: "/go"}})
	d.do(&fs.Ack{ID: d.waiting()[0].ID}, &fs.Rename{Parent: 1, Name: "in", NewParent: 1, NewName: "out"})
	c, err := GetCounters(d.v)
	d.must(err)
	d.wantEvents()
	d.do(d.moveBox())
	d.do(&fs.Undo{Record: c.History.TxNum})
	d.wantEvents("new arrive /in/box/deep/b < /desk/box/deep/b")
}

func TestCallMovesFolderAndReplacesFiles(t *testing.T) {
	d := newDesk(newHistoryWorld(t))
	d.trigger("new", fs.EventArrive|fs.EventFolder, "/in/**")
	d.call(slices.Concat([]fs.Op{d.moveBox()}, d.newFile(d.box, "tmp"), []fs.Op{
		&fs.Rename{Parent: d.box, Name: "tmp", NewParent: d.box, NewName: "a"},
		&fs.Unlink{Parent: d.deep, Name: "b"},
	}, d.newFile(d.deep, "b"))...)
	d.wantEvents("new arrive /in/box/a", "new arrive /in/box/deep/b")
}

func TestCallMovesFolderAndWritesIntoIt(t *testing.T) {
	withAndWithoutHistory(t, func(d *desk) {
		d.trigger("new", fs.EventArrive|fs.EventFolder, "/in/**")
		d.trigger("plain", fs.EventArrive, "/in/**")
		d.call(slices.Concat(d.newFile(d.box, "before"), []fs.Op{d.moveBox(), inlineCommit(d.a, 0, "again")},
			d.newFile(d.deep, "after"))...)
		got, _ := d.unfoldAll(new(fs.InvocationID), 1)
		for i := range got {
			got[i], _, _ = strings.Cut(got[i], " < ")
		}
		got = slices.DeleteFunc(got, func(e string) bool { return e == "plain arrive /in/box/before" })
		want := []string{
			"new arrive /in/box/a", "new arrive /in/box/before", "new arrive /in/box/deep/after", "new arrive /in/box/deep/b",
			"plain arrive /in/box/a", "plain arrive /in/box/deep/after",
		}
		if !slices.Equal(got, want) {
			d.t.Errorf("the events are %q, want %q", got, want)
		}
	})
}

// A file that a call has made never had the folder's old path, and one that it has moved in had
// that path only if it came before the move.
func TestOldPathsAreTrue(t *testing.T) {
	d := newDesk(newHistoryWorld(t))
	d.trigger("mirror", fs.EventRename|fs.EventFolder, "/in/**/{new,early,late}")
	d.call(slices.Concat([]fs.Op{
		&fs.Rename{Parent: d.desk, Name: "loose", NewParent: d.deep, NewName: "early"},
		d.moveBox(),
		&fs.Rename{Parent: d.box, Name: "a", NewParent: d.deep, NewName: "late"},
	}, d.newFile(d.box, "new"))...)
	d.wantEvents("mirror rename /in/box/deep/early < /desk/box/deep/early", "mirror rename /in/box/deep/late < /in/box/a")
}

// A call's Tx has the time at which the call began.
func TestFileThatCameDuringCallMovesWithFolder(t *testing.T) {
	d := newDesk(newHistoryWorld(t))
	d.trigger("new", fs.EventArrive|fs.EventFolder, "/in/box/meanwhile")
	call := d.tx(d.moveBox())
	d.do(d.newFile(d.box, "meanwhile")...)
	_, err := d.apply(call)
	d.must(err)
	d.wantEvents("new arrive /in/box/meanwhile < /desk/box/meanwhile")
}

func TestCarriedNamesStayHidden(t *testing.T) {
	s := newSpy(t, fs.EventArrive|fs.EventRename|fs.EventFolder, "/**/f")
	for _, from := range []fs.Ino{s.closed, s.open} {
		d := s.mkdir(from, "d")
		private := s.folder(d, "private", 0o700)
		s.file(d, "f")
		s.file(private, "f")
		s.call(&fs.Rename{Parent: from, Name: "d", NewParent: 1, NewName: "d"},
			&fs.Unlink{Parent: d, Name: "f"}, &fs.Unlink{Parent: private, Name: "f"},
			&fs.Unlink{Parent: d, Name: "private", Dir: true}, &fs.Unlink{Parent: 1, Name: "d", Dir: true})
	}
	s.learns("removed after their moves", "arrive /d/f", "arrive /d/f < /open/d/f", "rename /d/f < /open/d/f")
}

// Events are no files: a full quota holds none back, and a call that it refuses has none.
func TestMovedFolderUnderFullQuota(t *testing.T) {
	w := newHistoryWorld(t)
	home := w.mkdir(1, "home")
	w.do(&fs.SetQuota{Dir: home, MaxFiles: 2})
	box := w.mkdir(home, "box")
	w.file(box, "a")
	w.put(fs.Trigger{
		Name: "off", Disabled: true,
		On: []fs.Match{{Events: fs.EventArrive | fs.EventFolder, Globs: []string{"/home/in/*"}}},
	})
	move := &fs.Rename{Parent: home, Name: "box", NewParent: home, NewName: "in"}
	w.fails(fs.KindQuota, append([]fs.Op{move}, w.newFile(box, "b")...)...)
	w.call(append([]fs.Op{move, &fs.Unlink{Parent: box, Name: "a"}}, w.newFile(box, "b")...)...)
	w.wantEvents("off arrive /home/in/a < /home/box/a", "off arrive /home/in/b")
}
