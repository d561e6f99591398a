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
