package state

import (
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// join clones ranges into a new file without a name, as the S3 server does.
func (c *clerk) join(ranges ...fs.Clone) fs.Ino {
	ino, size := c.newIno(), int64(0)
	c.do(&fs.Create{Parent: c.resolve("/out"), Ino: ino, Mode: fs.ModeRegular | 0o644})
	for _, op := range ranges {
		op.Dst, op.DstOff, size = ino, size, size+op.Len
		c.do(&op)
	}
	return ino
}

func (c *clerk) publish(ino fs.Ino, p string) {
	c.do(&fs.Publish{Ino: ino, Parent: c.resolve(dirOf(p)), Name: baseOf(p)})
}

// copyParts copies ranges of three bytes as the parts of an upload. Without any, it copies the file
// at once.
func (c *clerk) copyParts(from, to string, offsets ...int64) {
	src := c.resolve(from)
	var parts []fs.Clone
	for _, off := range offsets {
		part := c.join(fs.Clone{Src: src, SrcOff: off, Len: 3})
		c.publish(part, fmt.Sprint("/out/part", part))
		parts = append(parts, fs.Clone{Src: part, Len: 3})
	}
	if len(parts) == 0 {
		parts = []fs.Clone{{Src: src, Len: c.attr(src).Size}}
	}
	c.publish(c.join(parts...), to)
}

func (c *clerk) moveByCopy(from, to string, offsets ...int64) {
	c.copyParts(from, to, offsets...)
	c.do(c.removeOp(from))
	c.reapAll()
}

func TestWhichCopiesOfAHandledFileRun(t *testing.T) {
	rename := func(c *clerk) { c.moveByCopy("/in/a", "/in/b") }
	for name, test := range map[string]struct {
		asks      fs.EventType
		converter bool
		change    func(*clerk)
		want      string
	}{
		"renamed":            {change: rename},
		"renamed twice":      {change: func(c *clerk) { rename(c); c.moveByCopy("/in/b", "/in/c") }},
		"renamed each day":   {change: func(c *clerk) { rename(c); c.work(); c.moveByCopy("/in/b", "/in/c") }},
		"moved out and back": {change: func(c *clerk) { c.moveByCopy("/in/a", "/out/a"); c.moveByCopy("/out/a", "/in/a") }},
		"renamed in parts":   {change: func(c *clerk) { c.moveByCopy("/in/a", "/in/b", 0, 3) }},
		"copied":             {change: func(c *clerk) { c.copyParts("/in/a", "/in/b") }, want: "waits:copy"},
		"copied, and deleted later": {want: "waits:copy", change: func(c *clerk) {
			c.copyParts("/in/a", "/in/b")
			c.work()
			c.do(c.removeOp("/in/a"))
		}},

		"its first part":          {change: func(c *clerk) { c.moveByCopy("/in/a", "/in/b", 0) }, want: "/in/b"},
		"its parts are swapped":   {change: func(c *clerk) { c.moveByCopy("/in/a", "/in/b", 3, 0) }, want: "/in/b"},
		"a part is repeated":      {change: func(c *clerk) { c.moveByCopy("/in/a", "/in/b", 0, 0) }, want: "/in/b"},
		"the copy is written":     {change: func(c *clerk) { rename(c); c.extend("/in/b", "!") }, want: "/in/b"},
		"a later version":         {change: func(c *clerk) { c.send("/in/a", "friday"); rename(c) }, want: "/in/b"},
		"renamed, at a converter": {converter: true, change: rename, want: "/in/b"},
		"renamed, at a mirror":    {asks: fs.EventRename, change: rename, want: "/in/b"},
		"its call ends between the copy and the deletion": {want: "/in/a waits:copy", change: func(c *clerk) {
			c.send("/in/a", "friday")
			c.copyParts("/in/a", "/in/b")
			c.work()
			c.do(c.removeOp("/in/a"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClerk(t, readyBelowIn(test.asks))
			c.addsUp = !test.converter
			c.send("/in/a", "monday")
			c.wantCalls("/in/a")

			test.change(c)
			c.wantCalls(test.want)
			c.wantLost("")
		})
	}
}

func TestCopyWaitsForTheCallOfItsOriginal(t *testing.T) {
	for _, addsUp := range []bool{false, true} {
		c := newClerk(t, readyBelowIn(0))
		c.addsUp = addsUp
		c.send("/in/a", "monday")
		c.copyParts("/in/a", "/in/b")
		both := c.waiting()
		if rep, err := RepetitionOf(c.v, "f", both[1].ID, false); rep.Undecided != "f" || err != nil {
			t.Fatalf("the copy may overtake its original: %+v, %v", rep, err)
		}

		_, err := c.apply(c.callTx(&both[0]))
		c.must(err)
		c.do(c.removeOp("/in/a"))
		c.reapAll()
		c.wantCalls(map[bool]string{false: "/in/b"}[addsUp])
	}
}

func TestUnitThatIsMovedByCopiesIsHandledOnce(t *testing.T) {
	for head, rule := range unitRules {
		booked := func(t *testing.T) *clerk {
			c := newClerk(t, rule)
			c.send("/in/d/a", "monday")
			c.send("/in/d/b", "monday")
			c.do(&fs.Commit{Ino: c.place("/in/d/done", fs.ModeRegular), Close: true})
			c.wantCalls("/in/d" + head)
			c.place("/in/e", fs.ModeDir)
			return c
		}
		mark := func(c *clerk) { c.publish(c.join(), "/in/e/done") }

		t.Run(rule.Globs[0]+" moved", func(t *testing.T) {
			c := booked(t)
			c.moveByCopy("/in/d/a", "/in/e/a")
			c.copyParts("/in/d/b", "/in/e/b")
			mark(c)
			c.wantCalls("waits:copy")
			c.do(c.removeOp("/in/d/b"))
			c.wantCalls("")
			c.wantLost("")
		})
		t.Run(rule.Globs[0]+" with a new part", func(t *testing.T) {
			c := booked(t)
			c.copyParts("/in/d/a", "/in/e/a")
			c.send("/in/e/b", "tuesday")
			mark(c)
			c.wantCalls("/in/e" + head)
		})
	}
}

func TestPairThatIsMovedByCopies(t *testing.T) {
	for name, test := range map[string]struct{ head, mate, want string }{
		"both":     {"", "", ""},
		"new head": {"tuesday", "", "waits:/in/b.xml"},
		"new mate": {"", "tuesday", "waits:/in/b.csv"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClerk(t, fs.Match{Events: readyEvents, Globs: []string{"/in/*.csv"}, Needs: []string{"{stem}.xml"}})
			c.send("/in/a.xml", "monday")
			c.send("/in/a.csv", "monday")
			c.wantCalls("/in/a.csv")

			bring := func(ending, content string) {
				if content == "" {
					c.moveByCopy("/in/a"+ending, "/in/b"+ending)
				} else {
					c.send("/in/b"+ending, content)
				}
			}
			bring(".xml", test.mate)
			bring(".csv", test.head)
			c.wantCalls(test.want)

			if test.want == "" { // the next delivery overwrites nothing that is owed a call
				c.send("/in/b.csv", "friday")
				c.send("/in/b.xml", "friday")
				c.wantCalls("/in/b.csv")
				c.wantLost("")
			}
		})
	}
}

func TestUndoReachesAFileThatWasMovedByACopy(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	c.send("/in/a", "monday")
	_, err := c.apply(c.callTx(&c.waiting()[0], c.newFile(c.resolve("/out"), "row")...))
	c.must(err)
	call := c.history().TxNum
	c.moveByCopy("/in/a", "/in/b")
	c.wantCalls("")

	c.do(&fs.Undo{Record: call})
	c.wantStates("f", "/in/b:missing(undone)")
}

// f converts /in to /out, and g takes those results.
func TestCopyAtAConverterFollowsTheLaterStage(t *testing.T) {
	for _, books := range []bool{false, true} {
		c := newClerk(t, readyBelowIn(0))
		c.addsUp = false
		c.put(fs.Trigger{Name: "g", On: []fs.Match{{Events: readyEvents, Globs: []string{"/out/*"}}}})
		c.send("/in/a", "monday")
		_, err := c.apply(c.callTx(&c.waiting()[0], c.newFile(c.resolve("/out"), "a")...))
		c.must(err)

		c.moveByCopy("/in/a", "/in/b")
		both := c.waiting()
		if rep, err := RepetitionOf(c.v, "f", both[1].ID, false); rep.Undecided != "g" || err != nil {
			t.Fatalf("the copy does not wait for the later stage: %+v, %v", rep, err)
		}

		call := c.tx(&fs.Ack{ID: both[0].ID, AddsUp: books})
		call.Chain = []string{"f", "g"}
		_, err = c.apply(call)
		c.must(err)
		c.wantCalls(map[bool]string{false: "/in/b"}[books])
	}
}

func TestCopyAtAConverterRunsIfNoStageHasHadItsResult(t *testing.T) {
	c := newClerk(t, readyBelowIn(0))
	c.addsUp = false
	c.put(fs.Trigger{Name: "g", On: []fs.Match{{Events: readyEvents, Globs: []string{"/out/approved*"}}}})
	for _, name := range []string{"approved", "draft"} {
		c.send("/in/"+name, "monday")
		_, err := c.apply(c.callTx(&c.waiting()[0], c.newFile(c.resolve("/out"), name)...))
		c.must(err)
		for _, inv := range c.waiting() {
			call := c.tx(&fs.Ack{ID: inv.ID, AddsUp: true})
			call.Chain = []string{"f", "g"}
			_, err = c.apply(call)
			c.must(err)
		}
	}

	c.moveByCopy("/in/approved", "/in/approved-1")
	c.moveByCopy("/in/draft", "/in/approved-2")
	c.wantCalls("/in/approved-2")
}
