package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// imageTo copies a stopped node's data directory and disk, as an image of its machine does.
func (n *testNode) imageTo(to *testNode) {
	n.t.Helper()
	if err := errors.Join(os.RemoveAll(to.data), os.RemoveAll(to.dir+"/disk")); err != nil {
		n.t.Fatal(err)
	}
	if out, err := exec.Command("cp", "-a", n.data, n.dir+"/disk", to.dir).CombinedOutput(); err != nil {
		n.t.Fatalf("cp: %v\n%s", err, out)
	}
}

// refusedToStart starts a node that must exit as fenced.
func (n *testNode) refusedToStart(want string) {
	n.t.Helper()
	_, stderr, code := n.run(append([]string{"up"}, n.flags...)...)
	if code != exitRemoved || !strings.Contains(stderr, want) {
		n.t.Fatalf("exit %d, want %d and %q:\n%s", code, exitRemoved, want, stderr)
	}
}

// TestCloneIsRefused: whichever of two copies of a node starts second is refused.
func TestCloneIsRefused(t *testing.T) {
	nodes, files := threeNodesWithFiles(t, testkit.Addr(t))
	nodes[0].waitForReplicas(3)
	original, clone := nodes[2], newNode(t)
	clone.flags = append(clone.ownDisk(), "--listen", testkit.Addr(t))
	original.stop()
	original.imageTo(clone)

	original.start()
	clone.refusedToStart("one of the two machines is a clone")
	original.stop()
	clone.start() // the node has moved
	original.refusedToStart("one of the two machines is a clone")
	checkIntact(t, []*testNode{nodes[0], nodes[1], clone}, files)
}

// TestRolledBackNodeRebuildsShards checks that the repair needs neither a read nor fsck --repair.
func TestRolledBackNodeRebuildsShards(t *testing.T) {
	nodes, files := threeNodesWithFiles(t, testkit.Addr(t))
	nodes[0].waitForReplicas(3)
	n, image := nodes[2], newNode(t)
	n.stop()
	n.imageTo(image)
	n.start()
	for before := n.status().Disks[0].Shards; n.status().Disks[0].Shards < before+5; {
		files = append(files, fmt.Sprint("later", len(files)))
		n.write(files[len(files)-1], block(files[len(files)-1]))
	}
	n.kill()
	image.imageTo(n)
	n.start()
	n.eventually("all shards are back", func() error {
		if out, stderr, code := n.run("fsck"); code != exitOK {
			return errors.New(out + stderr)
		}
		return nil
	})
	if !strings.Contains(n.log.String(), "shards are missing from this node's disks") {
		t.Errorf("the node does not say that shards were absent:\n%s", n.log)
	}
	checkIntact(t, nodes, files)
}

// TestRolledBackVoterIsRefused follows the advice of the refusal, and gets all files back.
func TestRolledBackVoterIsRefused(t *testing.T) {
	voter, other, image := newNode(t), newNode(t), newNode(t)
	at := testkit.Addr(t)
	voter.flags = append(voter.ownDisk(), "--listen", at)
	voter.start()
	other.rejoin(voter, at)
	voter.spread(2)
	voter.stop()
	voter.imageTo(image)
	voter.start()
	voter.write("later", block("later"))
	voter.waitForReplicas(2)
	voter.kill()
	image.imageTo(voter)
	voter.refusedToStart("is older than the copy at " + other.flags[3])

	other.kill()
	if out := other.ok("recover"); !strings.Contains(out, "This node's latest change is from") {
		t.Errorf("recover does not say how old the metadata is:\n%s", out)
	}
	other.ok("recover", "--yes")
	other.flags = other.flags[:4] // without --join
	other.start()
	voter.rejoin(other, other.flags[3])
	for _, n := range []*testNode{voter, other} {
		n.expect("later", block("later"))
	}
}

// TestRefusalDeletesNoKeys restores the first of two machines to before the second joined, so that
// it refuses the only node that has the newer files. The test follows the advice, and gets them.
func TestRefusalDeletesNoKeys(t *testing.T) {
	first, second, image, at := newNode(t), newNode(t), newNode(t), testkit.Addr(t)
	first.flags = append(first.ownDisk(), "--listen", at)
	first.start()
	first.ok("token", "add", "--all-files") // which stores the keys
	first.stop()
	first.imageTo(image)
	first.start()
	second.rejoin(first, at)
	first.spread(2)
	second.write("later", block("later"))
	first.waitForReplicas(2)
	first.kill()
	second.kill()
	image.imageTo(first)
	first.start()
	second.refusedToStart("they may have the only copy")
	keys, err := os.ReadFile(second.data + "/trust.json")
	if err != nil || strings.Contains(string(keys), `"removed"`) {
		t.Fatalf("the keys were deleted (%v)", err)
	}

	first.stop()
	second.ok("recover", "--yes")
	second.flags = second.flags[:4] // without --join
	second.start()
	second.expect("later", block("later"))
}
