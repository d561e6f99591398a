package script

import (
	"fmt"
	"strings"
	"testing"
)

func TestOwnNeeds(t *testing.T) {
	spec, err := Parse("s", one("//wake:on ready /in/*.a\n//wake:needs {stem}.b sums/{name} config \\{stem} .\npackage s\n"))
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(spec.OwnNeedsOf("/in/x.a"), " "); got != "/in/x.b /in/sums/x.a /in" {
		t.Errorf("its own are %s", got)
	}
}

func TestFailuresNeedSingleEvents(t *testing.T) {
	_, err := Parse("s", one("//wake:on ready /in/*\n//wake:batch 2 1s\n//wake:failures\npackage s\n"))
	if !strings.Contains(fmt.Sprint(err), "//wake:failures is for single events") {
		t.Errorf("the error is %v", err)
	}
}
