package e2e

import (
	"cmp"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// ofOneRun matches what differs from run to run in these guides, beyond what typeIn ignores.
var ofOneRun = []*regexp.Regexp{
	regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`),
	regexp.MustCompile(`~\d+\b`),           // a version in the trash
	regexp.MustCompile(`\b[0-9a-f]{10}\b`), // a version of a function
	regexp.MustCompile(`127\.0\.0\.\d+:\d+`),
	regexp.MustCompile(`\d+ records`),
}

// followInSrv follows a guide whose node runs in /srv. The output gets the times and IDs that the
// page shows in their places, and a command that names such an ID gets that of this run. Aliases
// and exported variables last.
func (n *testNode) followInSrv(page string, before func(docBlock)) {
	shell := keepingVariables(n.t, n.shell("LC_ALL=C"))
	shown := make(map[string]string)  // the page's output, by command
	actual := make(map[string]string) // this run's values, by the page's
	aliases := ""

	asOnPage := func(typed string) string {
		if strings.HasPrefix(typed, "alias ") {
			aliases += typed + "\n"
		}
		line := typed
		for _, re := range ofOneRun {
			line = re.ReplaceAllStringFunc(line, func(onPage string) string { return cmp.Or(actual[onPage], onPage) })
		}

		out := strings.ReplaceAll(shell(aliases+line), n.dir, "/srv")
		for _, re := range ofOneRun {
			values := re.FindAllString(shown[typed], -1)
			out = re.ReplaceAllStringFunc(out, func(here string) string {
				if len(values) == 0 {
					return here
				}
				onPage := values[0]
				values = values[1:]
				actual[onPage] = here
				return onPage
			})
		}
		return out
	}

	followGuide(n.t, page, n.dir, asOnPage, func(b docBlock) {
		for _, c := range consoleCommands(b) {
			shown[c.typed] = c.output
		}
		if before != nil {
			before(b)
		}
	})
}

func TestHistoryGuide(t *testing.T) {
	testkit.NeedRoot(t) // the page shows root's ID
	n := startNode(t)
	n.write("project/report.txt", "first draft\n")
	n.write("project/notes.txt", "call Bob\n")

	n.followInSrv("HISTORY.md", nil)
	n.stop()
}

func TestQuotasGuide(t *testing.T) {
	n := startNode(t)
	n.followInSrv("QUOTAS.md", nil)
	n.stop()
}
