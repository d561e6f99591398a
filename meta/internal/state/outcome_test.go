package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

func arrivalsAt(globs ...string) []fs.Match {
	return []fs.Match{{Events: fs.EventArrive, Globs: globs}}
}

// withOutcomes returns a world with history, and a trigger "f" for the files in /in.
func withOutcomes(t *testing.T) *world {
	w := newUpgradedWorld(t)
	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/*")})
	w.place("/in", fs.ModeDir)
	w.place("/out", fs.ModeDir)
	return w
}

func brief(o *fs.Outcome) string {
	if detail := string(o.Cause) + o.Reason; detail != "" {
		return fmt.Sprintf("%s:%s(%s)", o.Path, o.State, detail)
	}
	return fmt.Sprintf("%s:%s", o.Path, o.State)
}

// wantStates compares the files of a trigger, as both readers find them.
func (w *world) wantStates(trigger, want string) {
	w.t.Helper()
	var listed []string
	w.must(OutcomesOf(w.v, trigger, func(o *fs.Outcome) error {
		listed = append(listed, brief(o))

		var alone []string
		q := FolderQuery{Folder: dirOf(o.Path), Names: []string{baseOf(o.Path)}}
		err := OutcomesIn(w.v, new(QueueIndex), &q, func(o *fs.Outcome) error {
			alone = append(alone, o.Trigger+" "+brief(o))
			return nil
		})
		if !slices.Contains(alone, trigger+" "+brief(o)) {
			w.t.Errorf("the list has %s, and its folder %q", brief(o), alone)
		}
		return err
	}))

	if got := strings.Join(listed, " "); got != want {
		w.t.Fatalf("got  %s\nwant %s", got, want)
	}
	w.check()
}

// finish commits a call for the oldest invocation, which rejects its file if there is a reason.
func (w *world) finish(reason string, ops ...fs.Op) {
	w.t.Helper()
	inv := w.waiting()[0]
	tx := w.tx(append(ops, &fs.Ack{ID: inv.ID, Attempt: inv.Attempt, Report: fs.Report{Error: reason}})...)
	tx.Chain = []string{inv.Trigger}
	_, err := w.apply(tx)
	w.must(err)
}

// lose drops the oldest invocation, as a bug would.
func (w *world) lose() {
	w.do(&fs.Requeue{IDs: []fs.InvocationID{w.waiting()[0].ID}, Drop: true})
}

func (w *world) moveOp(from, to string) fs.Op {
	return &fs.Rename{Parent: w.resolve(dirOf(from)), Name: baseOf(from), NewParent: w.resolve(dirOf(to)), NewName: baseOf(to)}
}

// undoLast takes back the last Tx that has a record.
func (w *world) undoLast() { w.do(&fs.Undo{Record: w.history().TxNum}) }

func TestEachEndOfAnArrival(t *testing.T) {
	w := newUpgradedWorld(t)
	w.deliver("/in/old")
	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/*")})
	w.deliver("/in/1", "/in/2", "/in/3", "/in/4", "/in/5", "/in/6", "/elsewhere/7")

	w.finish("")
	w.finish("no table")
	w.do(&fs.Fail{ID: w.waiting()[0].ID, Dead: true})
	w.do(&fs.Requeue{IDs: []fs.InvocationID{w.waiting()[0].ID}, Drop: true, Skip: fs.SkipByPerson})
	w.lose()
	w.do(&fs.Ack{ID: w.waiting()[0].ID, Again: true})
	w.mount("writer", w.place("/in/open", fs.ModeRegular))

	w.wantStates("f", "/in/1:done /in/2:rejected(no table) /in/3:failed /in/4:skipped(dropped) /in/5:missing "+
		"/in/6:waiting /in/old:unknown /in/open:waiting(writing)")
}

func TestOutcomeCoversOnlyItsContent(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a", "/in/a")
	w.finish("") // the file was written during this call
	w.wantStates("f", "/in/a:waiting")

	w.lose()
	w.wantStates("f", "/in/a:missing(changed)")

	w.deliver("/in/a", "/in/a")
	a := w.attr(w.resolve("/in/a"))
	call := w.tx(&fs.Ack{ID: w.waiting()[0].ID})
	call.Pre = []fs.Pre{{Kind: fs.PreData, Ino: a.Ino, Version: a.DataVersion}} // the newer content
	_, err := w.apply(call)
	w.must(err)
	w.lose()
	w.do(&fs.SetAttr{Ino: w.resolve("/in/a"), Set: fs.SetMode, Mode: 0o600})
	w.wantStates("f", "/in/a:done")
}

func TestOutcomeFollowsItsFile(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a", "/in/b", "/in/c")
	w.finish("", w.moveOp("/in/a", "/out/a"))
	w.finish("bad", w.moveOp("/in/b", "/out/b"))
	w.do(&fs.Fail{ID: w.waiting()[0].ID, Dead: true}, w.moveOp("/in/c", "/out/c"))
	w.wantStates("f", "/out/a:done /out/b:rejected(bad) /out/c:failed")

	w.deliver("/out/a")
	w.do(w.moveOp("/out/b", "/in/b"))
	w.wantStates("f", "/in/b:waiting /out/a:unknown(changed) /out/c:failed")
}

func TestLaterSuccessOutranksADeadLetter(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a", "/in/a", "/in/b", "/in/b")
	w.do(&fs.Fail{ID: w.waiting()[0].ID, Dead: true})
	w.finish("")
	w.finish("")
	w.do(&fs.Fail{ID: w.waiting()[0].ID, Dead: true})
	w.wantStates("f", "/in/a:done /in/b:failed")
}

func TestOutcomeIsInvisibleAndFreed(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a")
	w.do(&fs.Snapshot{Name: "s"})
	ino := w.resolve("/in/a")
	attr, history := w.attr(ino), w.history()

	w.handleAll()
	if w.attr(ino) != attr || w.history() != history || len(w.eff.Changes)+w.eff.Queued > 0 {
		t.Fatal("the record has changed its file, or history")
	}

	w.do(&fs.Unlink{Parent: w.resolve("/in"), Name: "a"})
	w.wantStates("f", "")
	w.reapAll()
	if left, _ := exists(w.v, key1(nil, tagOutcome, ino)); !left {
		t.Fatal("the record is gone, although history can restore its file")
	}

	w.do(&fs.Release{Hold: history.TxNum})
	w.releaseRecords()
	if left, _ := exists(w.v, key1(nil, tagOutcome, ino)); left {
		t.Fatal("the record has outlived its inode and its history")
	}
}

func TestOwnChangesAreNotMissing(t *testing.T) {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "f", On: []fs.Match{{Events: fs.EventArrive | fs.EventForeign, Globs: []string{"/in/*"}}}})
	w.deliver("/in/a")
	w.finish("bad", append(w.newFile(w.resolve("/in"), "a.txt"), inlineCommit(w.resolve("/in/a"), 0, "y"))...)
	w.wantStates("f", "/in/a:rejected(bad) /in/a.txt:skipped(own)")

	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/*")})
	w.deliver("/in/b")
	w.finish("", w.newFile(w.resolve("/in"), "b.txt")...)
	w.do(&fs.Requeue{IDs: []fs.InvocationID{w.waiting()[0].ID}, Drop: true, Skip: fs.SkipOwnChange})
	w.wantStates("f", "/in/a:rejected(bad) /in/a.txt:skipped(own) /in/b:done /in/b.txt:skipped(own)")
}

func TestUndoneFileIsMissing(t *testing.T) {
	for name, effect := range map[string]func(*world) []fs.Op{
		"a result":  func(w *world) []fs.Op { return w.newFile(w.resolve("/out"), "r") },
		"a move":    func(w *world) []fs.Op { return []fs.Op{w.moveOp("/in/a", "/out/a")} },
		"a removal": func(w *world) []fs.Op { return []fs.Op{&fs.Unlink{Parent: w.resolve("/in"), Name: "a"}} },
	} {
		t.Run(name, func(t *testing.T) {
			w := withOutcomes(t)
			w.deliver("/in/a")
			w.finish("", effect(w)...)
			w.reapAll()
			record, err := RecordOfCall(w.v, 1)
			w.must(err)

			w.do(&fs.Undo{Record: record.Num})
			w.wantStates("f", "/in/a:missing(undone)")

			w.undoLast()
			w.wantStates("f", map[string]string{"a result": "/in/a:done", "a move": "/out/a:done"}[name])
		})
	}
}

func TestQuietFolderHasOneState(t *testing.T) {
	w := withUnits(t, "/in/*/")
	w.place("/in/empty/below", fs.ModeDir)
	w.deliver("/in/a/x", "/in/b/below/x", "/in/c/x", "/in/d/x.part")
	w.finish("", &fs.Create{Parent: w.resolve("/in"), Name: "own", Ino: 1 << 10, Mode: fs.ModeDir | 0o755},
		&fs.Create{Parent: 1 << 10, Name: "x", Ino: 1<<10 + 1, Mode: fs.ModeRegular}, inlineCommit(1<<10+1, 0, "x"))
	w.lose()
	w.wantStates("f", "/in/a:done /in/b:missing /in/c:waiting /in/own:skipped(own)")
}

func TestFilesOfAMovedFolder(t *testing.T) {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/**")})
	w.put(fs.Trigger{Name: "g", On: []fs.Match{{Events: fs.EventArrive | fs.EventFolder, Globs: []string{"/in/**"}}}})
	w.deliver("/out/d/below/a")
	w.do(w.moveOp("/out/d", "/in/d"))

	w.wantStates("f", "/in/d/below/a:missing")
	w.wantStates("g", "/in/d/below/a:waiting(folder)")
}

func TestFilesOfASchedule(t *testing.T) {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "f", Every: "@daily", On: []fs.Match{{Events: fs.EventEvery, Globs: []string{"/in/*"}}}})
	w.deliver("/in/a", "/in/b")
	a := w.attr(w.resolve("/in/a"))
	w.do(&fs.Enqueue{Trigger: "f", Event: fs.Event{Type: fs.EventArrive, Path: "/in/a", Ino: a.Ino, Version: a.Version, Pass: 1}})
	w.finish("")
	w.wantStates("f", "/in/a:done /in/b:waiting(schedule)")
}

func TestNewRegistrationAndItsRecords(t *testing.T) {
	closes := []fs.Match{{Events: fs.EventClose, Globs: []string{"/in/*"}}}
	put := func(w *world, tr fs.Trigger) {
		tr.Version = fmt.Sprint("v", w.now)
		w.do(&fs.PutTrigger{Trigger: tr, Source: []byte("x")})
	}
	for name, tt := range map[string]struct {
		change   func(*world)
		function string
		want     string
	}{
		"a wider glob": {
			func(w *world) { put(w, fs.Trigger{Name: "f", On: arrivalsAt("/in/*", "/more/*")}) },
			"f", "/in/a:done /in/b:missing /more/c:missing",
		},
		"a new name": {
			func(w *world) {
				put(w, fs.Trigger{Name: "g", On: arrivalsAt("/in/*")})
				w.do(&fs.DropTrigger{Name: "f", Heir: "g"})
			},
			"g", "/in/a:done /in/b:missing",
		},
		"another function": {
			func(w *world) {
				w.do(&fs.DropTrigger{Name: "f"})
				put(w, fs.Trigger{Name: "f", On: arrivalsAt("/in/*")})
			},
			"f", "/in/a:unknown /in/b:unknown",
		},
		"another owner": {
			func(w *world) { put(w, fs.Trigger{Name: "f", Owner: fs.Cred{UID: 7}, On: arrivalsAt("/in/*")}) },
			"f", "/in/a:unknown /in/b:unknown",
		},
		"a version whose calls leave no records": {
			func(w *world) {
				put(w, fs.Trigger{Name: "f", On: closes})
				w.deliver("/in/d")
				w.handleAll()
				put(w, fs.Trigger{Name: "f", On: arrivalsAt("/in/*")})
			},
			"f", "/in/a:done /in/b:unknown /in/d:unknown",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := withOutcomes(t)
			w.deliver("/in/a", "/in/b", "/more/c")
			w.finish("")
			w.lose()

			tt.change(w)
			w.wantStates(tt.function, tt.want)
		})
	}
}

// A file that release 0.8.0 has handled must never be missing, whatever the clock of its mount.
func TestEarlierReleaseLeavesAGap(t *testing.T) {
	for name, handle := range map[string]func(*world){
		"in its log": func(w *world) {
			w.m.Replay = true
			w.handleAll()
			w.m.Replay = false
		},
		"as the leader": func(w *world) {
			w.lose()
			s := w.statsOf("f")
			s.Done++
			w.v.Set(keyString(nil, tagStats, "f"), s.Append(nil))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := withOutcomes(t)
			w.now += maxClockError / 2
			w.deliver("/in/a")
			w.now -= maxClockError / 2
			handle(w)
			w.wantStates("f", "/in/a:unknown")

			w.deliver("/in/b")
			w.handleAll()
			w.now += 2 * maxClockError
			w.deliver("/in/c")
			w.lose()
			w.wantStates("f", "/in/a:unknown /in/b:done /in/c:missing")
		})
	}
}

func TestRepairFreesOutcomesWithoutAlarm(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a")
	w.handleAll()
	key := key1(nil, tagOutcome, w.resolve("/in/a"))
	w.do(&fs.Unlink{Parent: w.resolve("/in"), Name: "a"})
	w.m.Replay = true
	w.reapAll()
	w.m.Replay = false
	w.wantStates("f", "")

	found, err := Inspect(w.v)
	w.must(err)
	if !found.NeedsRepair() {
		t.Fatal("the record is not found")
	}
	repaired := kv.NewOverlay(w.v)
	_, err = w.m.Repair(repaired, found, w.now)
	w.must(err)
	if left, _ := exists(repaired, key); left {
		t.Fatal("the record is still there")
	}
}

func TestCallForAFailureRejectsOnAnEarlierRelease(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a", "/in/b")
	for _, inv := range w.waiting() {
		w.do(&fs.Fail{ID: inv.ID, RetryAt: w.now, Report: fs.Report{Error: fs.FailedForGood + "secret output"}})
	}

	w.finish("")
	w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/*")}) // perhaps without //wake:failures
	w.finish("")
	w.wantStates("f", "/in/a:rejected("+fs.NotProcessed+") /in/b:done")
}

func TestRejectionsInARow(t *testing.T) {
	w := withOutcomes(t)
	want := func(rejected, inARow uint64) {
		t.Helper()
		if s := w.statsOf("f"); s.Rejected != rejected || s.RejectedInARow != inARow {
			t.Fatalf("got %+v, want %d and %d in a row", s, rejected, inARow)
		}
	}

	w.deliver("/in/a")
	w.finish("bad")
	w.do(w.moveOp("/in/a", "/in/b"))
	w.finish("bad")
	want(2, 1) // it is one upload

	w.deliver("/in/b")
	w.finish("bad")
	want(3, 2)

	w.deliver("/in/c", "/in/d")
	w.finish("")
	w.finish("bad")
	want(4, 1)

	w.do(&fs.SetTrigger{Name: "f", Dismiss: true})
	want(4, 0)
}

func TestReplacementOfTheInputIsDone(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a")
	in := w.resolve("/in")
	w.finish("", append(w.newFile(in, "new"), &fs.Rename{Parent: in, Name: "new", NewParent: in, NewName: "a"})...)
	w.do(&fs.Requeue{IDs: []fs.InvocationID{w.waiting()[0].ID}, Drop: true, Skip: fs.SkipOwnChange})
	w.wantStates("f", "/in/a:done")
}

func TestDropOfARepetitionKeepsTheRecord(t *testing.T) {
	w := withUnits(t, "/in/*.1", "{stem}.2")
	w.deliver("/in/a.2", "/in/a.1")
	w.handleAll()
	drop := func() {
		w.do(&fs.Requeue{IDs: []fs.InvocationID{w.waiting()[0].ID}, Drop: true, Skip: fs.SkipByPerson})
	}

	a := w.attr(w.resolve("/in/a.1"))
	w.do(&fs.Enqueue{Trigger: "f", Event: fs.Event{Type: fs.EventArrive, Path: "/in/a.1", Ino: a.Ino, Version: a.Version, Pass: 1}})
	drop()
	w.wantStates("f", "/in/a.1:done")

	w.deliver("/in/a.2")
	drop()
	w.wantStates("f", "/in/a.1:skipped(dropped)")
}

func TestMateLeadsToItsHead(t *testing.T) {
	w := withUnits(t, "/in/*_1", "{stem}_2")
	w.place("/out", fs.ModeDir)
	w.deliver("/in/a_2", "/in/a_1", "/in/b_2", "/in/b_1")
	w.finish("bad", w.moveOp("/in/a_1", "/out/a_1"), w.moveOp("/in/a_2", "/out/a_2"))

	for mate, want := range map[string]string{"/out/a_2": "/out/a_1:rejected(bad)", "/in/b_2": "/in/b_1:waiting"} {
		got := ""
		q := FolderQuery{Folder: dirOf(mate), Names: []string{baseOf(mate)}, Heads: true}
		w.must(OutcomesIn(w.v, new(QueueIndex), &q, func(o *fs.Outcome) error {
			got += brief(o)
			return nil
		}))
		if got != want {
			t.Errorf("%s leads to %q, want %q", mate, got, want)
		}
	}
}

func TestUnitChangedUnderOtherRules(t *testing.T) {
	for _, tt := range []struct {
		w    *world
		late string
		want string
	}{
		{withUnits(t, "/in/*/"), "/in/a/late", "/in/a:unknown(changed) /in/b:done"},
		{withUnits(t, "/in/*/x.1", "{stem}.2"), "/in/a/x.2", "/in/a/x.1:unknown(changed) /in/b/x.1:done"},
	} {
		w := tt.w
		w.deliver("/in/a/x.2", "/in/a/x.1", "/in/b/x.2", "/in/b/x.1")
		w.handleAll()
		before, err := Triggers(w.v)
		w.must(err)

		w.now += 10e9
		w.do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "v2", On: arrivalsAt("/trial/*")}, Source: []byte("x")})
		w.deliver(tt.late)
		w.do(&fs.SetAttr{Ino: w.resolve("/in/b/x.2"), Set: fs.SetMode, Mode: 0o600})
		w.put(before[0])
		w.wantStates("f", tt.want)
	}
}

func TestOutcomesAreBounded(t *testing.T) {
	w := withOutcomes(t)
	for range 5 * pruneFrom {
		w.do(&fs.DropTrigger{Name: "f"})
		w.put(fs.Trigger{Name: "f", On: arrivalsAt("/in/*")})
		w.deliver("/in/a")
		w.finish("x" + strings.Repeat("ä", maxReason))
	}
	w.wantStates("f", "/in/a:rejected(x"+strings.Repeat("ä", maxReason/2-1)+")")

	ino := w.resolve("/in/a")
	if list, err := getOutcomes(w.v, ino); err != nil || len(list) > pruneFrom {
		t.Errorf("%d entries, %v", len(list), err)
	}

	w.do(&fs.Purge{Ino: ino})
	w.wantStates("f", "/in/a:rejected")
}

func TestOutcomesNeedTheRightToRead(t *testing.T) {
	w := withOutcomes(t)
	restricted := []fs.Match{{Events: fs.EventArrive | fs.EventRestricted, Globs: []string{"/in/**"}}}
	w.put(fs.Trigger{Name: "f", On: restricted, Owner: fs.Cred{UID: 7}})
	w.do(&fs.SetAttr{Ino: w.place("/in/hers", fs.ModeDir), Set: fs.SetMode | fs.SetUID, Mode: 0o700, UID: 8})
	w.deliver("/in/private", "/in/public", "/in/hers/a")
	w.handleAll()
	w.do(&fs.SetAttr{Ino: w.resolve("/in/private"), Set: fs.SetMode, Mode: 0o600})
	w.wantStates("f", "/in/hers/a:skipped(hidden) /in/private:done /in/public:done")

	w.put(fs.Trigger{Name: "g", On: arrivalsAt("/in/hers/*")})
	for _, tt := range []struct {
		uid          uint32
		folder, want string
	}{
		{8, "/in", "f /in/public:done"}, {8, "/in/hers", "g /in/hers/a:unknown"}, {7, "/in/hers", ""}, {8, "/nothing", ""},
	} {
		got := ""
		w.must(OutcomesIn(w.v, new(QueueIndex), &FolderQuery{Folder: tt.folder, Reader: &fs.Cred{UID: tt.uid, GID: 9}},
			func(o *fs.Outcome) error {
				got += o.Trigger + " " + brief(o)
				return nil
			}))
		if got != tt.want {
			t.Errorf("user %d sees %q in %s, want %q", tt.uid, got, tt.folder, tt.want)
		}
	}
}

// An index that is kept must find what a new one finds.
func TestQueueIndexFollowsTheQueue(t *testing.T) {
	w := withOutcomes(t)
	rng := testkit.Rand(t)
	var kept QueueIndex
	states := func(index *QueueIndex) (list []string) {
		w.must(OutcomesIn(w.v, index, &FolderQuery{Folder: "/in"}, func(o *fs.Outcome) error {
			list = append(list, brief(o))
			return nil
		}))
		return list
	}

	for range 300 {
		pending := w.waiting()
		letters, err := DeadLetters(w.v, "f", 0, 1)
		w.must(err)
		switch n := rng.IntN(5); {
		case n == 0 && len(pending) > 0:
			w.do(&fs.Fail{ID: pending[0].ID, Dead: true})
		case n == 1 && len(letters) > 0:
			w.do(&fs.Requeue{IDs: []fs.InvocationID{letters[0].ID}})
		case n == 2:
			w.handleAll()
		default:
			w.deliver(fmt.Sprint("/in/", rng.IntN(6)))
		}

		if got, want := states(&kept), states(new(QueueIndex)); !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func TestRedoIsTheFunctionsOwnChange(t *testing.T) {
	w := withOutcomes(t)
	w.put(fs.Trigger{Name: "f", On: []fs.Match{{Events: fs.EventArrive | fs.EventForeign, Globs: []string{"/in/*"}}}})
	w.deliver("/in/a")
	w.finish("", inlineCommit(w.resolve("/in/a"), 1, "stamp"))

	for range 2 {
		w.undoLast()
		w.wantStates("f", "/in/a:missing(undone)")
		w.undoLast()
		w.wantStates("f", "/in/a:done")
	}
}

// A batch can postpone the event of an older version beyond the end of a newer one.
func TestOlderVersionDoesNotHideADrop(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a", "/in/a")
	w.do(&fs.Requeue{IDs: []fs.InvocationID{w.waiting()[1].ID}, Drop: true, Skip: fs.SkipByPerson})
	w.finish("")
	w.wantStates("f", "/in/a:skipped(dropped)")
}
