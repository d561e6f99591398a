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
