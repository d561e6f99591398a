package e2e

import (
	"encoding/json"
	"math"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestExplain checks that disks and nodes are found by name, and that the terms multiply to the
// score.
func TestExplain(t *testing.T) {
	n := startNode(t, "--disks", "2")
	explain := func(what string) (list []admin.Explained) {
		t.Helper()
		if err := json.Unmarshal([]byte(n.ok("explain", what, "--json")), &list); err != nil {
			t.Fatal(err)
		}
		return list
	}
	disk := explain("2")
	if len(disk) != 1 || disk[0].ID != 2 || disk[0].State != admin.DiskOK || len(disk[0].Terms) != 8 || disk[0].Free == 0 {
		t.Fatalf("disk 2: %+v", disk)
	}
	product := 100.0
	for _, term := range disk[0].Terms {
		product *= term.Worth
		if (term.Worth < 0.9) != (term.Help != "") {
			t.Errorf("what helps a term: %+v", term)
		}
	}
	if math.Abs(product-disk[0].Score) > 1e-9 || product <= 0 {
		t.Errorf("the terms make %v, the score is %v", product, disk[0].Score)
	}
	for _, name := range []string{disk[0].Node, disk[0].NodeID} {
		if all := explain(name); len(all) != 2 || all[0].NodeID != all[1].NodeID {
			t.Errorf("%s: %+v", name, all)
		}
	}
	if _, out, code := n.run("explain", "nobody"); code != exitFailed {
		t.Errorf("nobody: exit code %d, %s", code, out)
	}
}
