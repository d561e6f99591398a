package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// withUnits returns a world with a trigger "f", whose one rule has ready.
func withUnits(t *testing.T, glob string, needs ...string) *world {
	w := newWorld(t)
	w.put(fs.Trigger{Name: "f", On: []fs.Match{{
		Events: fs.EventArrive | fs.EventReady | fs.EventFolder, Globs: []string{glob}, Needs: needs,
		Not: []string{"/in/old/**", "/**/{*.part,tmp??????}"}, Temporary: 2, Guessed: "/**/tmp??????",
	}}})
	return w
}

// place returns the inode at a path, and creates it with a mode if it is missing.
func (w *world) place(p string, mode uint32) fs.Ino {
	if p == "/" {
		return fs.RootIno
	}
	dir := w.place(dirOf(p), fs.ModeDir)
	if a, err := Lookup(w.v, dir, baseOf(p)); err == nil {
		return a.Ino
	}
	return w.create(dir, baseOf(p), mode|0o755).Ino
}

func (w *world) deliver(paths ...string) {
	for _, p := range paths {
		w.do(&fs.Commit{Ino: w.place(p, fs.ModeRegular), Extents: []fs.Extent{{Len: 1, Inline: []byte("x")}}, Close: true})
	}
}

// handleAll acknowledges all invocations, and returns their paths.
func (w *world) handleAll() string {
	var paths []string
	for _, inv := range w.waiting() {
		w.do(&fs.Ack{ID: inv.ID})
		paths = append(paths, inv.Event.Path)
	}
	return strings.Join(paths, " ")
}

func (w *world) wantStrays(want ...string) {
	w.t.Helper()
	notes, err := Strays(w.v, "f", 100)
	if err != nil {
		w.t.Fatal(err)
	}

	var got []string
	for _, name := range slices.Sorted(maps.Keys(notes)) {
		var s fs.Stray
		s.Decode(&fs.Decoder{B: notes[name]})
		got = append(got, fmt.Sprint(s.Cause, " ", s.Path))
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("the strays are %q, want %q", got, want)
	}
}

func TestMateFindsItsHeads(t *testing.T) {
	for _, c := range []struct{ glob, need, files, mate, want string }{
		{"/in/*_R1.fq", "{stem}_R2.fq", "/in/a_R1.fq /in/aa_R1.fq /in/a.b_R1.fq", "/in/a_R2.fq", "/in/a_R1.fq"},
		{"/in/**/*.{tif,TIF}", "{stem}.xml", "/in/d/a.TIF /in/d/a.tif /in/a.tif", "/in/d/a.xml", "/in/d/a.TIF /in/d/a.tif"},
		{"/in/{*.tar.gz,*.zip}", "{stem}.md5", "/in/a.tar.gz /in/a.tar.zip", "/in/a.md5", "/in/a.tar.gz"},
		{"/in/*[0-9].fq", "{stem}.md5", "/in/a1.fq /in/a11.fq", "/in/a.md5", "/in/a1.fq"},
		{"/in/**", "{stem}.md5", "/in/a /in/a.iso /in/a.b.iso", "/in/a.md5", "/in/a.iso /in/a /in/a.md5"},
		{"/**/*.iso", "{name}.md5", "/a.iso /a.iso.iso", "/a.iso.md5", "/a.iso"},
		{"/*.iso", "sums/md5-{name}", "/a.iso", "/sums/md5-a.iso", "/a.iso"},
		{"/in/*.htm", "{stem}_files", "/in/a.htm", "/in/a_files/below/1.png", "/in/a.htm"},
		{"/in/*.htm", "{stem}/{name}.txt", "/in/a.htm", "/in/a/a.htm.txt", "/in/a.htm"},
		{"/in/*.htm", `{stem}.\{name}`, "/in/a.htm", "/in/a.{name}", "/in/a.htm"},
		{"/in/*.db", "{name}.part", "/in/a.db", "/in/a.db.part", "/in/a.db"},
		{"/in/*.a", "config", "/in/a.a", "/in/config", ""},
		{"/in/*.a", ".", "/in/a.a", "/in/data", ""},
		{"/in/**/*.a", "{stem}.b", "/in/old/a.a", "/in/old/a.b", ""},
	} {
		w := withUnits(t, c.glob, c.need)
		w.deliver(strings.Fields(c.files)...)
		w.handleAll()

		w.deliver(c.mate)
		if got := w.handleAll(); got != c.want {
			t.Errorf("%s needs %s: %s wakes %q, want %q", c.glob, c.need, c.mate, got, c.want)
		}
		w.check()
	}
}

// A Tx in the log of a crashed node follows the rules of 0.4.0.
func TestUnitsAreRevised(t *testing.T) {
	w := withUnits(t, "/in/*.a", "{stem}.b")
	w.deliver("/in/x.a")
	w.handleAll()

	for _, mate := range []string{"/in/x.b", "/in/lone.b"} {
		w.m.Replay = true
		w.deliver(mate)
		w.wantStrays()
		if got := w.handleAll(); got != "" {
			t.Errorf("a replay has queued %s", got)
		}

		w.m.Replay = false
		w.deliver(mate)
		w.handleAll()
	}
}

func TestEmptyFileArrivesAgain(t *testing.T) {
	w := withUnits(t, "/done")
	marker := w.place("/done", fs.ModeRegular)
	closed := &fs.Commit{Ino: marker, Close: true}

	for _, c := range []struct {
		set  fs.SetMask
		want string
	}{
		{fs.SetSize | fs.SetMtimeNow, "/done"}, // it is new, and arrives once
		{fs.SetSize, "/done"},
		{fs.SetAtimeNow | fs.SetMtimeNow, "/done"},
		{fs.SetMtime, ""}, // as cp -p does after the copy
		{fs.SetMode, ""},
	} {
		w.do(&fs.SetAttr{Ino: marker, Set: c.set})
		w.do(closed)
		if got := w.handleAll(); got != c.want {
			t.Errorf("after setting %b, %q arrives", c.set, got)
		}
	}
	w.check()
}

func TestStrays(t *testing.T) {
	w := withUnits(t, "/in/**/*.a", "{stem}.b")
	w.deliver("/in/x.b", "/in/y.b", "/in/Z.A", "/in/z.c", "/in/Z.A.part", "/in/old/Z.A", "/in/old/x.b", "/out/x.b")
	w.wantStrays("other-case /in/Z.A", "lone-mate /in/x.b", "lone-mate /in/y.b")

	in := w.place("/in", fs.ModeDir)
	w.deliver("/in/x.a")
	w.do(&fs.Unlink{Parent: in, Name: "y.b"})
	w.do(&fs.Rename{Parent: in, Name: "Z.A", NewParent: in, NewName: "z.a"})
	w.wantStrays()

	w = withUnits(t, "/in/*")
	w.deliver("/in/tmpAbc123", "/in/a.part")
	w.wantStrays("temporary /in/tmpAbc123")
	w.do(&fs.DropTrigger{Name: "f"})
	w.wantStrays()

	w = withUnits(t, "/in/*.d/")
	w.deliver("/in/A.D/1", "/in/A.D/2", "/in/b.d/1")
	w.wantStrays("other-case /in/A.D")
}

func TestFileAfterItsMarker(t *testing.T) {
	w := withUnits(t, "/in/*/done", ".")
	w.deliver("/in/1/data", "/in/1/done", "/in/1/just-in-time")
	w.handleAll()
	w.deliver("/in/1/more.part", "/in/2/data")
	w.wantStrays()

	w.deliver("/in/1/below/late")
	w.wantStrays("late /in/1/below/late")

	w.deliver("/in/1/done")
	w.handleAll()
	w.wantStrays()
}

func TestHandledFoldersAreBounded(t *testing.T) {
	w := withUnits(t, "/in/*/done", ".")
	handleAs := func(number uint64, folder string) {
		stats := fs.TriggerStats{Done: number - 1}
		w.v.Set(keyString(nil, tagStats, "f"), stats.Append(nil))
		w.deliver(folder + "/done")
		w.handleAll()
	}
	handleAs(1, "/in/a")
	handleAs(2, "/in/b")
	handleAs(3, "/in/b")
	handleAs(handledRing+1, "/in/c")
	handleAs(handledRing+2, "/in/d")

	notes, err := NotesWithPrefix(w.v, fs.HandledNote("f", "/"))
	want := []string{"handled/f//in/b", "handled/f//in/c", "handled/f//in/d"}
	if got := slices.Sorted(maps.Keys(notes)); err != nil || !slices.Equal(got, want) {
		t.Errorf("the notes are %q; %v", got, err)
	}
}

// Excel moves the original aside under such a name, and then removes it.
func TestRenameToDoubtfulNameIsReported(t *testing.T) {
	w := newWorld(t)
	w.deliver("/book.xls")
	w.put(fs.Trigger{Name: "f", On: []fs.Match{{Events: fs.EventRename, Globs: []string{"/*"}, Doubtful: "/*00"}}})

	w.do(&fs.Rename{Parent: fs.RootIno, Name: "book.xls", NewParent: fs.RootIno, NewName: "4CCA4100"})
	w.do(&fs.Unlink{Parent: fs.RootIno, Name: "4CCA4100"})
	if list := w.waiting(); len(list) != 1 || list[0].Event.OldPath != "/book.xls" || list[0].RetryAt != 0 {
		t.Errorf("the events are %+v", list)
	}
}

func TestRemovalStartsNoWork(t *testing.T) {
	w := withUnits(t, "/in/*/")
	triggers, err := Triggers(w.v)
	w.must(err)
	triggers[0].Settle = 1e6
	w.put(triggers[0])
	w.deliver("/in/run/a", "/in/run/b", "/in/run/c", "/in/run/d")

	w.do(&fs.Unlink{Parent: w.resolve("/in/run"), Name: "a"})
	if list := w.waiting(); len(list) != 1 || list[0].RetryAt != w.now+1e6 {
		t.Fatalf("a removal has not prolonged the wait: %+v", list)
	}

	w.handleAll()
	w.do(&fs.Unlink{Parent: w.resolve("/in/run"), Name: "b"},
		&fs.Rename{Parent: w.resolve("/in/run"), Name: "c", NewParent: fs.RootIno, NewName: "c"})
	if got := w.handleAll(); got != "" {
		t.Fatalf("the clean-up has queued %s", got)
	}
}

func TestMateIsNotLoneIfItsHeadCameUnderOtherRules(t *testing.T) {
	w := withUnits(t, "/in/*.a", "{stem}.b")
	w.deliver("/in/x.b", "/in/y.b")
	list, err := Triggers(w.v)
	if err != nil {
		t.Fatal(err)
	}

	w.put(fs.Trigger{Name: "f"})
	w.deliver("/in/x.a")
	w.put(list[0])
	w.wantStrays("lone-mate /in/y.b")
}
