package undo

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// An office is a world whose function f has a rule for /in/**.
type office struct {
	*world
	addsUp bool // the function's calls have such effects
}

func newOffice(t *testing.T, events fs.EventType) *office {
	o := &office{world: newWorld(t), addsUp: true}
	rule := fs.Match{Events: events, Globs: []string{"/in/**"}}
	o.do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "good", On: []fs.Match{rule}}, Source: []byte("x")})
	o.program("mkdir /in; mkdir /in/d; mkdir /out")
	return o
}

func (o *office) Selects(_ string, e *fs.Event) bool { return state.Within(e.Path, "/in") }

// closing returns the operations of a command, which closes a file that it writes.
func (o *office) closing(r kv.Reader, command string) []fs.Op {
	ops := o.ops(r, command)
	if commit, ok := ops[len(ops)-1].(*fs.Commit); ok {
		commit.Close = true
	}
	return ops
}

// play runs commands. One that begins with a version is a call for the oldest event, whose own
// commands are separated by commas. With +, it asks for a further step.
func (o *office) play(script string) {
	o.t.Helper()
	for command := range strings.SplitSeq(script, ";") {
		version, commands, isCall := strings.Cut(strings.TrimSpace(command), ":")
		if isCall {
			o.commit(version, commands)
		} else {
			o.do(o.closing(o.v, command)...)
		}
	}
}

func (o *office) commit(version, commands string) {
	o.t.Helper()
	waiting, err := state.Waiting(o.v, "f", 0, 1)
	o.must(err)
	inv := waiting[0]

	private, all := kv.NewOverlay(o.v), []fs.Op(nil)
	for c := range strings.FieldsFuncSeq(commands, func(r rune) bool { return r == ',' }) {
		ops := o.closing(private, c)
		_, _, err := o.m.Apply(private, &fs.Tx{Ops: ops})
		o.must(err)
		all = append(all, ops...)
	}

	version, goesOn := strings.CutSuffix(version, "+")
	ack := &fs.Ack{ID: inv.ID, Step: inv.Event.Step, Version: version, Again: goesOn, AddsUp: o.addsUp && len(all) > 0}
	o.now++
	_, _, err = o.m.Apply(o.v, &fs.Tx{Time: o.now, Chain: append(inv.Event.Chain, "f"), Ops: append(all, ack)})
	o.must(err)
}

// again undoes the bad version. It returns the queue, the dead letters and the skipped files.
func (o *office) again(replay *Replay) string {
	o.t.Helper()
	var skipped []string
	q := Request{Trigger: "f", Version: "bad", Again: true, Rules: o, Replay: replay}
	q.Rerun = func(f Rerun) {
		if f.Skipped != "" {
			skipped = append(skipped, f.Skipped+":"+f.Path)
		}
	}
	o.undo(q)

	problems, err := state.Check(o.v)
	o.must(err)
	expect(o.t, "the invariants", fmt.Sprint(problems), "[]")
	pending, dead := o.queue()
	return strings.Join(strings.Fields(fmt.Sprint(pending, " ", dead, " ", strings.Join(skipped[len(skipped)/2:], " "))), " ")
}

func (o *office) states() string {
	var list []string
	o.must(state.OutcomesOf(o.v, "f", func(f *fs.Outcome) error {
		list = append(list, path.Base(f.Path)+":"+string(f.State))
		return nil
	}))
	return strings.Join(list, " ")
}

func TestWhichFilesRunAgain(t *testing.T) {
	const booked = "write /in/a 1; bad: write /out/r 1"
	selfWoken := "write /in/a 0"
	for i := range fs.MaxChain {
		selfWoken += fmt.Sprint("; bad: write /in/a ", i+1)
	}

	for name, test := range map[string]struct {
		converter    bool
		script, want string
	}{
		"in their order":         {script: "write /in/b 1; write /in/a 1; bad: write /out/b 1; bad: write /out/a 1", want: "/in/b /in/a"},
		"renamed":                {script: booked + "; mv /in/a /in/b", want: "/in/b"},
		"another has its name":   {script: booked + "; mv /in/a /in/b; write /in/a 2; good: write /out/s 1", want: "/in/b"},
		"linked":                 {script: booked + "; ln /in/a /in/0", want: "/in/a"},
		"moved by its call":      {script: "write /in/a 1; bad: mv /in/a /out/a", want: "/in/a"},
		"removed by its call":    {script: "write /in/a 1; bad: rm /in/a", want: "/in/a"},
		"replaced by its call":   {script: "write /in/a 1; bad: write /out/t 2, mv /out/t /in/a; bad:", want: "/in/a"},
		"the call wrote nothing": {script: "write /in/a 1; bad:", want: "/in/a"},

		"steps":                   {script: "write /in/a 1; bad+: write /out/r 1; bad+: write /out/r 2; bad: write /out/r 3", want: "/in/a"},
		"the last step is idle":   {script: "write /in/a 1; bad+: write /out/r 1; bad:", want: "/in/a"},
		"the last step is good":   {script: "write /in/a 1; bad+: write /out/r 1; good:", want: "/in/a"},
		"the last step is to run": {script: "write /in/a 1; bad+: write /out/r 1", want: "/in/a"},

		"it has woken itself":        {script: selfWoken, want: "/in/a"},
		"its own event waits":        {script: "write /in/a 1; bad: mv /in/a /in/b", want: "/in/a"},
		"a result has woken it":      {script: "write /in/a 1; bad: write /in/r 1; bad: write /out/r 1", want: "/in/a"},
		"a later call was idle":      {converter: true, script: booked + "; mv /in/a /in/b; good:", want: "/in/b"},
		"a later call has converted": {converter: true, script: booked + "; mv /in/a /in/b; good: write /out/s 1"},
		"converted twice":            {converter: true, script: booked + "; write /in/a 2; bad: write /out/r 2", want: "/in/a"},
		"its event waits":            {converter: true, script: booked + "; write /in/a 2", want: "/in/a"},
		"replaced, at a converter": {
			converter: true, script: booked + "; write /out/t 2; mv /out/t /in/a; bad: write /out/r 2", want: "/in/a",
		},

		"deleted":       {script: booked + "; rm /in/a", want: "deleted:/in/a"},
		"moved outside": {script: booked + "; mv /in/a /out/a", want: "moved:/out/a"},
		"booked twice":  {script: booked + "; write /in/a 2; bad: write /out/r 2", want: "/in/a /in/a overwritten:/in/a"},
		"overwritten":   {script: booked + "; write /in/a 2; good: write /out/s 2", want: "/in/a overwritten:/in/a"},
		"superseded":    {script: "write /in/a 1; bad: mv /in/a /out/a; write /in/a 2; good: rm /in/a", want: "superseded:/in/a"},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOffice(t, fs.EventArrive|fs.EventReady)
			o.addsUp = !test.converter
			o.play(test.script)
			expect(t, "the first run", o.again(nil), test.want)

			before, _ := o.queue()
			o.again(nil)
			after, _ := o.queue()
			expect(t, "the queue after a repetition", after, before)
			for range strings.Fields(after) {
				o.play("good: write /out/new 1")
			}
			if states := o.states(); name != "superseded" && strings.Contains(states, "missing") {
				t.Errorf("after the calls: %s", states)
			}
		})
	}
}

func TestFileThatTheCallHadRemovedRunsToo(t *testing.T) {
	o := newOffice(t, fs.EventArrive)
	o.play("write /in/a 1; write /in/b 1; bad: rm /in/a, rm /in/b")
	o.do(&fs.Requeue{IDs: []fs.InvocationID{2}, Drop: true, Skip: fs.SkipOutOfReach})
	expect(t, "the queue", o.again(nil), "/in/a /in/b")
}

func TestFileThatWaitsAlreadyIsNotQueued(t *testing.T) {
	o := newOffice(t, fs.EventArrive)
	o.play("write /in/a 1; write /in/b 1; bad: write /out/a 1; bad: write /out/b 1")
	o.undo(undoBad)
	expect(t, "the states", o.states(), "a:missing b:missing")

	o.play("mv /in/b /in/c")
	expect(t, "the queue", o.again(nil), "/in/c /in/a")
}

func TestEventsWithoutStatesRunOnce(t *testing.T) {
	for script, want := range map[string]string{
		"write /in/a 1; bad: write /out/r 1; mv /in/a /in/b":                     "/in/b",
		"write /in/a 1; bad: write /out/r 1; write /in/a 2; bad: write /out/r 2": "/in/a",
		"write /in/a 1; bad+: write /out/r 1; bad+: write /out/r 2; bad:":        "/in/a",
		"write /in/a 1; bad: write /in/a 2; bad: write /in/a 3":                  "/in/a",
		"write /in/a 1; bad: write /out/r 1; rm /in/a":                           "deleted:/in/a",
	} {
		o := newOffice(t, fs.EventClose)
		o.play(script)
		expect(t, script, o.again(nil), want)
	}
}

func TestReplayGoesByTheFile(t *testing.T) {
	const first = "write /in/a 1; bad: write /out/r 1; write /in/b 1; "
	for script, want := range map[string]string{
		"good: write /out/r 2; mv /in/b /in/c":                     "/in/a /in/c",
		"good+: write /out/r 2; good+: write /out/r 3; good:":      "/in/a /in/b",
		"good+: write /out/r 2; good: write /out/r 3":              "/in/a /in/b",
		"good+: write /out/r 2":                                    "/in/a /in/b",
		"good: write /out/r 2; mv /in/b /out/b; mv /in/a /in/left": "",
	} {
		o := newOffice(t, fs.EventArrive)
		o.play(first + script)
		expect(t, script, o.again(replaying().Replay), want)
	}
}

func TestQuietFolderRunsAgain(t *testing.T) {
	for _, call := range []string{"write /out/r 1", "mv /in/d /out/d", "rm /in/d/a, rm /in/d", "mv /in/d/a /in/d/b"} {
		o := newOffice(t, 0)
		rule := fs.Match{Events: fs.EventArrive | fs.EventReady, Globs: []string{"/in/*/"}}
		o.do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "quiet", On: []fs.Match{rule}}, Source: []byte("x")})
		o.play("write /in/d/a 1; bad: " + call)
		expect(t, call, o.again(nil), "/in/d")

		o.play("good: write /out/new 1")
		expect(t, call+": the states", o.states(), "d:done")
	}
}

func TestBatchThatHasPostponedAFile(t *testing.T) {
	o := newOffice(t, fs.EventArrive)
	o.play("write /in/a 1; write /in/b 1")
	o.do(append(o.ops(o.v, "write /out/b 1"), &fs.Ack{ID: 1, Version: "bad", Again: true}, &fs.Ack{ID: 2, Version: "bad"})...)
	o.play("bad: write /out/a 1")
	expect(t, "the queue", o.again(nil), "/in/a /in/b")
}

func TestOverwrittenVersionNeedsAPerson(t *testing.T) {
	for _, overwrite := range []string{"write /in/a 2", "write /out/t 2; mv /out/t /in/a"} {
		o := newOffice(t, fs.EventArrive|fs.EventReady)
		o.play("write /in/a 1; bad: write /out/r 1; " + overwrite + "; bad: write /out/r 2")
		o.again(nil)
		o.again(nil)
		o.play("good: write /out/r 2")

		letters, err := state.DeadLetters(o.v, "f", 0, 10)
		o.must(err)
		if len(letters) != 1 || !letters[0].Lost() {
			t.Fatalf("after %q, the letters are %+v", overwrite, letters)
		}
		o.do(&fs.Requeue{IDs: []fs.InvocationID{letters[0].ID}, Drop: true, Skip: fs.SkipByPerson})
		expect(t, "the states after the drop", o.states(), "a:done")
	}
}

func TestNamesakesReturnSideBySide(t *testing.T) {
	for _, take := range []string{"mv /in/a.x.y /out/DAY", "rm /in/a.x.y", "mv /in/a.x.y /out/a"} {
		o := newOffice(t, fs.EventArrive|fs.EventReady)
		for _, day := range []string{"1", "2", "3"} {
			o.play(strings.ReplaceAll("write /in/a.x.y DAY; bad: write /out/ledger DAY, "+take, "DAY", day))
		}
		before := o.states()

		redo := undoBad
		redo.Redo = true
		o.undo(undoBad)
		expect(t, take+": the states", o.states(), "a-1.x.y:missing a-2.x.y:missing a.x.y:missing")
		o.undo(redo)
		expect(t, take+": the states after a redo", o.states(), before)
		expect(t, take, o.again(nil), "/in/a-1.x.y /in/a-2.x.y /in/a.x.y")
	}
}

func TestVersionThatIsOverwrittenAfterItsUndoNeedsAPerson(t *testing.T) {
	for _, take := range []string{"", ", mv /in/a /out/a", ", rm /in/a"} {
		for next, want := range map[string]int{
			"write /in/a 2":                   1,
			"write /out/t 2; mv /out/t /in/a": 1,
			"rm /in/a; write /in/a 2":         1,
			"write /in/b 2":                   0,
			"mv /in/a /in/b":                  0,
		} {
			o := newOffice(t, fs.EventArrive|fs.EventReady)
			o.play("write /in/a 1; bad: write /out/r 1" + take)
			o.undo(undoBad)
			o.play(next + "; good: write /out/r 2")
			o.again(nil)

			letters, err := state.DeadLetters(o.v, "f", 0, 10)
			o.must(err)
			if len(letters) != want {
				t.Errorf("%s; %s: the letters are %+v", take, next, letters)
			}
		}
	}
}

func TestPlainUndoLeavesALetterUntilItsRedo(t *testing.T) {
	const booked = "write /in/a 1; bad: write /out/r 1; "
	for script, want := range map[string]int{
		booked + "write /in/a 2; good: write /out/s 2":                                                  1,
		booked + "write /out/t 2; mv /out/t /in/a; good: write /out/s 2":                                1,
		booked + "write /in/a 2; bad: write /out/r 2; write /in/a 3":                                    2,
		"write /in/a 1; bad+: write /out/r 1; bad: write /out/r 2; rm /in/a":                            0,
		"write /in/a 1; bad: write /in/a 2; bad: write /in/a 3":                                         0,
		"write /in/a 1; bad: write /out/t 2, mv /out/t /in/a; bad:":                                     0,
		"write /in/a 1; bad+: write /out/r 1; bad: write /out/r 2; write /in/a 2; good: write /out/s 2": 1,
	} {
		o := newOffice(t, fs.EventArrive|fs.EventReady)
		o.play(script)
		wantLetters := func(step string, want int) {
			letters, err := state.DeadLetters(o.v, "f", 0, 10)
			o.must(err)
			if len(letters) != want {
				t.Errorf("%s: after the %s, the letters are %+v", script, step, letters)
			}
		}

		redo := undoBad
		redo.Redo = true
		o.undo(undoBad)
		wantLetters("undo", want)
		o.undo(redo)
		wantLetters("redo", 0)
	}
}
