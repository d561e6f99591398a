package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

var quietFolders = fs.Match{Events: readyEvents, Globs: []string{"/in/*/"}}

func TestQuietFolderWithAnUnseenFile(t *testing.T) {
	const missing, done = "/in/d:missing(changed)", "/in/d:done"
	for name, test := range map[string]struct {
		change func(*clerk)
		want   string
	}{
		"a file is moved in":     {func(c *clerk) { c.move("/out/old", "/in/d/old") }, missing},
		"a file is linked":       {func(c *clerk) { c.link("/out/old", "/in/d/sub/old") }, missing},
		"a file is replaced":     {func(c *clerk) { c.move("/out/old", "/in/d/sub/data") }, missing},
		"a folder is moved in":   {func(c *clerk) { c.move("/out/more", "/in/d/more") }, missing},
		"written with its times": {func(c *clerk) { c.do(inlineCommit(c.resolve("/in/d/sub/data"), 0, "x")) }, missing},
		"a temporary file":       {func(c *clerk) { c.move("/out/old", "/in/d/old.part") }, done},
		"an empty folder":        {func(c *clerk) { c.place("/in/d/empty", fs.ModeDir) }, done},
		"another mode": {func(c *clerk) {
			c.do(&fs.SetAttr{Ino: c.resolve("/in/d/sub/data"), Set: fs.SetMode, Mode: 0o600})
		}, done},
	} {
		t.Run(name, func(t *testing.T) {
			rule := quietFolders
			rule.Not, rule.Temporary = []string{"/**/*.part"}, 1
			c := newClerk(t, rule)
			c.send("/out/old", "monday")
			c.send("/out/more/old", "monday")
			c.send("/in/d/sub/data", "monday")
			c.wantCalls("/in/d")

			c.do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "typo", On: arrivalsAt("/ni/*/")}, Source: []byte("x")})
			test.change(c)
			c.put(fs.Trigger{Name: "f", On: []fs.Match{rule}})
			c.wantStates("f", test.want)

			c.runByPerson("/in/d")
			c.wantCalls("/in/d")
			c.wantStates("f", done)
		})
	}
}

func TestQuietFolderUnderTheSameRules(t *testing.T) {
	c := newClerk(t, quietFolders)
	c.send("/out/old", "monday")
	c.send("/in/d/data", "monday")
	c.finish("", c.moveOp("/in/d/data", "/in/d/data.read"))
	c.send("/in/e/data", "monday")
	c.finish("", c.moveOp("/out/old", "/in/d/old"))
	c.wantStates("f", "/in/d:done /in/e:done")

	c.send("/in/d/late", "tuesday")
	c.lose()
	c.wantStates("f", "/in/d:missing(changed) /in/e:done")
	c.dismiss("/in/d")
	c.wantStates("f", "/in/d:skipped(dismissed) /in/e:done")

	c.runByPerson("/in/d")
	c.wantCalls("/in/d")
	c.mount("writer", c.place("/in/d/open", fs.ModeRegular))
	c.send("/out/more/data", "tuesday")
	c.do(c.moveOp("/out/more", "/in/e/more"))
	c.wantStates("f", "/in/d:waiting(writing) /in/e:waiting(folder)")
}

func TestRenamedPartOfABookedFolderIsSeen(t *testing.T) {
	c := newClerk(t, quietFolders)
	c.send("/in/d/data", "monday")
	c.wantCalls("/in/d")
	c.move("/in/d/data", "/in/d/paid")
	c.wantCalls("")
	c.wantStates("f", "/in/d:done(handled)")
}
