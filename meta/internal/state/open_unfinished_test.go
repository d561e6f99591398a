package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// markIn returns the value of a file's mark, or "".
func markIn(t *testing.T, r kv.Reader, ino fs.Ino) string {
	t.Helper()
	mark, err := GetXattr(r, ino, fs.UnfinishedXattr)
	if err != nil && fs.KindOf(err) != fs.KindNoAttr {
		t.Fatal(err)
	}
	return string(mark)
}

// TestMarksAreRevised checks that a Tx in a log treats the mark as an ordinary attribute, as
// earlier releases did.
func TestMarksAreRevised(t *testing.T) {
	w := newWorld(t)
	session := fs.SessionID(w.do(&fs.OpenSession{Name: "mount"}).Ops[0].ID)
	f := w.file(fs.RootIno, "f")
	w.put(fs.Trigger{Name: "t", On: []fs.Match{{Events: readyEvents, Globs: []string{"/in/*"}, Not: []string{"/**/f"}, Temporary: 1}}})

	open := w.tx(fs.UseOp(f))
	open.Session = session
	open.Use = fs.UseWrite
	if _, err := w.apply(open); err != nil {
		t.Fatal(err)
	}

	for _, op := range []fs.Op{
		&fs.CloseSession{ID: session},
		&fs.Commit{Ino: f, Close: true},
		fs.BreakOff(f, "killed"),
		inlineCommit(f, 0, "data"),
		fs.BreakOff(f, "killed"),
		&fs.Rename{Parent: fs.RootIno, Name: "f", NewParent: fs.RootIno, NewName: "g"},
	} {
		want := markIn(t, w.v, f)
		if set, ok := op.(*fs.SetXattr); ok {
			want = string(set.Value)
		}

		replayed := kv.NewOverlay(w.v)
		_, _, err := (&Machine{Replay: true}).Apply(replayed, w.tx(op))
		if got := markIn(t, replayed, f); got != want || err != nil {
			t.Errorf("%T in a log leaves %q, want %q: %v", op, got, want, err)
		}

		w.do(op)
		if got := markIn(t, w.v, f); got == want {
			t.Errorf("%T leaves %q", op, got)
		}
		w.check()
	}
}

func TestMarkSurvivesMoveAndUndo(t *testing.T) {
	w := newHistoryWorld(t)
	dir := w.mkdir(fs.RootIno, "dir")
	f := w.file(fs.RootIno, "f")
	w.do(inlineCommit(f, 0, "half"), fs.BreakOff(f, "killed"))
	w.do(&fs.Rename{Parent: fs.RootIno, Name: "f", NewParent: dir, NewName: "f"})

	w.now += 2 * minAge
	w.do(&fs.Unlink{Parent: dir, Name: "f"})
	removal := w.history().TxNum
	w.do(&fs.Reap{Ino: f, Max: 10})
	w.do(&fs.Undo{Record: removal})

	a := w.attr(f)
	mark := markIn(t, w.v, f)
	if reason, _ := fs.WhyUnfinished(&a, []byte(mark)); reason != "killed" {
		t.Errorf("version %d has the mark %q", a.DataVersion, mark)
	}
	w.check()
}

func TestAdoptionMarksOpenFiles(t *testing.T) {
	w := newWorld(t)
	f := w.file(fs.RootIno, "f")

	write := w.tx(&fs.Commit{Ino: f, MinSize: 1})
	write.Session = fs.SessionID(w.do(&fs.OpenSession{Name: "mount"}).Ops[0].ID)
	write.Use = fs.UseWrite
	if _, err := w.apply(write); err != nil {
		t.Fatal(err)
	}

	if err := Adopt(w.v, &Adoption{System: "new"}); err != nil || markIn(t, w.v, f) == "" {
		t.Errorf("the file has no mark: %v", err)
	}
}

// TestCompletionOutdatesTheMarksArrival checks what lets the dispatcher drop the dead letter of a
// mount that returns only to close its file. A retry of that letter could be a second call.
func TestCompletionOutdatesTheMarksArrival(t *testing.T) {
	w := newWorld(t)
	f := w.file(fs.RootIno, "f")
	w.do(inlineCommit(f, 0, "data"), fs.BreakOff(f, fs.MountEnded))
	marked := w.attr(f).Version

	w.do(&fs.Commit{Ino: f, KeepTimes: true, Close: true})
	if got := w.attr(f).DataVersion; got <= marked || markIn(t, w.v, f) != "" {
		t.Errorf("the content has version %d, and had the mark at %d", got, marked)
	}
	w.check()
}

func TestWhichMovesCompleteAnUnfinishedFile(t *testing.T) {
	for _, test := range []struct {
		from, to    string
		move        func(c *clerk, from, to string)
		staysMarked bool
	}{
		{"/in/a.part", "/in/a", (*clerk).move, false},
		{"/in/a", "/in/b", (*clerk).move, true},
		{"/in/a", "/in/a.part", (*clerk).move, true},
		{"/in/a.part", "/in/b.part", (*clerk).move, true},
		{"/in/a", "/in/b", func(c *clerk, from, to string) { c.moveByCopy(from, to) }, true},
		{"/in/a", "/in/b", func(c *clerk, from, to string) { c.moveByCopy(from, to, 0) }, false},
	} {
		c := newClerk(t, fs.Match{Events: readyEvents, Globs: []string{"/in/*"}, Not: []string{"/**/*.part"}, Temporary: 1})
		c.send(test.from, "monday")
		c.do(fs.BreakOff(c.resolve(test.from), "killed"))
		test.move(c, test.from, test.to)

		a := c.attr(c.resolve(test.to))
		if _, isMarked := fs.WhyUnfinished(&a, []byte(markIn(t, c.v, a.Ino))); isMarked != test.staysMarked {
			t.Errorf("%s to %s: marked %v, want %v", test.from, test.to, isMarked, test.staysMarked)
		}
		c.check()
	}
}
