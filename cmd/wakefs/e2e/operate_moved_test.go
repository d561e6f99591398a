package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestAllMoved changes the addresses of all nodes at once. Each but one is then given that one's
// address, once.
func TestAllMoved(t *testing.T) {
	nodes := threeNodes(t, testkit.Addr(t))
	nodes[0].write("f", "x")
	for _, n := range nodes {
		n.kill()
	}
	at := testkit.Addr(t)
	start := func(n *testNode, flags ...string) {
		n.flags = append([]string{"--disks", "1"}, flags...)
		n.launch()
	}
	start(nodes[2], "--listen", at)
	nodes[2].eventually("it says what it waits for", func() error {
		if _, stderr, code := runWakefs(t, "status", "--ready", "--data", nodes[2].data); code != exitNoNode ||
			!strings.Contains(stderr, "is waiting for a quorum") {
			return fmt.Errorf("exit %d: %s", code, stderr)
		}
		return nil
	})
	for _, n := range nodes[:2] { // including the founding node
		start(n, "--listen", testkit.Addr(t), "--join", at)
	}
	for _, n := range nodes {
		n.awaitReady()
	}
	for _, n := range nodes {
		n.expect("f", "x")
	}
	nodes[2].eventually("all are known by their new addresses", func() error {
		if list := nodes[2].nodes(); len(list) != len(nodes) || list[at].ID == "" {
			return fmt.Errorf("%+v", list)
		}
		return nil
	})
	nodes[2].stop()
	nodes[1].stop()
	nodes[0].stop()
}
