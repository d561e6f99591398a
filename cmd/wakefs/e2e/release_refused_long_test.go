//go:build upgrade

package e2e

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
)

// tooOld is the last release that does not work with this one.
const tooOld = withOutcomes

// refusalParts are what every refusal of that release must say.
var refusalParts = []string{"0.9.0 or earlier", wire.ThisRelease().String(), "stop all nodes, and upgrade them together"}

// exitsRefused starts a node or a mount, which must exit with a refusal of the release tooOld.
func (n *testNode) exitsRefused() {
	n.t.Helper()
	n.launch()
	select {
	case err := <-n.ended:
		n.cmd = nil
		for _, part := range refusalParts {
			if err == nil || !strings.Contains(n.log.String(), part) {
				n.t.Fatalf("it ends with %v, and must say %q:\n%s", err, part, n.log)
			}
		}
		n.t.Logf("%s", n.log)
	case <-time.After(timeout):
		n.t.Fatalf("it is not refused:\n%s", n.log)
	}
}

// TestTooOldClusterIsUpgradedTogether tries a rolling upgrade, and then follows the advice.
// One node is forgotten at first.
func TestTooOldClusterIsUpgradedTogether(t *testing.T) {
	old, current := buildRelease(t, tooOld), os.Getenv("WAKEFS_BIN")
	var nodes []*testNode
	for i := range 3 {
		n := newNode(t, "--disks", "1", "--listen", testkit.Addr(t))
		if i > 0 {
			n.flags = append(n.flags, "--join", nodes[0].listen(), "--token", nodeToken(nodes[0]))
		}
		n.bin = old
		n.start()
		nodes = append(nodes, n)
	}
	first, forgotten := nodes[0], nodes[2]
	first.eventually("all nodes vote", func() error {
		list := produce(t, ".", old, "node", "list", "--data", first.data)
		if strings.Count(list, "votes") < 2 {
			return errors.New(list)
		}
		return nil
	})
	files := first.writeBlocks("old")

	first.says(exitFailed, []string{"status"}, refusalParts...)
	mount := newNode(t)
	mount.at = first.data
	mount.exitsRefused()
	first.stop()
	first.bin = current
	first.exitsRefused()
	nodes[1].readBlocks(files)

	for _, n := range nodes[1:] {
		n.stop()
	}
	for _, n := range nodes[:2] {
		n.bin = current
		n.launch()
	}
	for _, n := range nodes[:2] {
		n.awaitReady()
	}
	forgotten.exitsRefused()
	first.eventually("a node has logged the refusal", func() error {
		if !strings.Contains(first.log.String()+nodes[1].log.String(), refusalParts[0]) {
			return errors.New("neither has")
		}
		return nil
	})

	forgotten.bin = current
	forgotten.start()
	forgotten.awaitHealthy()
	forgotten.readBlocks(files)
	forgotten.ok("fsck")
}

// nodeToken returns a token for a node, by the program that n runs.
func nodeToken(n *testNode) string {
	return strings.TrimSpace(produce(n.t, ".", n.bin, "token", "add", "--role", "node", "--data", n.data))
}

// TestTooOldNodeJoinsOrIsJoined also checks that the same command works after the upgrade.
func TestTooOldNodeJoinsOrIsJoined(t *testing.T) {
	old := buildRelease(t, tooOld)
	for name, outdated := range map[string]int{"is joined": 0, "joins": 1} {
		t.Run(name, func(t *testing.T) {
			nodes := []*testNode{
				newNode(t, "--disks", "1", "--listen", testkit.Addr(t)), newNode(t, "--disks", "1", "--listen", testkit.Addr(t)),
			}
			first, second := nodes[0], nodes[1]
			current := first.bin
			nodes[outdated].bin = old
			first.start()
			second.flags = append(second.flags, "--join", first.listen(), "--token", nodeToken(first))
			second.exitsRefused()
			files := first.writeBlocks("alone")

			first.stop()
			nodes[outdated].bin = current
			first.start()
			second.start()
			second.readBlocks(files)
			second.ok("fsck")
		})
	}
}

// TestTooOldNodeShowsInTheStatus starts this version beside a node of each earlier release.
func TestTooOldNodeShowsInTheStatus(t *testing.T) {
	first := newNode(t, "--disks", "1", "--listen", testkit.Addr(t))
	first.bin = buildRelease(t, newestRelease)
	first.start()
	joining := func() *testNode {
		return newNode(t, "--disks", "1", "--listen", testkit.Addr(t), "--join", first.listen(), "--token", nodeToken(first))
	}

	outdated := joining()
	outdated.bin = buildRelease(t, tooOld)
	outdated.start()
	first.ok("node", "far", outdated.listen()) // so that it never leads

	current := joining()
	current.start()
	t.Log(current.says(exitOK, []string{"status"}, refusalParts...))
}
