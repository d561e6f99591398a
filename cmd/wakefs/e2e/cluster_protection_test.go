package e2e

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

func (n *testNode) protect(flags ...string) (a admin.ProtectAnswer) {
	n.t.Helper()
	out := n.ok(append([]string{"protect", "--json"}, flags...)...)
	if err := json.Unmarshal([]byte(out), &a); err != nil {
		n.t.Fatal(err)
	}
	return a
}

// TestTwoNodesOfSixDie writes a file on one node, asks for two failures, and adds five nodes. Once
// the status is healthy, it kills the first node and another voter.
func TestTwoNodesOfSixDie(t *testing.T) {
	at := testkit.Addr(t)
	nodes := []*testNode{startNode(t, "--disks", "3", "--listen", at)}
	first := nodes[0]
	first.write("old", block("old"))
	for _, flags := range [][]string{{"--failures", "3"}, {"--failures", "0"}, {"--against", "rack"}} {
		if _, stderr, code := first.run(append([]string{"protect"}, flags...)...); code != exitUsage {
			t.Errorf("protect %v: exit %d: %s", flags, code, stderr)
		}
	}
	if a := first.protect("--failures", "2", "--dry-run"); a.ToMove == 0 || a.Capacity >= first.protect().Capacity {
		t.Errorf("a dry run for two failures: %+v", a)
	}
	if a := first.protect(); a.Failures != 1 {
		t.Errorf("after the dry run: %+v", a)
	}
	first.protect("--failures", "2")
	for range 5 {
		nodes = append(nodes, first.join(at))
	}
	first.awaitHealthy()
	dead := []*testNode{first}
	roles := first.nodes()
	for _, n := range nodes[1:] {
		role := roles[n.listen()].Metadata
		if len(dead) < 2 && (role == admin.MetaVotes || role == admin.MetaLeads) {
			dead = append(dead, n)
		}
	}
	left := without(nodes[1:], dead[1])
	for _, n := range dead {
		n.kill()
	}
	left[0].expect("old", block("old"))
	left[0].write("new", block("new"))
	left[1].expect("new", block("new"))
}

// TestZoneDies has three zones, of which one has three of the five nodes. Both the data and the
// quorum must survive its loss.
func TestZoneDies(t *testing.T) {
	at := testkit.Addr(t)
	first := startNode(t, "--disks", "1", "--listen", at, "--zone", "a")
	large := []*testNode{first, first.join(at, "--zone", "a"), first.join(at, "--zone", "a")}
	first.write("f", block("f"))
	first.protect("--against", "zone")
	b := first.join(at, "--zone", "b")
	first.join(at, "--zone", "c")
	b.awaitHealthy()
	for _, n := range large {
		n.kill()
	}
	b.expect("f", block("f"))
}

// TestReplaceDisksAsksOtherNodes starts a node with an empty disk while another node is dead.
func TestReplaceDisksAsksOtherNodes(t *testing.T) {
	nodes, files := threeNodesWithFiles(t, testkit.Addr(t))
	nodes[2].kill()
	n := nodes[1]
	n.stop()
	disk := n.dir + "/disk"
	mustMove(t, disk, disk+".away")
	if err := os.Mkdir(disk, 0o755); err != nil {
		t.Fatal(err)
	}
	if output := n.refused("--replace-disks"); !strings.Contains(output, "as are 1 of other nodes") {
		t.Errorf("it says:\n%s", output)
	}
	if err := os.RemoveAll(disk); err != nil {
		t.Fatal(err)
	}
	mustMove(t, disk+".away", disk)
	n.start()
	n.expect(files[0], block(files[0]))
}

func TestZoneIsRemembered(t *testing.T) {
	n := newNode(t)
	for _, start := range []struct{ flags, want string }{
		{"--zone a", "a"}, {"", "a"}, {"--zone b", "b"}, {"--zone .", ""},
	} {
		n.flags = strings.Fields(start.flags)
		n.start()
		if got := jsonOf[[]admin.Node](n, "node", "list")[0].Zone; got != start.want {
			t.Errorf("after a start with %q, the zone is %q, want %q", start.flags, got, start.want)
		}
		n.stop()
	}
}

func TestDrainEndsDespiteLostData(t *testing.T) {
	at := testkit.Addr(t)
	n, disks := diskNode(t)
	n.start()
	n.write("lost", randomText(1, 1<<20))
	n.stop()
	n.flags = append(n.flags, "--listen", at, "--replace-disks")
	for _, d := range disks[1:] {
		mustMove(t, d, d+".away")
		n.flags = append(n.flags, "--wipe", d)
	}
	n.start()
	files := n.writeBlocks("f")

	other := n.join(at)
	n.says(exitOK, []string{"node", "drain", at}, "is drained")
	n.stop()
	for _, d := range disks {
		mustMove(t, d, d+".drained")
	}
	n.start()
	other.readBlocks(files)
}
