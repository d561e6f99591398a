package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// recallOf returns the warning that a function can lose data, or a zero Problem.
func (n *testNode) recallOf(function string) admin.Problem {
	for _, p := range n.status().Attention {
		if p.Kind == admin.WarningFunctionRecalled && p.Function == function {
			return p
		}
	}
	return admin.Problem{}
}

// TestRecalledSamples has fetch and deliver as 0.8.0 installed them, under other names. They are
// not allowed to run.
func TestRecalledSamples(t *testing.T) {
	n := startNode(t)
	unpack(t, "testdata/recalled.tzst", n.dir)
	n.script("rm partner/partner.lock; cp -r scans partner mnt/triggers/")
	n.eventually("the samples are live", func() error {
		if all := n.triggers(); all["scans"].Version == "" || all["partner"].Version == "" {
			return fmt.Errorf("the functions are %+v", all)
		}
		return nil
	})

	upgrade := func(function, sample string) {
		t.Helper()
		warning := n.recallOf(function)
		shown := n.printedStatus()
		if !strings.Contains(warning.What, "sample "+sample) || !strings.Contains(shown, warning.Command) {
			t.Fatalf("%s has the warning %+v, and the status is\n%s", function, warning, shown)
		}

		out := n.shell()(warning.Command + " --yes --allow-wider")
		if left := n.recallOf(function); left.Kind != "" {
			t.Fatalf("%s\nis left after\n%s", left, out)
		}
	}
	upgrade("scans", "fetch")
	upgrade("partner", "deliver")

	n.ok("function", "rollback", "scans")
	upgrade("scans", "fetch")

	n.script("mkdir FOLDER; mv scans FOLDER/")
	const apply = "wakefs function apply FOLDER --yes --allow-wider --force"
	out := n.shell()(apply)
	advice := strings.Split(n.recallOf("scans").Advice, "`")
	if len(advice) != 3 {
		t.Fatalf("the advice is %q after\n%s", advice, out)
	}
	out = n.shell()(advice[1] + " --yes --allow-wider && " + apply)
	if left := n.recallOf("scans"); left.Kind != "" {
		t.Fatalf("%s\nis left after\n%s", left, out)
	}
}
