package admit

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
)

// A world is metadata in memory, with the function "f" and files in the root. Its clock stands.
type world struct {
	t       *testing.T
	meta    fs.Meta
	spec    *script.Spec
	trigger fs.Trigger
	inodes  map[string]fs.Ino

	// verdict is about the first arrival of /a.csv. A test may change its invocation.
	verdict Verdict
}

func clock() int64 { return 1 }

func newWorld(t *testing.T, rule string) *world {
	w := &world{t: t, inodes: map[string]fs.Ino{}}
	node, err := meta.Memory(meta.Options{Clock: clock})
	w.must(err)
	t.Cleanup(func() { _ = node.Close() })
	w.meta, err = node.OpenSession(t.Context(), "test")
	w.must(err)

	source := "//wake:on " + rule + "\npackage f\n"
	w.spec, err = script.Parse("f", map[string]string{"f.go": source})
	w.must(err)
	w.trigger = registry.TriggerOf(w.spec)
	w.do(fs.UseUnchanged, &fs.PutTrigger{Trigger: w.trigger, Source: []byte(source)})

	w.write("a.csv")
	queued, err := w.meta.Waiting(t.Context(), "f", 0, 1, false)
	w.must(err)
	w.verdict.Inv = &queued[0]
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) do(use fs.Use, ops ...fs.Op) {
	w.t.Helper()
	_, err := w.meta.Propose(w.t.Context(), &fs.Tx{Time: clock(), Use: use, Ops: ops}, fs.Committed)
	w.must(err)
}

// open leaves a file open for writing, with a new content.
func (w *world) open(name string) {
	w.t.Helper()
	ino, exists := w.inodes[name]
	if !exists {
		var err error
		ino, _, err = w.meta.Alloc(w.t.Context())
		w.must(err)
		w.inodes[name] = ino
		w.do(fs.UseWrite, &fs.Create{Ino: ino, Parent: fs.RootIno, Name: name, Mode: fs.ModeRegular | 0o644})
	}
	w.do(fs.UseWrite, fs.UseOp(ino))
	w.do(fs.UseWrite, &fs.Commit{Ino: ino, Extents: []fs.Extent{{Len: 1, Inline: []byte("x")}}})
}

func (w *world) write(name string) {
	w.t.Helper()
	w.open(name)
	w.do(fs.UseNone, &fs.Commit{Ino: w.inodes[name], KeepTimes: true, Close: true})
}

// These change the world after the arrival.

func reopen(w *world)  { w.open("a.csv") }
func rewrite(w *world) { w.write("a.csv") }
func remove(w *world)  { w.do(fs.UseUnchanged, &fs.Unlink{Parent: fs.RootIno, Name: "a.csv"}) }

func markUnfinished(w *world) {
	a, err := w.meta.GetAttr(w.t.Context(), w.inodes["a.csv"])
	w.must(err)
	w.do(fs.UseUnchanged, fs.MarkUnfinished(&a, "cp was killed"))
}

func release(w *world) { w.verdict.Inv.StoredStage = fs.StageHeld }

func causeItself(w *world) { w.verdict.Inv.Event.Chain = []string{"f"} }

func narrowRule(w *world) {
	w.trigger.Version = "narrower"
	w.trigger.On[0].Globs = []string{"/*.txt"}
}

func dropFailed(w *world) {
	w.verdict.Inv.Error = "it has failed once"
	w.do(fs.UseUnchanged, &fs.Requeue{IDs: []fs.InvocationID{w.verdict.Inv.ID}, Drop: true})
}

func takeStep(w *world) {
	e := &w.verdict.Inv.Event
	e.Step, e.Input = 1, fs.Content{Ino: e.Ino, Version: e.Version}
}

func retrySteps(w *world) {
	w.verdict.Inv.Error = fs.ChangedBetweenSteps + "the file was written again"
}

// writeMate also takes the arrival that the mate causes.
func writeMate(w *world) {
	w.write("a.sum")
	queued, err := w.meta.Waiting(w.t.Context(), "f", 0, 10, false)
	w.must(err)
	w.verdict.Inv = &queued[len(queued)-1]
}

func openMate(w *world) { w.open("a.sum") }

func TestDecide(t *testing.T) {
	const arrive, ready, pair = "arrive /*.csv", "ready /*.csv", "ready /*.csv\n//wake:needs {stem}.sum"
	const batch = ready + "\n//wake:batch 10 1s"
	type changes []func(*world)
	for name, tt := range map[string]struct {
		rule    string
		changes changes
		want    action
		why     string // a part of the reason, or the path that it waits for
	}{
		"arrive, whole":         {arrive, nil, RunEvent, ""},
		"arrive, gone":          {arrive, changes{remove}, RunEvent, ""},
		"arrive, written again": {arrive, changes{rewrite}, RunEvent, ""},
		"arrive, open":          {arrive, changes{reopen}, ParkEvent, "/a.csv"},
		"arrive, unfinished":    {arrive, changes{markUnfinished}, RunEvent, ""},

		"ready, whole":         {ready, nil, RunEvent, ""},
		"ready, gone":          {ready, changes{remove}, DropEvent, "is gone"},
		"ready, written again": {ready, changes{rewrite}, DropEvent, "this version is skipped"},
		"ready, open":          {ready, changes{reopen}, ParkEvent, "/a.csv"},
		"ready, unfinished":    {ready, changes{markUnfinished}, HoldEvent, "cp was killed"},
		"ready, released":      {ready, changes{markUnfinished, release}, RunEvent, ""},

		"no longer waiting":  {ready, changes{dropFailed}, forgetEvent, ""},
		"no longer selected": {ready, changes{narrowRule}, DropEvent, "no rule of this version"},
		"its own change":     {ready, changes{causeItself}, RunEvent, ""},
		"its own, ignored":   {ready + "\n//wake:ignore own", changes{causeItself}, DropEvent, "itself"},

		"a mate is missing": {pair, nil, ParkEvent, "/a.sum"},
		"a mate is open":    {pair, changes{openMate}, ParkEvent, "/a.sum"},
		"a mate is whole":   {pair, changes{writeMate}, RunEvent, ""},

		"a step":                  {ready, changes{takeStep}, RunEvent, ""},
		"a step, written again":   {ready, changes{takeStep, rewrite}, RefuseEvent, "written again after step 1"},
		"a step, gone":            {ready, changes{takeStep, remove}, RefuseEvent, "moved or removed"},
		"a step, on its own file": {ready, changes{takeStep, causeItself, rewrite}, RunEvent, ""},
		"steps retried":           {ready, changes{takeStep, retrySteps}, RestartEvent, ""},
		"steps retried, gone":     {ready, changes{takeStep, retrySteps, remove}, DropEvent, "is gone"},

		"postponed, written again": {batch, changes{takeStep, rewrite}, RunEvent, ""},
		"postponed, retried":       {batch, changes{takeStep, retrySteps, rewrite}, RestartEvent, ""},
		"postponed, retried, gone": {batch, changes{takeStep, retrySteps, remove}, RunEvent, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, tt.rule)
			for _, change := range tt.changes {
				change(w)
			}

			v, judge := &w.verdict, Judge{Meta: w.meta, Clock: clock}
			w.must(judge.Decide(t.Context(), &w.trigger, w.spec, v, nil))
			if why := v.Reason + v.Wait.Path; v.Action != tt.want || !strings.Contains(why, tt.why) {
				t.Errorf("the action is %d (%s), want %d (%s)", v.Action, why, tt.want, tt.why)
			}
			if v.Action == ParkEvent && len(v.Reads) == 0 {
				t.Error("no change would end its wait")
			}
		})
	}
}
