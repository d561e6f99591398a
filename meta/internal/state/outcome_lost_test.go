package state

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func (c *clerk) letters() []fs.Invocation {
	list, err := DeadLetters(c.v, "f", 0, 100)
	c.must(err)
	return list
}

// contentAt reads a small file, which may be in the trash.
func (c *clerk) contentAt(p string) string {
	c.t.Helper()
	rest, isInTrash := strings.CutPrefix(p, "/.past/deleted/")
	kept := pastInode{view: c.v}
	var err error
	if isInTrash {
		kept.attr.Ino = fs.TrashIno
		for name := range strings.SplitSeq(rest, "/") {
			kept, err = lookupTrash(c.v, kept.attr.Ino, name)
			c.must(err)
		}
	} else {
		kept.n, err = getInode(c.v, c.resolve(p))
		c.must(err)
	}

	var content []byte
	c.must(walkExtents(kept.view, kept.n.Ino, 0, fs.MaxSize, func(e fs.Extent) bool {
		content = append(content, e.Inline...)
		return true
	}))
	return string(content)
}

var placeInLetter = regexp.MustCompile(`(?:has it as|, to) (/.*)$`)

// wantLost compares what is at the places that the letters name.
func (c *clerk) wantLost(want string) {
	c.t.Helper()
	var got []string
	for _, letter := range c.letters() {
		found := "nowhere"
		if m := placeInLetter.FindStringSubmatch(letter.Error); m != nil {
			found = c.contentAt(m[1])
		}
		if !letter.Lost() {
			found = letter.Error
		}
		got = append(got, found)
	}
	if strings.Join(got, " ") != want {
		c.t.Fatalf("the letters lead to %q, want %q", got, want)
	}
}

func TestWhichVersionsAreLost(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*clerk) // while "monday" waits at /in/d/a
		want   string
	}{
		"overwritten": {func(c *clerk) { c.send("/in/d/a", "tuesday") }, "monday"},
		"twice":       {func(c *clerk) { c.send("/in/d/a", "tuesday"); c.send("/in/d/a", "friday") }, "monday tuesday"},
		"replaced":    {func(c *clerk) { c.replace("/in/d/a", "tuesday"); c.reapAll() }, "monday"},
		"replaced by a file that is renamed": {func(c *clerk) {
			c.replace("/in/d/a", "tuesday")
			c.move("/in/d/a", "/in/b")
		}, "monday"},
		"deleted and written": {func(c *clerk) {
			c.now += 3600e9
			c.do(c.removeOp("/in/d/a"))
			c.send("/in/d/a", "tuesday")
		}, "monday"},
		"overwritten, and the later version is deleted": {func(c *clerk) {
			c.send("/in/d/a", "tuesday")
			c.do(c.removeOp("/in/d/a"))
			c.reapAll()
		}, "monday"},
		"moved away and replaced there": {func(c *clerk) {
			c.move("/in/d/a", "/out/a")
			c.replace("/out/a", "tuesday")
			c.reapAll()
		}, "monday"},
		"changed in place":         {func(c *clerk) { c.do(inlineCommit(c.resolve("/in/d/a"), 0, "sun")) }, "nowhere"},
		"extended and overwritten": {func(c *clerk) { c.extend("/in/d/a", "!"); c.send("/in/d/a", "tuesday") }, "monday!"},
		"moved away":               {func(c *clerk) { c.move("/in/d/a", "/out/a") }, "monday"},
		"moved with its folder":    {func(c *clerk) { c.move("/in/d", "/out/d") }, "monday"},
		"renamed and moved away":   {func(c *clerk) { c.move("/in/d/a", "/in/b"); c.move("/in/b", "/out/b") }, "monday"},
		"renamed and overwritten":  {func(c *clerk) { c.move("/in/d/a", "/in/b"); c.send("/in/b", "tuesday") }, "monday"},

		"moved away by a copy":         {func(c *clerk) { c.moveByCopy("/in/d/a", "/out/a") }, "monday"},
		"moved away in parts":          {func(c *clerk) { c.moveByCopy("/in/d/a", "/out/a", 0, 3) }, "monday"},
		"renamed and moved by copies":  {func(c *clerk) { c.moveByCopy("/in/d/a", "/in/b"); c.moveByCopy("/in/b", "/out/b") }, "monday"},
		"moved away by two copies":     {func(c *clerk) { c.moveByCopy("/in/d/a", "/out/a"); c.moveByCopy("/out/a", "/out/b") }, "monday"},
		"renamed by a copy, and moved": {func(c *clerk) { c.moveByCopy("/in/d/a", "/in/b"); c.move("/in/b", "/out/b") }, "monday"},
		"renamed by a copy":            {func(c *clerk) { c.moveByCopy("/in/d/a", "/in/b") }, ""},
		"copied":                       {func(c *clerk) { c.copyParts("/in/d/a", "/out/a") }, ""},

		"extended":           {func(c *clerk) { c.extend("/in/d/a", "!") }, ""},
		"renamed":            {func(c *clerk) { c.move("/in/d/a", "/in/b") }, ""},
		"moved out and back": {func(c *clerk) { c.move("/in/d/a", "/out/a"); c.move("/out/a", "/in/d/a") }, ""},
		"deleted":            {func(c *clerk) { c.extend("/in/d/a", "!"); c.do(c.removeOp("/in/d/a")) }, ""},
		"restored":           {func(c *clerk) { c.restore("/in/d/a") }, ""},
		"overwritten after its call": {func(c *clerk) {
			c.work()
			c.send("/in/d/a", "tuesday")
		}, ""},
		"an empty file is filled": {func(c *clerk) {
			c.do(&fs.Commit{Ino: c.place("/in/b", fs.ModeRegular), Close: true})
			c.replace("/in/b", "tuesday")
		}, ""},
		"an unfinished file is written again": {func(c *clerk) {
			ino := c.place("/in/b", fs.ModeRegular)
			half := inlineCommit(ino, 0, "tue")
			half.Close = false
			c.do(half)
			c.do(fs.MarkUnfinished(new(c.attr(ino)), "it was killed"), &fs.Commit{Ino: ino, Close: true})
			c.send("/in/b", "tuesday")
		}, ""},
		"the call for another file has moved it": {func(c *clerk) {
			c.send("/in/b", "tuesday")
			_, err := c.apply(c.callTx(&c.waiting()[1], c.moveOp("/in/d/a", "/out/a")))
			c.must(err)
		}, ""},
	} {
		for function, is := range map[string]struct{ addsUp, removes, hasRun bool }{
			"books": {true, false, true}, "removes": {false, true, true}, "converts": {false, false, true},
			"will book": {true, false, false}, "will convert": {false, false, false},
		} {
			t.Run(name+"/"+function, func(t *testing.T) {
				c := newClerk(t, readyBelowIn(0))
				c.addsUp, c.removes = is.addsUp, is.removes
				if is.hasRun {
					c.send("/in/first", "sunday")
					c.work()
				}

				c.send("/in/d/a", "monday")
				test.change(c)
				c.work()
				c.send("/in/last", "saturday")
				c.work()

				if is.addsUp || is.removes {
					c.wantLost(test.want)
				} else {
					c.wantLost("")
				}
				if notes, err := NotesWithPrefix(c.v, undecidedNote("f", "")); len(notes) > 0 || err != nil {
					t.Errorf("%d notes are left: %v", len(notes), err)
				}
			})
		}
	}
}

func TestNoVersionIsLostToAMirrorOrWhileItSettles(t *testing.T) {
	for name, tr := range map[string]fs.Trigger{
		"mirror": {Name: "f", On: []fs.Match{readyBelowIn(fs.EventRename)}},
		"settle": {Name: "f", On: []fs.Match{readyBelowIn(0)}, Settle: 24 * 3600e9},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClerk(t, readyBelowIn(0))
			c.put(tr)
			c.send("/in/a", "monday")
			c.send("/in/a", "tuesday")
			c.wantCalls("/in/a")
			c.wantLost("")
		})
	}
}

func TestDeclarationCountsBeforeTheFirstCall(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	c.send("/in/a", "monday")
	c.move("/in/a", "/out/a")
	c.do(&fs.Requeue{IDs: []fs.InvocationID{c.waiting()[0].ID}, Drop: true, Overtaken: true, MayConsume: true})
	c.wantLost("monday")
}

func TestVersionThatReturnsBeforeTheFirstCallMayGetLostAgain(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	c.send("/in/a", "monday")
	c.move("/in/a", "/out/a")
	c.wantCalls("")

	c.send("/in/first", "sunday")
	c.move("/out/a", "/in/a")
	_, err := c.apply(c.callTx(&c.waiting()[0]))
	c.must(err)
	c.wantLost("")

	c.send("/in/a", "tuesday")
	c.work()
	c.wantLost("monday")
}

func TestWhichMatesAreLost(t *testing.T) {
	for name, write := range map[string]func(*clerk, string, string){"in place": (*clerk).send, "by rename": (*clerk).replace} {
		for _, removes := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", removes), func(t *testing.T) {
				c := newClerk(t, fs.Match{Events: readyEvents, Globs: []string{"/in/*.csv"}, Needs: []string{"{stem}.xml"}})
				c.addsUp, c.removes = !removes, removes
				c.send("/in/a.xml", "monday")
				c.send("/in/a.csv", "x")
				write(c, "/in/a.xml", "tuesday")
				c.wantCalls("/in/a.csv")
				c.wantLost("monday")

				write(c, "/in/a.csv", "y") // it arrives beside the mate that has been used
				write(c, "/in/a.xml", "friday")
				c.wantCalls("/in/a.csv")
				c.wantLost("monday")
			})
		}
	}
}

func TestPartsThatTheArrivalHasNotListedAreLostToo(t *testing.T) {
	writes := map[string]func(*clerk, string, string){
		"in place": (*clerk).send, "by rename": (*clerk).replace,
		"after a deletion": func(c *clerk, p, content string) { c.do(c.removeOp(p)); c.send(p, content) },
	}
	for head, rule := range unitRules {
		for name, write := range writes {
			for _, isLate := range []bool{false, true} {
				t.Run(fmt.Sprint(rule.Globs[0], " ", name, " ", isLate), func(t *testing.T) {
					c := newClerk(t, rule)
					for i := range maxAnnouncedParts {
						c.send(fmt.Sprint("/in/d/", i), "other")
					}
					c.send("/in/d/y", "withdrawn")
					if !isLate {
						c.send("/in/d/z", "monday")
					}
					c.send("/in/d/done", "x")
					if isLate {
						c.send("/in/d/z", "monday")
					}

					c.now += 3600e9
					c.do(c.removeOp("/in/d/y"))
					write(c, "/in/d/z", "tuesday")
					c.wantCalls("/in/d" + head)
					c.wantLost("monday")
				})
			}
		}
	}
}

func TestWhichPartsThatAreMovedAreLost(t *testing.T) {
	byFunction := func(c *clerk) {
		tx := c.tx(c.moveOp("/in/d/sub/z", "/out/z"))
		tx.Chain = []string{"other"}
		_, err := c.apply(tx)
		c.must(err)
	}
	for head, rule := range unitRules {
		for name, test := range map[string]struct {
			change func(*clerk)
			want   string
		}{
			"out":               {func(c *clerk) { c.move("/in/d/sub/z", "/out/z") }, "monday"},
			"out, by a copy":    {func(c *clerk) { c.moveByCopy("/in/d/sub/z", "/out/z") }, "monday"},
			"out, and back":     {func(c *clerk) { c.move("/in/d/sub/z", "/out/z"); c.move("/out/z", "/in/d/z") }, ""},
			"within":            {func(c *clerk) { c.move("/in/d/sub/z", "/in/d/z") }, ""},
			"within, by a copy": {func(c *clerk) { c.moveByCopy("/in/d/sub/z", "/in/d/z") }, ""},
			"copied out":        {func(c *clerk) { c.copyParts("/in/d/sub/z", "/out/z") }, ""},
			"by a function":     {byFunction, ""},
		} {
			t.Run(rule.Globs[0]+" "+name, func(t *testing.T) {
				c := newClerk(t, rule)
				c.send("/in/d/sub/z", "monday")
				c.send("/in/d/done", "x")
				c.now += 3600e9
				test.change(c)
				c.wantCalls("/in/d" + head)
				c.wantLost(test.want)
			})
		}
	}
}

func TestHowTheAlarmOfALostVersionEnds(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	for _, name := range []string{"a", "b", "c"} {
		c.send("/in/"+name, "monday")
	}
	c.send("/in/a", "tuesday")
	c.move("/in/b", "/out/b")
	c.move("/in/c", "/out/c")
	c.wantCalls("/in/a")
	c.wantSent("/in/a", "f /in/a:failed(lost) gone, f /in/a:done")
	c.wantSent("/in/b", "f /out/b:failed(lost)")

	var listed []string
	c.must(OutcomesOf(c.v, "f", func(o *fs.Outcome) error {
		listed = append(listed, brief(o))
		return nil
	}))
	if got := strings.Join(listed, " "); got != "/in/a:done /out/b:failed(lost) /out/c:failed(lost) /in/a:failed(lost)" {
		t.Errorf("the files are %s", got)
	}

	letters := c.letters()
	c.do(&fs.Requeue{IDs: []fs.InvocationID{letters[0].ID}}) // a retry would run Tuesday's again
	c.wantCalls("")

	c.move("/out/b", "/in/returned")
	c.wantCalls("/in/returned")
	c.do(&fs.Requeue{IDs: []fs.InvocationID{letters[0].ID, letters[2].ID}, Drop: true, Skip: fs.SkipByPerson})
	c.wantStates("f", "/in/a:done /in/returned:done /out/c:skipped(dropped)")
	c.wantLost("")
}

func TestWhichFailedVersionsAreLost(t *testing.T) {
	overwrite := func(c *clerk) { c.send("/in/a", "tuesday") }

	for name, test := range map[string]struct {
		change func(*clerk) // after the call for "monday" at /in/a has failed
		want   string
	}{
		"overwritten": {overwrite, "monday"},
		"replaced":    {func(c *clerk) { c.replace("/in/a", "tuesday") }, "monday"},
		"extended":    {func(c *clerk) { c.extend("/in/a", "!") }, ""},
		"renamed":     {func(c *clerk) { c.move("/in/a", "/in/b") }, ""},
		"deleted":     {func(c *clerk) { c.do(c.removeOp("/in/a")) }, ""},
	} {
		for function, is := range map[string]struct{ addsUp, removes bool }{
			"books": {true, false}, "removes": {false, true}, "converts": {},
		} {
			for _, then := range []string{"waits", "is superseded", "is retried"} {
				t.Run(name+"/"+function+"/"+then, func(t *testing.T) {
					c := newClerk(t, readyBelowIn(0))
					c.addsUp, c.removes = is.addsUp, is.removes
					c.send("/in/a", "monday")
					failed := []fs.InvocationID{c.waiting()[0].ID}
					c.do(&fs.Fail{ID: failed[0], Dead: then != "waits", Report: fs.Report{Error: "no rates", Stage: fs.StageFailed}})

					test.change(c)
					if then == "is retried" {
						c.do(&fs.Requeue{IDs: failed})
					}
					c.work()
					c.reapAll()
					c.do(&fs.Requeue{IDs: failed, Drop: true, Overtaken: true})

					if is.addsUp || is.removes {
						c.wantLost(test.want)
					} else {
						c.wantLost("")
					}
					for _, letter := range c.letters() {
						if !strings.Contains(letter.Error, "correction") {
							t.Errorf("the letter says: %s", letter.Error)
						}
					}
				})
			}
		}
	}
}

func TestCorrectionOfARejectedOrMovedFileLosesNothing(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	c.send("/in/rejected", "monday")
	c.send("/in/failed", "monday")
	both := c.waiting()
	rejection := c.tx(&fs.Ack{ID: both[0].ID, Report: fs.Report{Error: "no total"}})
	rejection.Chain = []string{"f"}
	_, err := c.apply(rejection)
	c.must(err)
	c.do(&fs.Fail{ID: both[1].ID, Dead: true, Report: fs.Report{Error: "no total", Stage: fs.StageFailed}})

	c.move("/in/failed", "/out/failed")
	c.send("/in/rejected", "corrected")
	c.send("/in/failed", "corrected")
	c.wantCalls("/in/rejected /in/failed")
	c.do(&fs.Requeue{IDs: []fs.InvocationID{both[1].ID}, Drop: true, Overtaken: true})
	c.wantLost("")
}

func TestLetterSaysThatAVersionMayHaveBeenSent(t *testing.T) {
	for _, maySend := range []bool{false, true} {
		c := newClerk(t, readyBelowIn(0))
		c.send("/in/a", "monday")
		c.send("/in/a", "tuesday")
		c.do(&fs.Requeue{IDs: []fs.InvocationID{c.waiting()[0].ID}, Drop: true, Overtaken: true, MayConsume: true, MaySend: maySend})

		c.wantLost("monday")
		if text := c.letters()[0].Error; strings.Contains(text, "ask the receiver") != maySend {
			t.Errorf("with MaySend %v, the letter says: %s", maySend, text)
		}
	}
}

func TestWhichPartsOfAFailedPairAreLost(t *testing.T) {
	for again, want := range map[string]string{"/in/a.xml": "", "/in/a.csv /in/a.xml": "mate head"} {
		c := newClerk(t, fs.Match{Events: readyEvents, Globs: []string{"/in/*.csv"}, Needs: []string{"{stem}.xml"}})
		c.send("/in/a.xml", "mate")
		c.send("/in/a.csv", "head")
		failed := []fs.InvocationID{c.waiting()[0].ID}
		c.do(&fs.Fail{ID: failed[0], Dead: true, Report: fs.Report{Error: "no rates", Stage: fs.StageFailed}})

		for p := range strings.FieldsSeq(again) {
			c.send(p, "tuesday")
		}
		c.wantCalls("/in/a.csv")
		c.do(&fs.Requeue{IDs: failed, Drop: true, Overtaken: true})
		c.wantLost(want)
	}
}

func TestVersionOfAPartGetsOneLetter(t *testing.T) {
	c := newClerk(t, fs.Match{Events: readyEvents, Globs: []string{"/in/*.csv"}, Needs: []string{"{stem}.xml"}})
	c.send("/in/a.xml", "monday")
	c.send("/in/a.csv", "x")
	c.extend("/in/a.csv", "y")
	c.send("/in/a.xml", "tuesday")
	c.send("/in/a.xml", "friday")

	// The first arrival ends last, as when its call was under way.
	list := c.waiting()
	for _, inv := range []fs.Invocation{list[1], list[2], list[0]} {
		c.do(&fs.Requeue{IDs: []fs.InvocationID{inv.ID}, Drop: true, Overtaken: true, MayConsume: true})
	}
	c.wantLost("monday tuesday")
}

// f converts /in to /mid, g converts that to /end, and h takes those results.
func TestConverterLosesVersionsIfALaterStageConsumes(t *testing.T) {
	for name, test := range map[string]struct {
		asks   fs.EventType // of h
		addsUp bool
		want   string
	}{
		"ledger": {addsUp: true, want: "monday"}, "converter": {}, "mirror": {asks: fs.EventRename, addsUp: true},
	} {
		for _, earlier := range []int{0, 1, 3} {
			t.Run(fmt.Sprint(name, " after ", earlier, " files"), func(t *testing.T) {
				c := newClerk(t, readyBelowIn(0))
				c.put(fs.Trigger{Name: "g", On: []fs.Match{{Events: readyEvents, Globs: []string{"/mid/*"}}}})
				c.put(fs.Trigger{Name: "h", On: []fs.Match{{Events: readyEvents | test.asks, Globs: []string{"/end/*"}}}})
				results := map[string]fs.Ino{"f": c.place("/mid", fs.ModeDir), "g": c.place("/end", fs.ModeDir)}

				work := func() {
					for list := c.waiting(); len(list) > 0; list = c.waiting() {
						inv := &list[0]
						if len(list) > 1 && list[1].Event.Path == inv.Event.Path {
							c.do(&fs.Requeue{IDs: []fs.InvocationID{inv.ID}, Drop: true, Overtaken: true, Successor: list[1].ID})
							continue
						}

						var ops []fs.Op
						if dir := results[inv.Trigger]; dir != 0 {
							ops = c.newFile(dir, baseOf(inv.Event.Path))
						}
						tx := c.tx(append(ops, &fs.Ack{ID: inv.ID, AddsUp: test.addsUp && inv.Trigger == "h"})...)
						tx.Chain = append(inv.Event.Chain, inv.Trigger)
						_, err := c.apply(tx)
						c.must(err)
					}
				}
				for i := range earlier {
					c.send(fmt.Sprint("/in/", i), "sunday")
					work()
				}

				c.send("/in/a", "monday")
				c.send("/in/a", "tuesday")
				work()
				c.wantLost(test.want)

				for i := range 2 { // each call settles the habit of one further stage
					c.send(fmt.Sprint("/in/later", i), "friday")
					work()
				}
				c.wantLost(test.want)
				if notes, err := NotesWithPrefix(c.v, undecidedNote("f", "")); len(notes) > 0 || err != nil {
					t.Errorf("%d notes are left: %v", len(notes), err)
				}
			})
		}
	}
}
