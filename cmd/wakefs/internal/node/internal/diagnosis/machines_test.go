package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestMixedReleases(t *testing.T) {
	for releases, want := range map[string]string{
		"b,b,b":     "",
		"b,,b":      "",
		"b,a,b":     "a on node vm (10.0.0.1:7400), b on node vm (10.0.0.0:7400) and node vm (10.0.0.2:7400)",
		"b,b,b,b,a": "a on node vm (10.0.0.4:7400), b on 4 nodes",
	} {
		list := strings.Split(releases, ",")
		f := cluster(strings.Repeat("votes ", len(list)))
		for i := range list {
			f.Nodes[i].Release = list[i]
		}
		if got := Remarks(f); (len(got) == 1) != (want != "") || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%s: %q", releases, got)
		}
	}
}

// TestClocksOfTwoNodes has no majority, so the leader's clock counts.
func TestClocksOfTwoNodes(t *testing.T) {
	f := cluster("copy leads")
	f.Nodes[0].Clock, f.Nodes[1].Clock = new(time.Duration), new(2*time.Hour)
	if got := Attention(f); len(got) != 1 || got[0].Node != "id0" || !strings.Contains(got[0].What, "2 hours behind") {
		t.Errorf("%q", got)
	}
}
