package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// drop drops the oldest invocation as the dispatcher does if its file is gone.
func (w *world) drop() {
	w.do(&fs.Requeue{IDs: []fs.InvocationID{w.waiting()[0].ID}, Drop: true, Skip: fs.SkipOutOfReach})
}

func (w *world) removeOp(p string) fs.Op {
	return &fs.Unlink{Parent: w.resolve(dirOf(p)), Name: baseOf(p)}
}

func (w *world) link(from, to string) {
	w.do(&fs.Link{Ino: w.resolve(from), Parent: w.resolve(dirOf(to)), Name: baseOf(to)})
}

func (w *world) dismiss(p string) { w.do(&fs.SetTrigger{Name: "f", Dismiss: true, File: p}) }

// wantSent compares what all functions say about the file that was sent to a path.
func (w *world) wantSent(p, want string) {
	w.t.Helper()
	var got []string
	q := FolderQuery{Folder: dirOf(p), Names: []string{baseOf(p)}, Heads: true}
	w.must(OutcomesIn(w.v, new(QueueIndex), &q, func(o *fs.Outcome) error {
		got = append(got, o.Trigger+" "+brief(o)+map[bool]string{true: " gone"}[o.Gone])
		return nil
	}))
	if strings.Join(got, ", ") != want {
		w.t.Fatalf("%s leads to %q, want %q", p, got, want)
	}
}

func TestEachHardLinkHasItsOwnState(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/wrong")
	w.finish("bad")
	w.link("/in/wrong", "/in/right")
	w.wantStates("f", "/in/right:waiting /in/wrong:rejected(bad)")

	w.finish("")
	w.link("/in/wrong", "/in/aside")
	w.finish("odd", w.moveOp("/in/aside", "/out/aside"))
	w.link("/in/wrong", "/in/taken")
	w.finish("", w.removeOp("/in/taken"))
	w.wantStates("f", "/in/right:done /out/aside:rejected(odd) /in/wrong:rejected(bad)")
	w.wantSent("/in/taken", "f /in/taken:done gone")

	w.do(w.removeOp("/in/right"), w.removeOp("/out/aside"))
	w.wantStates("f", "/in/wrong:rejected(bad)")
}

func TestRecordsOfLinksAreBounded(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a")
	w.finish("")
	for i := range 2 * maxRecordedLinks {
		w.link("/in/a", fmt.Sprint("/in/", i))
		w.finish("")
	}

	counts := make(map[fs.FileState]int)
	w.must(OutcomesOf(w.v, "f", func(o *fs.Outcome) error { counts[o.State]++; return nil }))
	if counts[fs.FileDone] != maxRecordedLinks || counts[fs.FileUnknown] != maxRecordedLinks+1 {
		t.Errorf("the states are %v", counts)
	}
}

func TestRecordGoesToTheFileThatTheCallSaw(t *testing.T) {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/**")})
	w.deliver("/in/d/a", "/out/next/a")
	w.do(w.moveOp("/in/d", "/in/e"), w.moveOp("/out/next", "/in/d"))

	other := w.attr(w.resolve("/in/d/a"))
	call := w.tx(&fs.Ack{ID: w.waiting()[0].ID})
	call.Chain, call.Pre = []string{"f"}, []fs.Pre{{Kind: fs.PreData, Ino: other.Ino, Version: other.DataVersion}}
	_, err := w.apply(call)
	w.must(err)
	w.wantStates("f", "/in/d/a:done /in/e/a:missing")
}

func TestWhoMovesAFileDecides(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/1", "/in/2", "/in/3", "/in/4")
	w.finish("bad")
	w.finish("bad")
	w.call(w.moveOp("/in/1", "/out/1"), w.moveOp("/in/3", "/out/3"))
	w.do(w.moveOp("/in/2", "/out/2"), w.moveOp("/in/4", "/out/4"))
	w.drop()
	w.drop()
	w.wantStates("f", "/out/1:rejected(bad) /out/2:skipped(dismissedbad) /out/3:missing(taken) /out/4:skipped(moved)")

	w.dismiss("/out/1")
	w.dismiss("/out/3")
	w.wantStates("f", "/out/1:skipped(dismissedbad) /out/2:skipped(dismissedbad) /out/3:skipped(dismissed) /out/4:skipped(moved)")
}

func TestFileOlderThanItsFunctionIsTaken(t *testing.T) {
	w := newUpgradedWorld(t)
	w.deliver("/in/old", "/out/sent")
	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/*")})
	w.do(w.moveOp("/out/sent", "/in/sent"))

	w.call(w.moveOp("/in/old", "/out/old"), w.moveOp("/in/sent", "/out/sent"))
	w.drop()
	w.wantStates("f", "/out/sent:missing(taken)")
}

func TestRejectionLastsInItsFolder(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a")
	w.finish("bad", w.moveOp("/in/a", "/out/a"))

	w.deliver("/out/a")
	w.wantStates("f", "/out/a:rejected(bad)")
	w.deliver("/out/new")
	w.do(w.moveOp("/out/new", "/out/a"))
	w.wantSent("/in/a", "f /out/a:rejected(bad)")
	w.do(w.moveOp("/out/a", "/out/b"))
	w.wantStates("f", "/out/b:rejected(bad)")

	w.place("/shelf", fs.ModeDir)
	w.do(w.moveOp("/out/b", "/shelf/b"))
	w.wantStates("f", "/shelf/b:unknown(changed)")
}

func TestRejectedCopyStandsForItsFile(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a")
	ino := w.newIno()
	w.finish("bad", &fs.Create{Parent: w.resolve("/out"), Name: "a", Ino: ino, Mode: fs.ModeRegular | 0o644},
		&fs.Clone{Src: w.resolve("/in/a"), Dst: ino, Len: 1}, w.removeOp("/in/a"))
	w.wantStates("f", "/out/a:rejected(bad)")
	w.wantSent("/in/a", "f /out/a:rejected(bad)")
}

func TestRowOfRejectionsEndsWithItsFiles(t *testing.T) {
	w := withOutcomes(t)
	want := func(want bool) {
		t.Helper()
		if stands, err := RejectionsStand(w.v, "f"); stands != want || err != nil {
			t.Fatalf("got %v, %v", stands, err)
		}
	}

	for _, p := range []string{"/in/1", "/in/2", "/in/3"} {
		w.deliver(p)
		w.finish("bad")
	}
	w.dismiss("/in/1")
	w.do(w.removeOp("/in/2"))
	want(true)
	w.do(w.moveOp("/in/3", "/out/3"))
	want(false)

	w.deliver("/in/4")
	w.finish("bad", w.removeOp("/in/4"))
	want(true)
}

func TestPathLeadsToItsLastFile(t *testing.T) {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "g", On: arrivalsAt("/out/*")})
	w.wantSent("/in/a", "")

	w.deliver("/in/a")
	w.finish("", w.moveOp("/in/a", "/out/a"))
	w.wantSent("/in/a", "f /out/a:done, g /out/a:waiting")
	w.finish("bad", w.removeOp("/out/a"))
	w.reapAll()
	w.wantSent("/in/a", "f /in/a:done gone, g /out/a:rejected(bad) gone")

	w.deliver("/in/a")
	w.do(w.removeOp("/in/a"))
	w.wantSent("/in/a", "f /in/a:waiting gone")
	w.drop()
	w.wantSent("/in/a", "f /in/a:skipped(removed) gone")

	// A leader of release 0.9.0 records no paths, and keeps only the first part of the ledger.
	var s stats
	_, err := load(w.v, keyString(nil, tagStats, "f"), s.decode)
	w.must(err)
	s.series = 0
	w.v.Set(keyString(nil, tagStats, "f"), s.append(nil))
	w.wantSent("/in/a", "")
}

func TestSettlingFileThatMovesLeavesNoOldVerdict(t *testing.T) {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/*"), Settle: 1e12})
	w.deliver("/in/a")
	w.finish("", w.removeOp("/in/a"))

	w.deliver("/in/a")
	w.do(w.moveOp("/in/a", "/in/b"))
	w.wantSent("/in/a", "f /in/b:waiting")
}

func TestRecordsOfPathsAreBounded(t *testing.T) {
	w := withOutcomes(t)
	count := func() int {
		keys, err := firstKeys(w.v, []byte{tagSent}, tagEnd(tagSent), 3*sentRing)
		w.must(err)
		return len(keys)
	}

	w.deliver("/in/a")
	w.finish("")
	a := w.attr(w.resolve("/in/a"))
	var ops []fs.Op
	for i := range sentRing + 100 {
		e := fs.Event{Type: fs.EventArrive, Path: fmt.Sprint("/in/", i), Ino: a.Ino, Version: a.Version}
		ops = append(ops, &fs.Enqueue{Trigger: "f", Event: e}, &fs.Ack{ID: w.counters().NextInvocation + fs.InvocationID(i)})
	}
	w.do(ops...)
	if n := count(); n != 2*sentRing {
		t.Errorf("%d keys", n)
	}

	w.put(fs.Trigger{Name: "g", On: arrivalsAt("/in/*")})
	w.do(&fs.DropTrigger{Name: "f", Heir: "g"})
	w.wantSent("/in/200", "g /in/a:done")
	w.do(&fs.DropTrigger{Name: "g"})
	if n := count(); n != 0 {
		t.Errorf("%d keys have outlived their function", n)
	}
}

func TestEachPartLeadsToItsUnit(t *testing.T) {
	for name, tt := range map[string]struct {
		w           *world
		head, moved string
	}{
		"a quiet folder": {withUnits(t, "/in/*/"), "/in/r", "/out/r"},
		"a marker":       {withUnits(t, "/in/*/done", "."), "/in/r/done", "/out/r/done"},
		"a mate":         {withUnits(t, "/in/*/done", "{name}.d"), "/in/r/done", "/out/r/done"},
	} {
		t.Run(name, func(t *testing.T) {
			w := tt.w
			w.t = t
			w.place("/out", fs.ModeDir)
			w.deliver("/in/r/done.d/part", "/in/r/done")
			w.wantSent("/in/r/done.d/part", "f "+tt.head+":waiting")

			for len(w.waiting()) > 1 {
				w.lose()
			}
			w.finish("bad", w.moveOp("/in/r", "/out/r"))
			w.wantSent("/in/r/done.d/part", "f "+tt.moved+":rejected(bad)")
			w.wantSent("/out/r/done.d/part", "f "+tt.moved+":rejected(bad)")
		})
	}
}

func TestLateFileMakesItsMarkerMissing(t *testing.T) {
	w := withUnits(t, "/in/*/done", ".")
	w.deliver("/in/r/done")
	w.handleAll()
	w.deliver("/in/r/1", "/in/r/2")
	w.do(w.removeOp("/in/r/2"))
	w.wantStates("f", "/in/r/done:missing(late) /in/r/1:missing(late)")

	w.dismiss("/in/r/done")
	w.wantStates("f", "/in/r/done:done /in/r/1:skipped(dismissed)")

	w.deliver("/in/r/done")
	w.handleAll()
	w.wantSent("/in/r/1", "f /in/r/done:done")
}

func TestOtherUnitsMakeFilesUnknown(t *testing.T) {
	w := withUnits(t, "/in/*/")
	w.deliver("/in/r/done")
	w.handleAll()
	w.do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "v2", On: arrivalsAt("/in/*/done")}, Source: []byte("x")})
	w.wantStates("f", "/in/r/done:unknown /in/r:done")
}

func TestHalfWrittenPartIsRecorded(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a")
	w.do(&fs.Ack{ID: w.waiting()[0].ID, HalfWritten: true})
	w.wantStates("f", "/in/a:done(half-written)")
	w.dismiss("/in/a")
	w.wantStates("f", "/in/a:done")
}

func TestHandledContentDoesNotArriveAgain(t *testing.T) {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "f", On: []fs.Match{{Events: fs.EventArrive | fs.EventUnhandled, Globs: []string{"/in/*"}}}})
	w.deliver("/in/a", "/in/bad")
	w.finish("")
	w.finish("bad")

	w.do(w.moveOp("/in/a", "/in/b"), w.moveOp("/in/bad", "/in/renamed"))
	w.link("/in/b", "/in/c")
	w.wantStates("f", "/in/b:done(handled) /in/c:done(handled) /in/renamed:waiting")
	w.finish("")

	w.now += 3600e9
	w.do(w.removeOp("/in/renamed"))
	deletion := w.history().TxNum
	w.reapAll()
	w.do(&fs.Undo{Record: deletion})
	w.wantStates("f", "/in/b:done(handled) /in/c:done(handled) /in/renamed:done(handled)")

	w.deliver("/in/renamed")
	w.wantStates("f", "/in/b:done(handled) /in/c:done(handled) /in/renamed:waiting")
}

func TestUndoLeavesAFileThatALaterCallHandled(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a")
	w.finish("", w.newFile(w.resolve("/out"), "bad")...)
	record, err := RecordOfCall(w.v, 1)
	w.must(err)
	w.deliver("/in/a")
	w.finish("", w.newFile(w.resolve("/out"), "good")...)

	w.do(&fs.Undo{Record: record.Num})
	w.wantStates("f", "/in/a:done")
}

func TestWayBackTakesTheWholeUnit(t *testing.T) {
	w := withUnits(t, "/in/*.1", "{stem}.2")
	w.place("/out", fs.ModeDir)
	w.deliver("/in/a.2", "/in/a.1")
	w.finish("bad", w.moveOp("/in/a.1", "/out/b.1"), w.moveOp("/in/a.2", "/out/b.2"))
	wayBack := func() (ops []fs.Op) {
		w.must(OutcomesOf(w.v, "f", func(o *fs.Outcome) (err error) {
			if o.State == fs.FileRejected {
				ops, err = WayBack(w.v, o)
			}
			return err
		}))
		return ops
	}

	w.deliver("/in/a.2")
	if ops := wayBack(); ops != nil {
		t.Fatalf("%d moves would mix two deliveries", len(ops))
	}
	w.do(w.removeOp("/in/a.2"))
	w.do(wayBack()...)
	w.wantSent("/in/a.2", "f /in/a.1:waiting")
}

func TestFolderIsListedInSteps(t *testing.T) {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/**")})
	w.deliver("/in/a", "/in/b/c/d", "/in/b/e", "/in/b.x", "/in/f/g")

	for step := 1; step < 9; step++ {
		var got []string
		q := FolderQuery{Folder: "/in", Deep: true}
		for err := error(fs.KindTooBig); err != nil; {
			left, next := step, q
			next.Visited = func(p string) error {
				q.After, left = p, left-1
				if left == 0 {
					return fs.KindTooBig
				}
				return nil
			}
			err = OutcomesIn(w.v, new(QueueIndex), &next, func(o *fs.Outcome) error { got = append(got, o.Path); return nil })
		}
		if want := "/in/a /in/b/c/d /in/b/e /in/b.x /in/f/g"; strings.Join(got, " ") != want {
			t.Errorf("steps of %d give %q", step, got)
		}
	}
}

func TestLaterDeliverySupersedesARejectedFile(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a", "/in/dismissed")
	w.finish("bad", w.moveOp("/in/a", "/out/a"))
	w.finish("bad", w.moveOp("/in/dismissed", "/out/dismissed"))
	w.dismiss("/out/dismissed")
	w.deliver("/in/a")
	w.finish("", w.removeOp("/in/a"))

	w.must(OutcomesOf(w.v, "f", func(o *fs.Outcome) error {
		ops, err := WayBack(w.v, o)
		if ops != nil {
			t.Errorf("%s would go back", o.Path)
		}
		return err
	}))
	for _, call := range []fs.InvocationID{1, 2} {
		record, err := RecordOfCall(w.v, call)
		w.must(err)
		w.do(&fs.Undo{Record: record.Num})
	}
	w.wantStates("f", "/in/a:missing(undone) /in/dismissed:skipped(dismissedbad)")
}

func TestFileThatAnotherFunctionDeletesIsCounted(t *testing.T) {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "caller", On: arrivalsAt("/elsewhere/*")})
	w.deliver("/in/done", "/in/lost", "/in/rewritten", "/in/withdrawn")
	w.finish("")

	w.call(append([]fs.Op{w.removeOp("/in/done"), w.removeOp("/in/lost"), w.removeOp("/in/rewritten")},
		w.newFile(w.resolve("/in"), "rewritten")...)...)
	w.do(w.removeOp("/in/withdrawn"))
	w.drop()
	if lost := w.statsOf("f").Lost; lost != 1 {
		t.Errorf("%d files are lost", lost)
	}
	w.wantSent("/in/lost", "f /in/lost:missing(taken) gone")

	w.dismiss("")
	if lost := w.statsOf("f").Lost; lost != 0 {
		t.Errorf("%d files are lost after a dismissal", lost)
	}
}

func TestNoPathBorrowsAnothersSuccess(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/bad")
	w.finish("bad")
	w.link("/in/bad", "/in/good")
	w.finish("")
	w.do(w.removeOp("/in/bad"))
	w.wantSent("/in/bad", "f /in/bad:rejected(bad) gone")

	w = withUnits(t, "/in/*/")
	w.place("/out", fs.ModeDir)
	w.deliver("/in/r/a")
	w.finish("", w.moveOp("/in/r", "/out/r"))
	w.wantSent("/in/r/a", "f /out/r:done")
	w.wantSent("/in/r/b", "f /out/r:unknown(absent)")

	w = withUnits(t, "/in/*.1", "{stem}.2")
	w.deliver("/in/a.2", "/in/a.1")
	w.finish("", w.removeOp("/in/a.1"), w.removeOp("/in/a.2"))
	w.wantSent("/in/a.2", "f /in/a.1:done gone")
	w.deliver("/in/a.2")
	w.do(w.removeOp("/in/a.2"))
	w.wantSent("/in/a.2", "")
}
