//go:build upgrade

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestFilesDuringUpgrade lets both releases lead in turns. Each file is handled, so none may ever
// be missing, or be run again. A file that fails must be rejected on a node of either release.
func TestFilesDuringUpgrade(t *testing.T) {
	c := startMixedCluster(t, buildRelease(t, newestRelease))
	c[0].deploy("book", handler("//wake:on ready /in/*\n//wake:attempts 1\n//wake:failures", `if c.Failure() != "" { return nil }
		if e.Name[:3] == "bad" { return c.Remove("/nothing") }
		w, err := c.Append("/calls")
		if err != nil { return err }
		w.WriteString(e.Name + "\n")
		return w.Close()`))

	var good []string
	deliver := func() (last fileStates) {
		last = make(fileStates)
		for i := range 12 {
			name := fmt.Sprint(len(good))
			good = append(good, "good"+name)
			c[i%len(c)].write("in/good"+name, "x")
			c[i%len(c)].write("in/bad"+name, "x")
			last["/in/good"+name] = fs.FileDone
			last["/in/bad"+name] = fs.FileRejected
		}
		c[0].ok("function", "wait")
		return last
	}
	judge := func() {
		for path, state := range c[0].statesOf("book") {
			isRight := (state == fs.FileDone && strings.Contains(path, "good")) || (state == fs.FileRejected && strings.Contains(path, "bad"))
			if !isRight {
				t.Errorf("%s is %s", path, state)
			}
		}
		c[0].exits(exitOK, "run book --missing", "no file is missing")
	}

	deliver()
	c[0].replaceProgram()
	for _, n := range c[1:] {
		c.favor(c[0])
		deliver()
		if c[0].leader(c...) == c[0] {
			judge()
		}

		c.favor(n)
		deliver()
		n.replaceProgram()
	}

	last := deliver()
	judge()
	states := c[0].statesOf("book")
	for path, want := range last {
		if states[path] != want {
			t.Errorf("after the upgrade, %s is %s, want %s", path, states[path], want)
		}
	}

	slices.Sort(good)
	c[0].soonPrints("LC_ALL=C sort calls", strings.Join(good, "\n")+"\n")
	c[0].says(exitOK, []string{"fsck"}, "clean")
}
