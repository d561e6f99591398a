package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestStatusBeginsWithVerdict(t *testing.T) {
	NewRoot() // forgets the --data of other tests
	nodes := []admin.Node{
		{ID: "1", Name: "a", State: admin.NodeOK, Disks: 1, Metadata: admin.MetaLeads},
		{ID: "2", Name: "b", State: admin.NodeFull, Disks: 1, Full: 1, Metadata: admin.MetaVotes},
		{ID: "3", Name: "c", State: admin.NodeOK, Disks: 1, Unresponsive: true, Metadata: admin.MetaVotes},
	}
	problems := func(kind string) []admin.Problem {
		return []admin.Problem{{Kind: kind, What: "worst", Advice: "act"}, {What: "mild\x1b[2J", Advice: "wait"}}
	}
	for _, c := range []struct {
		status     admin.Status
		first      string
		has, lacks []string
	}{
		{admin.Status{Healthy: true, Leader: "meta", Nodes: nodes[:1]}, "healthy", nil, []string{"NODE"}},
		{
			admin.Status{Leader: "meta", Nodes: nodes, Problems: problems(admin.ProblemUnreachable)},
			"NOT HEALTHY: worst; act",
			[]string{
				"also: mild", "leader a,", "1 of their 3 disks cannot be used", "1 of 1 disks full", "does not respond",
			},
			[]string{"all healthy", "\x1b"},
		},
		{
			admin.Status{Nodes: nodes, Problems: problems(admin.ProblemNoLeader)}, "NOT HEALTHY: worst; act",
			[]string{"no leader", "NODE"}, []string{"stripes", "files"},
		},
	} {
		var out bytes.Buffer
		if err := printStatus(&out, &c.status); err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(out.String(), c.first+"\n") {
			t.Errorf("the first line is not %q:\n%s", c.first, &out)
		}
		for _, s := range c.has {
			if !strings.Contains(out.String(), s) {
				t.Errorf("%q is missing:\n%s", s, &out)
			}
		}
		for _, s := range c.lacks {
			if strings.Contains(out.String(), s) {
				t.Errorf("%q must not be there:\n%s", s, &out)
			}
		}
	}
}
