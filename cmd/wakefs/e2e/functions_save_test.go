package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestSaveIsTried: a save that compiles but cannot be loaded is refused, with the line, and the
// version before it stays live.
func TestSaveIsTried(t *testing.T) {
	const script = "//wake:on arrive /inbox/*\npackage main\n\nimport \"github.com/wakefs/wakefs/triggers/wake\"\n\n" +
		"var table = load(%s)\n\nfunc load(m map[string]int) int {\n\tm[\"a\"] = 1\n\treturn len(m)\n}\n\n" +
		"func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile(\"/outbox/\"+e.Name, []byte{byte('0' + table)}) }\n"
	n := startNode(t)
	n.write("triggers/tried.go", fmt.Sprintf(script, "map[string]int{}"))
	n.eventually("it is live", func() error {
		if r := n.triggers()["tried"]; r.Version == "" || r.Refused != "" {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	live := n.triggers()["tried"].Version
	n.write("triggers/tried.go", fmt.Sprintf(script, "nil"))
	n.eventually("the save is refused", func() error {
		if r := n.triggers()["tried"]; !strings.HasPrefix(r.Refused, "tried.go:9: panic: assignment to entry in nil map") ||
			r.Version != live {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	n.write("inbox/a", "x")
	n.expect("outbox/a", "1")
}

// TestRenamedScript checks that a renamed function stays disabled, keeps its waiting events and
// its counters, and does not repeat handled ones.
func TestRenamedScript(t *testing.T) {
	n := startNode(t)
	rename := func(from, to string) {
		t.Helper()
		if err := os.Rename(n.path("triggers", from+".go"), n.path("triggers", to+".go")); err != nil {
			t.Fatal(err)
		}
	}
	is := func(name, state string, done, backlog uint64) {
		t.Helper()
		n.eventually(fmt.Sprintf("%s is %s, %d done, %d wait", name, state, done, backlog), func() error {
			if r := n.triggers()[name]; r.State != state || r.Done != done || r.Backlog != backlog || r.Refused != "" {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
	}
	n.deploy("first", upperScript)
	n.write("inbox/done.txt", "x")
	is("first", "live", 1, 0)
	n.ok("function", "disable", "first")
	n.write("inbox/waits.txt", "x")
	n.deploy("other", strings.ReplaceAll(upperScript, "/inbox/", "/nothing/"))
	rename("first", "second")
	is("second", "disabled", 1, 1)
	n.ok("function", "wait")
	is("second", "disabled", 1, 1)
	if rows := n.triggers(); len(rows) != 2 {
		t.Errorf("there are %+v", rows)
	}
	n.write("inbox/later.txt", "x")
	n.ok("function", "enable", "second")
	is("second", "live", 3, 0)
	n.expect("outbox/waits.txt", "X")

	rename("second", "third")
	is("third", "live", 3, 0)
	n.write("inbox/live.txt", "x")
	is("third", "live", 4, 0)

	// A second name for the script is a second function, and stays one when the first goes.
	n.ok("function", "disable", "third")
	if err := os.Link(n.path("triggers/third.go"), n.path("triggers/fourth.go")); err != nil {
		t.Fatal(err)
	}
	n.ok("function", "wait")
	before := n.triggers()["fourth"].Done // what arrived since the script was saved
	n.write("inbox/both.txt", "x")
	is("fourth", "live", before+1, 0)
	is("third", "disabled", 4, 1)
	if err := os.Remove(n.path("triggers/third.go")); err != nil {
		t.Fatal(err)
	}
	n.ok("function", "remove", "third", "--yes")
	n.eventually("third is gone", func() error {
		if rows := n.triggers(); len(rows) != 2 {
			return fmt.Errorf("%+v", rows)
		}
		return nil
	})
	n.ok("function", "wait")
	is("fourth", "live", before+1, 0)
	rename("fourth", "third")
	is("third", "live", before+1, 0)

	// Moved aside for a new script: both keep their state.
	n.ok("function", "disable", "third")
	rename("third", "aside")
	n.write("triggers/third.go", strings.ReplaceAll(upperScript, "/outbox/", "/new/"))
	for _, name := range []string{"third", "aside"} {
		n.eventually(name+" is disabled", func() error {
			if r := n.triggers()[name]; r.State != "disabled" {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
	}
	n.stop()
}
