package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// A clerk is a world with the function "f", and plays its dispatcher.
type clerk struct {
	*world
	addsUp  bool // the function's calls have such effects
	removes bool // they remove their files
	calls   []string
}

const readyEvents = fs.EventArrive | fs.EventReady | fs.EventFolder

func newClerk(t *testing.T, rule fs.Match) *clerk {
	c := &clerk{world: newUpgradedWorld(t), addsUp: true}
	c.put(fs.Trigger{Name: "f", On: []fs.Match{rule}})
	c.place("/in", fs.ModeDir)
	c.place("/out", fs.ModeDir)
	return c
}

func readyBelowIn(more fs.EventType) fs.Match {
	return fs.Match{Events: readyEvents | more, Globs: []string{"/in/**"}}
}

// send writes a file as cp does, an hour after the last change.
func (c *clerk) send(p, content string) {
	c.now += 3600e9
	ino := c.place(p, fs.ModeRegular)
	c.do(&fs.SetAttr{Ino: ino, Set: fs.SetSize})
	c.do(inlineCommit(ino, 0, content))
}

// replace writes a file as rsync does.
func (c *clerk) replace(p, content string) {
	c.send("/out/tmp", content)
	c.move("/out/tmp", p)
}

func (c *clerk) extend(p, content string) {
	ino := c.resolve(p)
	c.do(inlineCommit(ino, c.attr(ino).Size, content))
}

func (c *clerk) move(from, to string) {
	c.do(c.moveOp(from, to))
	for isFolder := func(inv fs.Invocation) bool { return inv.Event.Type == fs.EventFolder }; ; {
		list := c.waiting()
		at := slices.IndexFunc(list, isFolder)
		if at < 0 {
			return
		}
		c.do(&fs.Unfold{ID: list[at].ID, Entries: 100})
	}
}

// restore deletes a file, and brings it back from the trash.
func (c *clerk) restore(p string) {
	c.now += 3600e9
	c.do(c.removeOp(p))
	deletion := c.history().TxNum
	c.reapAll()
	c.do(&fs.Undo{Record: deletion})
}

func (c *clerk) callTx(inv *fs.Invocation, ops ...fs.Op) *fs.Tx {
	tx := c.tx(append(ops, &fs.Ack{ID: inv.ID, Step: inv.Event.Step, AddsUp: c.addsUp})...)
	tx.Chain = []string{"f"}
	return tx
}

// work judges each waiting event as the dispatcher does under ready. It notes the calls, and the
// parts for which events wait.
func (c *clerk) work() {
	c.t.Helper()
	list := c.waiting()
	for i := range list {
		inv := &list[i]
		drop := &fs.Requeue{IDs: []fs.InvocationID{inv.ID}, Drop: true, Overtaken: true}
		for _, later := range list[i+1:] {
			if later.Event.Type == fs.EventArrive && later.Event.Path == inv.Event.Path && later.Event.Pass == 0 {
				drop.Successor = later.ID
			}
		}
		_, atPath, err := entryAt(c.v, inv.Event.Path)
		c.must(err)
		rep, err := RepetitionOf(c.v, "f", inv.ID, false)
		c.must(err)

		switch {
		case inv.Event.Type != fs.EventArrive:
			c.do(&fs.Ack{ID: inv.ID})
		case atPath == 0:
			drop.Skip = fs.SkipOutOfReach
			c.do(drop)
		case drop.Successor != 0:
			c.do(drop)
		case rep.Call != 0:
			drop.Skip = fs.SkipHandled
			c.do(drop)
		case rep.Used != "":
			c.calls = append(c.calls, "waits:"+rep.Used)
		case rep.Original != 0:
			c.calls = append(c.calls, "waits:copy")
		case rep.Doubtful:
			c.calls = append(c.calls, "waits:person")
		case rep.Undecided != "":
			c.calls = append(c.calls, "waits:"+rep.Undecided)
		default:
			var ops []fs.Op
			if c.removes {
				ops = append(ops, c.removeOp(inv.Event.Path))
			}
			_, err := c.apply(c.callTx(inv, ops...))
			c.must(err)
			c.calls = append(c.calls, inv.Event.Path)
		}
	}
	c.check()
}

// wantCalls works off the queue, and compares the calls since the last comparison.
func (c *clerk) wantCalls(want string) {
	c.t.Helper()
	c.work()
	if got := strings.Join(c.calls, " "); got != want {
		c.t.Fatalf("the calls are %q, want %q", got, want)
	}
	c.calls = nil
}

func (c *clerk) runByPerson(p string) {
	a := c.attr(c.resolve(p))
	c.do(&fs.Enqueue{Trigger: "f", Event: fs.Event{
		Type: fs.EventArrive, Path: p, Ino: a.Ino, Mode: a.Mode, Version: a.Version, Size: a.Size, Pass: fs.PassOfOne,
	}})
}

func TestWhichArrivalsOfAHandledFileRun(t *testing.T) {
	rename := func(c *clerk) { c.move("/in/d/a", "/in/d/b") }
	restore := func(c *clerk) { c.restore("/in/d/a") }

	for name, test := range map[string]struct {
		asks      fs.EventType
		converter bool
		change    func(*clerk)
		want      string
	}{
		"renamed":               {change: rename},
		"restored":              {change: restore},
		"its folder is renamed": {change: func(c *clerk) { c.move("/in/d", "/in/e") }},
		"linked":                {change: func(c *clerk) { c.link("/in/d/a", "/in/b") }},
		"moved out and back":    {change: func(c *clerk) { c.move("/in/d/a", "/out/a"); c.move("/out/a", "/in/a") }},
		"written again":         {change: func(c *clerk) { c.send("/in/d/a", "monday") }, want: "/in/d/a"},
		"appended to":           {change: func(c *clerk) { c.extend("/in/d/a", "!") }, want: "/in/d/a"},
		"run by a person":       {change: func(c *clerk) { c.runByPerson("/in/d/a") }, want: "/in/d/a"},
		"copied": {want: "/in/b", change: func(c *clerk) {
			ino := c.place("/in/b", fs.ModeRegular)
			c.do(&fs.Clone{Src: c.resolve("/in/d/a"), Dst: ino, Len: 6}, &fs.Commit{Ino: ino, Close: true})
		}},
		"renamed after a run that found nothing to do": {want: "/in/d/a", change: func(c *clerk) {
			c.addsUp = false
			c.runByPerson("/in/d/a")
			c.work()
			rename(c)
		}},

		"renamed, at a converter":         {converter: true, change: rename, want: "/in/d/b"},
		"restored, at a converter":        {converter: true, change: restore, want: "/in/d/a"},
		"renamed, under ignore handled":   {converter: true, asks: fs.EventUnhandled, change: rename},
		"renamed, with a rule for that":   {asks: fs.EventRename, change: rename, want: "/in/d/b"},
		"renamed, with a rule for remove": {asks: fs.EventRemove, change: rename},
		"restored after a heard removal":  {asks: fs.EventRemove, change: restore, want: "/in/d/a"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClerk(t, readyBelowIn(test.asks))
			c.addsUp = !test.converter
			c.send("/in/d/a", "monday")
			c.wantCalls("/in/d/a")

			test.change(c)
			c.wantCalls(test.want)
			if dead := c.statsOf("f").Dead; dead > 0 {
				t.Errorf("%d dead letters", dead)
			}
		})
	}
}

func TestRepetitionIsRefusedAtItsCommit(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	c.send("/in/a", "monday")
	c.link("/in/a", "/in/b")
	both := c.waiting() // both calls run

	_, err := c.apply(c.callTx(&both[1]))
	c.must(err)
	c.txFails(fs.KindConflict, c.callTx(&both[0]))
	c.wantCalls("")
	c.wantStates("f", "/in/a:done(handled) /in/b:done")
}

func TestFileThatIsRenamedDuringItsCall(t *testing.T) {
	for _, foundItGone := range []bool{false, true} {
		c := newClerk(t, readyBelowIn(0))
		c.send("/in/a", "monday")
		running := c.waiting()[0]
		c.move("/in/a", "/in/b")

		call, want := c.callTx(&running), ""
		if foundItGone {
			call.Pre, want = []fs.Pre{{Kind: fs.PreEntry, Ino: c.resolve("/in"), Name: "a"}}, "/in/b"
		}
		_, err := c.apply(call)
		c.must(err)
		c.wantCalls(want)
	}
}

func TestWhichEarlierCallsRefuseOneThatAddsUp(t *testing.T) {
	for name, first := range map[string]struct{ certain, writes, refuses bool }{
		"a program has written a file": {writes: true, refuses: true},
		"a program has left the file":  {},
		"a script has made a preview":  {certain: true, writes: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClerk(t, readyBelowIn(0))
			c.send("/in/draft", "monday")
			var ops []fs.Op
			if first.writes {
				ops = c.newFile(c.resolve("/out"), "result")
			}
			call := c.tx(append(ops, &fs.Ack{ID: c.waiting()[0].ID, Certain: first.certain})...)
			call.Chain = []string{"f"}
			_, err := c.apply(call)
			c.must(err)

			c.move("/in/draft", "/in/final")
			rep, err := RepetitionOf(c.v, "f", c.waiting()[0].ID, true)
			if err != nil || (rep.Call != 0) != first.refuses {
				t.Errorf("%+v, %v", rep, err)
			}
		})
	}
}

func TestOtherNameOfARemovedFileIsNotBooked(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	c.removes = true
	c.send("/in/a", "monday")
	c.link("/in/a", "/in/b")
	c.wantCalls("/in/a")
}

func TestEffectsOfAnEarlierStepCount(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	c.send("/in/a", "monday")
	step := c.tx(&fs.Ack{ID: c.waiting()[0].ID, Again: true, AddsUp: true})
	step.Chain = []string{"f"}
	_, err := c.apply(step)
	c.must(err)

	c.addsUp = false
	c.wantCalls("/in/a")
	c.move("/in/a", "/in/b")
	c.wantCalls("")
}

func TestFunctionStillWakesItselfByWriting(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	c.send("/in/a", "monday")
	_, err := c.apply(c.callTx(&c.waiting()[0], inlineCommit(c.resolve("/in/a"), 0, "next")))
	c.must(err)

	_, err = c.apply(c.callTx(&c.waiting()[0], c.moveOp("/in/a", "/in/a.booked")))
	c.must(err)
	c.wantCalls("")
}

func TestPairThatIsSentAgain(t *testing.T) {
	pairs := func(t *testing.T) *clerk {
		c := newClerk(t, fs.Match{Events: readyEvents, Globs: []string{"/in/**/*.{csv,tsv}"}, Needs: []string{"{stem}.xml"}})
		c.send("/in/d/a.csv", "monday")
		c.send("/in/d/a.xml", "monday")
		c.wantCalls("/in/d/a.csv")
		return c
	}

	for name, write := range map[string]func(*clerk, string, string){"in place": (*clerk).send, "by rename": (*clerk).replace} {
		for first, second := range map[string]string{"/in/d/a.csv": "/in/d/a.xml", "/in/d/a.xml": "/in/d/a.csv"} {
			t.Run(name+" "+baseOf(first), func(t *testing.T) {
				c := pairs(t)
				write(c, first, "tuesday")
				c.wantCalls("waits:" + second)
				write(c, second, "tuesday")
				c.wantCalls("/in/d/a.csv")
				c.wantStates("f", "/in/d/a.csv:done")
			})
		}
	}

	t.Run("a person takes it as it is", func(t *testing.T) {
		c := pairs(t)
		c.send("/in/d/a.csv", "corrected")
		c.runByPerson("/in/d/a.csv")
		c.wantCalls("waits:/in/d/a.xml /in/d/a.csv")
		c.wantCalls("")
	})
	t.Run("renamed and restored", func(t *testing.T) {
		c := pairs(t)
		c.move("/in/d", "/in/e")
		c.move("/in/e/a.xml", "/in/e/b.xml")
		c.move("/in/e/a.csv", "/in/e/b.csv")
		c.restore("/in/e/b.xml")
		c.restore("/in/e/b.csv")
		c.wantCalls("")
		c.wantStates("f", "/in/e/b.csv:done(handled)")

		c.send("/in/e/b.csv", "tuesday")
		c.wantCalls("waits:/in/e/b.xml")
	})
	t.Run("the mate arrives again during the call", func(t *testing.T) {
		c := pairs(t)
		c.send("/in/b.xml", "monday")
		c.send("/in/b.csv", "monday")
		running := c.waiting()[0]
		c.send("/in/b.xml", "tuesday")
		_, err := c.apply(c.callTx(&running))
		c.must(err)

		c.wantCalls("waits:/in/b.csv")
		c.send("/in/b.csv", "tuesday")
		c.wantCalls("/in/b.csv")
	})
	t.Run("another head shares the mate", func(t *testing.T) {
		c := pairs(t)
		c.send("/in/d/a.tsv", "monday")
		c.wantCalls("/in/d/a.tsv")
	})
	t.Run("a converter runs at once", func(t *testing.T) {
		c := pairs(t)
		c.addsUp = false
		c.send("/in/b.xml", "monday")
		for range 2 {
			c.send("/in/b.csv", "any day")
			c.wantCalls("/in/b.csv")
		}
	})
}

func TestUnitWhoseProgramHasOnlyCreatedItsTable(t *testing.T) {
	c := newClerk(t, fs.Match{Events: readyEvents, Globs: []string{"/in/**/*.csv"}, Needs: []string{"{stem}.xml"}})
	c.addsUp = false
	c.send("/in/d/a.xml", "monday")
	c.send("/in/d/a.csv", "monday")
	_, err := c.apply(c.callTx(&c.waiting()[0], c.newFile(c.resolve("/out"), "table")...))
	c.must(err)

	c.move("/in/d", "/in/e")
	second := c.waiting()[0].ID
	if rep, err := RepetitionOf(c.v, "f", second, true); rep.Call == 0 || err != nil {
		t.Fatalf("a call that adds to the table may commit: %+v, %v", rep, err)
	}
	c.do(&fs.Requeue{IDs: []fs.InvocationID{second}, Drop: true, Skip: fs.SkipHandled})
	c.move("/in/e", "/in/f")
	c.wantCalls("")
}

func TestRenamedFolderUnitIsHandledOnce(t *testing.T) {
	for head, rule := range unitRules {
		t.Run(rule.Globs[0], func(t *testing.T) {
			c := newClerk(t, rule)
			c.send("/in/d/sub/data", "monday")
			c.send("/in/d/done", "x")
			c.wantCalls("/in/d" + head)

			c.move("/in/d", "/in/e")
			c.move("/in/e", "/in/f")
			c.wantCalls("")

			c.send("/in/f/late", "monday")
			c.send("/in/f/done", "x")
			c.wantCalls("/in/f" + head)
		})
	}
}

func TestWhichVersionsThatAnUndoRestoresRun(t *testing.T) {
	for name, test := range map[string]struct {
		converter bool
		versions  string // those with ! get their calls
		undone    int
		want      string
	}{
		"both were booked":      {versions: "monday! mistake!", undone: 1},
		"the mistake waits":     {versions: "monday! mistake", undone: 1},
		"two mistakes":          {versions: "monday! mistake! another!", undone: 2},
		"it had no call":        {versions: "monday mistake!", undone: 1, want: "/in/a"},
		"only those around it":  {versions: "sunday! monday mistake!", undone: 1, want: "/in/a"},
		"both were converted":   {converter: true, versions: "monday! mistake!", undone: 1, want: "/in/a"},
		"its record is evicted": {versions: "monday! a! b! c! d! e!", undone: 5, want: "waits:person"},
		"no call among many":    {versions: "a! b! c! sunday! monday mistake!", undone: 1, want: "/in/a"},
		"after many others":     {versions: "a! b! c! d! e! monday! mistake!", undone: 1},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClerk(t, readyBelowIn(0))
			c.addsUp = !test.converter
			var records []fs.TxNum // of the truncations
			for version := range strings.FieldsSeq(test.versions) {
				c.send("/in/a", version)
				records = append(records, c.history().TxNum-1)
				if strings.HasSuffix(version, "!") {
					c.wantCalls("/in/a")
				}
			}

			for _, record := range slices.Backward(records[len(records)-test.undone:]) {
				c.do(&fs.Undo{Record: record, Force: true})
			}
			versions := strings.Fields(test.versions)
			if got, want := c.contentAt("/in/a"), versions[len(versions)-1-test.undone]; got != want {
				t.Fatalf("the file has %q, want %q", got, want)
			}
			c.wantCalls(test.want)

			c.send("/in/a", "friday")
			c.wantCalls("/in/a")
		})
	}
}

func TestWhichFilesHaveABookedBeginning(t *testing.T) {
	extend := func(c *clerk) { c.extend("/in/a", "!") }
	for name, test := range map[string]struct {
		rule      fs.EventType
		converter bool
		first     string
		change    func(*clerk)
		want      bool
	}{
		"appended to":                      {first: "monday", change: extend, want: true},
		"appended to, and moved":           {first: "monday", want: true, change: func(c *clerk) { extend(c); c.move("/in/a", "/in/b") }},
		"restored, appended to":            {first: "monday", want: true, change: func(c *clerk) { c.restore("/in/a"); c.work(); extend(c) }},
		"appended to, and moved by a copy": {first: "monday", want: true, change: func(c *clerk) { extend(c); c.moveByCopy("/in/a", "/in/b") }},
		"moved by a copy, and appended to": {first: "monday", want: true, change: func(c *clerk) { c.moveByCopy("/in/a", "/in/b"); c.extend("/in/b", "!") }},
		"at a mirror":                      {first: "monday", rule: readyEvents | fs.EventRename, change: extend},
		"written again":                    {first: "monday", change: func(c *clerk) { c.send("/in/a", "monday!") }},
		"replaced":                         {first: "monday", change: func(c *clerk) { c.replace("/in/a", "monday!") }},
		"it was empty":                     {change: extend},
		"its call did nothing":             {first: "monday", converter: true, change: extend},
		"without ready":                    {first: "monday", rule: fs.EventArrive, change: extend, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClerk(t, fs.Match{Events: cmp.Or(test.rule, readyEvents), Globs: []string{"/in/**"}})
			c.addsUp = !test.converter
			if test.first == "" {
				c.do(&fs.Commit{Ino: c.place("/in/a", fs.ModeRegular), Close: true})
			} else {
				c.send("/in/a", test.first)
			}
			c.wantCalls("/in/a")

			test.change(c)
			list := c.waiting()
			if rep, err := RepetitionOf(c.v, "f", list[len(list)-1].ID, true); err != nil || (rep.Overlap != nil) != test.want {
				t.Errorf("%+v, %v", rep, err)
			}
		})
	}
}

// unitRules has a rule for each kind of unit with a folder, by the end of its head's path.
var unitRules = map[string]fs.Match{
	"":      {Events: readyEvents, Globs: []string{"/in/*/"}},
	"/done": {Events: readyEvents, Globs: []string{"/in/*/done"}, Needs: []string{"."}},
}

func TestLargeUnitThatArrivesAgainWaitsForAPerson(t *testing.T) {
	changes := map[string]func(*clerk){
		"restored": func(c *clerk) { c.restore("/in/d/done") }, "renamed": func(c *clerk) { c.move("/in/d", "/in/e") },
	}
	for head, rule := range unitRules {
		for name, change := range changes {
			t.Run(rule.Globs[0]+" "+name, func(t *testing.T) {
				c := newClerk(t, rule)
				for i := range maxParts {
					c.send(fmt.Sprint("/in/d/", i), "monday")
				}
				c.send("/in/d/done", "x")
				c.wantCalls("/in/d" + head)

				change(c)
				c.wantCalls("waits:person")
			})
		}
	}
}

// f converts the folders in /in to /out, and g takes those results.
func TestRenamedFolderAtAConverterFollowsTheLaterStage(t *testing.T) {
	for head, rule := range unitRules {
		for books, want := range map[bool]string{false: "/in/e" + head, true: ""} {
			t.Run(fmt.Sprint(rule.Globs[0], " ", books), func(t *testing.T) {
				c := newClerk(t, rule)
				c.addsUp = false
				c.put(fs.Trigger{Name: "g", On: []fs.Match{{Events: readyEvents, Globs: []string{"/out/*"}}}})
				c.send("/in/d/done", "x")
				_, err := c.apply(c.callTx(&c.waiting()[0], c.newFile(c.resolve("/out"), "d")...))
				c.must(err)
				call := c.tx(&fs.Ack{ID: c.waiting()[0].ID, AddsUp: books})
				call.Chain = []string{"f", "g"}
				_, err = c.apply(call)
				c.must(err)

				c.move("/in/d", "/in/e")
				c.wantCalls(want)
			})
		}
	}
}

func TestFolderThatIsMovedFileByFileIsHandledOnce(t *testing.T) {
	c := newClerk(t, unitRules[""])
	c.send("/in/d/a", "monday")
	c.send("/in/d/b", "monday")
	c.wantCalls("/in/d")

	c.place("/in/e", fs.ModeDir)
	c.move("/in/d/a", "/in/e/a")
	c.move("/in/d/b", "/in/e/b")
	c.wantCalls("")

	c.send("/in/f/c", "tuesday")
	c.move("/in/e/a", "/in/f/a")
	c.wantCalls("/in/f")
}

// While a function is renamed, its former name has no rules. A call that ends then has not moved
// its file out of the rules, so its record must not come to cover a later version.
func TestCallThatEndsWithoutRulesCoversNoLaterVersion(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	c.send("/in/a", "monday")
	c.put(fs.Trigger{Name: "f"})
	_, err := c.apply(c.callTx(&c.waiting()[0]))
	c.must(err)
	c.put(fs.Trigger{Name: "f", On: []fs.Match{readyBelowIn(0)}})

	c.send("/in/a", "tuesday")
	c.move("/in/a", "/in/b")
	c.wantCalls("/in/b")
}
