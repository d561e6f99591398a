//go:build upgrade

package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestUpgradeToTiers upgrades three nodes with an SSD and a hard disk each, while all of them and a
// mount write. The mount keeps the previous release. The first node is upgraded under a leader that
// does not store classes.
func TestUpgradeToTiers(t *testing.T) {
	old := buildRelease(t, newestRelease)
	var c mixedCluster
	var fast, bulk []string
	for i := range 3 {
		fast, bulk = append(fast, mountLoopDisk(t, false)), append(bulk, mountLoopDisk(t, true))
		n := newNode(t, "--disk", fast[i], "--disk", bulk[i], "--listen", testkit.Addr(t))
		if i > 0 {
			n.flags = append(n.flags, "--join", c[0].listen(), "--token", nodeToken(c[0]))
		}
		n.bin = old
		n.start()
		c = append(c, n)
	}
	c[0].allVote()
	c[0].awaitHealthy()
	client := newNode(t, "--token", strings.TrimSpace(c[0].ok("token", "add", "--all-files")), "--state", t.TempDir())
	client.at, client.bin = c[0].listen(), old
	client.start()
	files := client.writeBlocks("before")
	if on := client.disksWithNewFile("mixed", fast, bulk); on[1] == 0 {
		t.Fatalf("the release has stored a file on %d fast disks and no bulk disk", on[0])
	}

	succeed(t, os.MkdirAll(client.path("in/tally"), 0o755))
	writers := map[*testNode]*steadyWriter{}
	for i, n := range append([]*testNode{client}, c...) {
		writers[n] = &steadyWriter{n: n, prefix: fmt.Sprintf("w%d-", i)}
		writers[n].start()
		t.Cleanup(writers[n].stop)
	}
	leader := c[0].leader(c...)
	for i, n := range append(without(c, leader), leader) {
		writers[n].stop()
		n.replaceProgram()
		writers[n].start()
		n.awaitHealthy()
		for _, w := range writers {
			w.awaitProgress()
		}
		if i == 0 && n.leader(c...) != n {
			n.says(exitFailed, []string{"disk", "class", fast[slices.Index(c, n)], "fast"}, "upgrade all nodes first")
		}
	}

	for n := range writers {
		n.awaitNewFilesOn(fast, bulk)
	}
	for _, w := range writers {
		w.stop()
		for _, name := range w.names {
			if b, err := os.ReadFile(c[0].path("in/tally", name)); err != nil || string(b) != block(name) {
				t.Errorf("%s has %d bytes: %v", name, len(b), err)
			}
		}
	}
	for n := range writers {
		n.readBlocks(files)
	}
	c[0].says(exitOK, []string{"fsck"}, "clean")
}
