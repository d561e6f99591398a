package e2e

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// awaitCall waits until a function is running.
func (n *testNode) awaitCall(function string) {
	n.t.Helper()
	n.eventually("a call of "+function, func() error {
		if !slices.ContainsFunc(n.waiting(), func(i admin.Invocation) bool { return i.Trigger == function && !i.Since.IsZero() }) {
			return errors.New("none is running")
		}
		return nil
	})
}

// TestRollbackStopsCalls has a bad version whose calls take minutes.
func TestRollbackStopsCalls(t *testing.T) {
	n := startNode(t)
	const rules = "//wake:on ready /in/*\n//wake:attempts 1\n//wake:budget wall=1h"
	good := handler(rules, `return c.WriteFile("/out/"+e.Name, []byte("good"))`)
	bad := strings.Replace(handler(rules, `time.Sleep(30 * time.Minute)
		return c.WriteFile("/out/"+e.Name, []byte("bad"))`), "import", "import \"time\"\nimport", 1)
	n.deploy("f", good)
	n.deploy("f", bad)
	undo := []string{"function", "undo", "f", n.triggers()["f"].Version}

	n.write("in/a", "x")
	n.awaitCall("f")
	n.says(exitOK, undo, "This version has 1 running call")
	n.ok("function", "rollback", "f")
	n.expect("out/a", "good")

	// After a save, the undo stops them.
	n.ok("function", "rollback", "f", undo[3])
	n.write("in/b", "x")
	n.awaitCall("f")
	n.deploy("f", good+"// corrected\n")
	n.says(exitOK, append(undo, "--dry-run"), "1 running call would be stopped")
	n.says(exitOK, undo, "1 running call stopped")
	n.expect("out/b", "good")
	if f := n.triggers()["f"]; f.Failed != 0 || f.Done != 2 {
		t.Errorf("%+v", f)
	}
}

// appendRow is the body of a function that appends its file's name and a word to /table.
func appendRow(word string) string {
	return `w, err := c.Append("/table")
		if err != nil { return err }
		w.WriteString(e.Name + "," + ` + word + ` + " ")
		return w.Close()`
}

// deliver writes files, each when the functions have handled the one before.
func (n *testNode) deliver(names ...string) {
	n.t.Helper()
	for _, name := range names {
		n.write("in/"+name, "x")
		n.ok("function", "wait")
	}
}

func TestUndoReplaysLaterCalls(t *testing.T) {
	n := startNode(t)
	const rules = "//wake:on ready /in/*"
	n.deploy("f", handler(rules, appendRow(`"good"`)))
	n.deliver("a")
	n.deploy("f", handler(rules, appendRow(`"bad"`)))
	undo := []string{"function", "undo", "f", n.triggers()["f"].Version, "--again"}
	n.deliver("b")
	n.ok("function", "rollback", "f")
	n.deliver("c", "d", "e", "f")

	n.says(exitFailed, undo, "--replay takes them back too")
	undo = append(undo, "--replay")
	n.says(exitUsage, undo, "of f, for /in/c\n", "4 later calls would be taken back too", "add --yes")
	n.expect("table", "a,good b,bad c,good d,good e,good f,good ")

	n.says(exitOK, append(undo, "--yes"), "1 call undone", "5 events queued again")
	n.expect("table", "a,good b,good c,good d,good e,good f,good ")
	if f := n.triggers()["f"]; f.Dead != 0 || f.Backlog != 0 {
		t.Errorf("%+v", f)
	}
	n.says(exitOK, []string{"fsck"}, "clean")
}

// TestReplayInAPipeline has a second function that takes away the results of the first.
func TestReplayInAPipeline(t *testing.T) {
	n := startNode(t)
	convert := func(word string) string {
		return handler("//wake:on ready /in/*", `return c.WriteFile("/mid/"+e.Name, []byte("`+word+`"))`)
	}
	const collect = `b, err := c.ReadFile(e.Path)
		if err != nil { return err }
		if err := c.Remove(e.Path); err != nil { return err }
		`
	n.deploy("collect", handler("//wake:on ready /mid/*", collect+appendRow("string(b)")))
	n.deploy("convert", convert("good"))
	n.deliver("a")
	n.deploy("convert", convert("bad"))
	undo := []string{"function", "undo", "convert", n.triggers()["convert"].Version, "--again", "--replay", "--yes"}
	n.deliver("b")
	n.ok("function", "rollback", "convert")
	n.deliver("c")

	n.says(exitOK, undo, "2 later calls taken back too")
	n.ok("function", "wait")
	n.soonPrints("xargs -n 1 <table | sort | xargs; ls mid", "a,good b,good c,good\n")
	if f := n.triggers()["collect"]; f.Dead != 0 || f.Done != 5 {
		t.Errorf("%+v", f)
	}
}

func TestReplayRefusesTheNetwork(t *testing.T) {
	const server = "http://127.0.0.1:1/"
	n := startNode(t, "--allow-http", server)
	n.deploy("f", handler("//wake:on ready /in/*", appendRow(`"bad"`)))
	undo := []string{"function", "undo", "f", n.triggers()["f"].Version, "--replay", "--yes"}
	n.deliver("a")
	n.deploy("f", handler("//wake:on ready /in/*\n//wake:allow http "+server, appendRow(`"sent"`)))
	n.deliver("b")

	n.says(exitFailed, undo, "it may have used the network")
	n.expect("table", "a,bad b,sent ")
}
