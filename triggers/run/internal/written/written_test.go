package written

import (
	"fmt"
	"strings"
	"testing"
)

func TestList(t *testing.T) {
	for steps, want := range map[string]string{
		"add /a, add /b, add /a":                 "/a /b",
		"add /a.tmp, rename /a.tmp /a":           "/a",
		"add /a, add /a.tmp, rename /a.tmp /a":   "/a",
		"add /journal, add /db, remove /journal": "/db",
		"add /t/x, add /tx, rename /t /d":        "/d/x /tx",
		"rename /in/a /done/a":                   "/done/a",
	} {
		var l List
		for step := range strings.SplitSeq(steps, ", ") {
			switch w := strings.Fields(step); w[0] {
			case "add":
				l.Add(w[1])
			case "remove":
				l.Remove(w[1])
			default:
				l.Rename(w[1], w[2])
			}
		}
		if got := strings.Join(l.Paths(strings.Clone), " "); got != want {
			t.Errorf("%s: %q, want %q", steps, got, want)
		}
	}
	var l List
	for i := range 1000 {
		l.Add(fmt.Sprint("/", i))
	}
	if len(l.paths) != maxFollowed || len(l.Paths(strings.Clone)) != maxReported {
		t.Errorf("it follows %d paths and reports %d", len(l.paths), len(l.Paths(strings.Clone)))
	}
}
