package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// ownDisk gives a node a disk outside of its data directory.
func (n *testNode) ownDisk() []string { return []string{"--disk", n.dir + "/disk"} }

// rejoin restarts a node with a new token from another node.
func (n *testNode) rejoin(by *testNode, at string) {
	n.t.Helper()
	n.flags = append(n.ownDisk(), "--listen", testkit.Addr(n.t), "--join", at, "--token",
		strings.TrimSpace(by.ok("token", "--role", "node")))
	n.start()
}

// expectFenced starts a node whose metadata was abandoned, and checks its refusal.
func (n *testNode) expectFenced(want ...string) {
	n.t.Helper()
	_, stderr, code := n.run(append([]string{"up", "--mount", n.mnt}, n.ownDisk()...)...)
	for _, w := range want {
		if code != exitRemoved || !strings.Contains(stderr, w) {
			n.t.Errorf("exit %d, and it does not say %q:\n%s", code, w, stderr)
		}
	}
}

// threeNodesWithFiles starts three nodes with one disk each, and writes files that survive the loss
// of any of them.
func threeNodesWithFiles(t *testing.T, at string) (nodes []*testNode, files []string) {
	t.Helper()
	for i := range 3 {
		n := newNode(t)
		nodes = append(nodes, n)
		if i > 0 {
			n.rejoin(nodes[0], at)
			continue
		}
		n.flags = append(n.ownDisk(), "--listen", at)
		n.start()
	}
	nodes[0].spread(3)
	nodes[0].allVote()
	for i, n := range nodes {
		name := strings.Repeat("f", i+1)
		n.write(name, block(name))
		files = append(files, name)
	}
	return nodes, files
}

// checkIntact checks that all nodes have all files, and that nothing is lost or listed twice.
func checkIntact(t *testing.T, nodes []*testNode, files []string) {
	t.Helper()
	for _, n := range nodes {
		for _, name := range files {
			n.expect(name, block(name))
		}
	}
	if out := nodes[0].ok("fsck"); !strings.Contains(out, "clean") {
		t.Error(out)
	}
	if out := nodes[0].ok("node", "list", "--json"); strings.Count(out, `"id"`) != len(nodes) {
		t.Errorf("the list has others than the %d nodes:\n%s", len(nodes), out)
	}
}

// TestClusterRestored loses the metadata of a cluster. One node restores it, and the others rejoin
// with their disks, with and without their old data directories. Old metadata must be fenced.
func TestClusterRestored(t *testing.T) {
	at := testkit.Addr(t)
	nodes, files := threeNodesWithFiles(t, at)
	a, b, c := nodes[0], nodes[1], nodes[2]
	backup := a.dir + "/backup"
	a.ok("backup", backup)
	a.kill()
	if err := os.RemoveAll(a.data); err != nil {
		t.Fatal(err)
	}
	restore := append([]string{"restore", backup}, a.ownDisk()...)
	if _, stderr, code := a.run(restore...); code != exitFailed ||
		!strings.Contains(stderr, "is running and belongs to this file system") {
		t.Errorf("restore beside nodes that have the metadata: exit %d, %s", code, stderr)
	}
	b.kill()
	c.kill()
	if err := os.RemoveAll(c.data); err != nil {
		t.Fatal(err)
	}
	if out := a.ok(restore...); !strings.Contains(out, "--join "+at) {
		t.Errorf("restore does not say how the others come back:\n%s", out)
	}
	old, log := wakefsCommand(t.Context(), append([]string{"up", "--data", b.data}, b.ownDisk()...)...), &logBuffer{}
	old.Stderr = log
	if err := old.Start(); err != nil {
		t.Fatal(err)
	}
	a.eventually("the second node waits for the first", func() error {
		if !strings.Contains(log.String(), "waiting for a quorum") {
			return errors.New(log.String())
		}
		return nil
	})
	a.expectFenced("is fenced")
	_ = old.Process.Kill() // it does not serve anything
	_ = old.Wait()
	a.start()
	b.expectFenced("is fenced", "--join "+at)
	b.rejoin(a, at)
	c.rejoin(a, at)
	checkIntact(t, nodes, files)
	for _, n := range nodes {
		if after := n.layout().SweepAfter; time.Until(after) < 6*24*time.Hour {
			t.Errorf("strays are deleted from %v on", after)
		}
	}
}

// TestRestoredFromBefore restores a backup from before other nodes joined. The shards that have
// moved to them since must return to where the backup expects them.
func TestRestoredFromBefore(t *testing.T) {
	at := testkit.Addr(t)
	a, disks := diskNode(t)
	alone := append([]string(nil), a.flags...)
	a.flags = append(a.flags, "--listen", at)
	a.start()
	files := []string{"f", "ff", "fff", "ffff"}
	for _, name := range files {
		a.write(name, block(name))
	}
	backup := a.dir + "/backup"
	a.ok("backup", backup)
	nodes := []*testNode{a, newNode(t), newNode(t)}
	for _, n := range nodes[1:] {
		n.rejoin(a, at)
	}
	a.eventually("each node has part of every file", func() error {
		var st admin.Status
		if err := json.Unmarshal([]byte(a.printedStatus("--json")), &st); err != nil {
			return err
		}
		if len(st.Disks) != len(disks) || st.Disks[0].Shards+st.Disks[1].Shards+st.Disks[2].Shards > uint64(len(files)) {
			return fmt.Errorf("%+v", st.Disks)
		}
		return nil
	})
	a.stop() // after a kill it might still hold the moved shards
	for _, n := range nodes {
		n.kill()
		if err := os.RemoveAll(n.data); err != nil {
			t.Fatal(err)
		}
	}
	a.ok(append([]string{"restore", backup}, alone...)...)
	a.start()
	for _, n := range nodes[1:] {
		n.rejoin(a, at)
	}
	a.eventually("every shard is in its place", func() error {
		if out, _, code := a.run("fsck"); code != 0 {
			return errors.New(out)
		}
		return nil
	})
	checkIntact(t, nodes, files)
}

// TestMetadataLostOfOne checks that a node that lost its metadata does not vote under its old name,
// and can rejoin with its disk.
func TestMetadataLostOfOne(t *testing.T) {
	at := testkit.Addr(t)
	nodes, files := threeNodesWithFiles(t, at)
	a, b := nodes[0], nodes[1]
	b.kill()
	if err := os.RemoveAll(b.data + "/meta"); err != nil {
		t.Fatal(err)
	}
	if _, stderr, code := b.run(append([]string{"up"}, b.ownDisk()...)...); code != exitFailed ||
		!strings.Contains(stderr, "is missing, but other nodes have replicas") {
		t.Errorf("a start without metadata: exit %d, %s", code, stderr)
	}
	b.rejoin(a, at)
	checkIntact(t, nodes, files)

	b.kill()
	b.start() // with the same, already used token
	checkIntact(t, nodes, files)
}

// TestRecoveredAlone recovers the last of three voters. When the other two return, they are fenced
// although they form a quorum, and can rejoin with their disks.
func TestRecoveredAlone(t *testing.T) {
	at := testkit.Addr(t)
	nodes, files := threeNodesWithFiles(t, at)
	a, b, c := nodes[0], nodes[1], nodes[2]
	c.waitForReplicas(3) // a and b are a quorum, so even c's own write may be missing from c's log
	c.kill()
	if _, stderr, code := c.run("recover", "--yes"); code != exitFailed ||
		!strings.Contains(stderr, "is running and belongs to this file system") {
		t.Errorf("recover beside nodes that are healthy: exit %d, %s", code, stderr)
	}
	a.kill()
	b.kill()
	c.ok("recover", "--yes")

	for _, n := range []*testNode{a, b} { // they cannot know of the recovery yet
		n.flags = n.flags[:4]
	}
	startAll(a, b)
	c.start()
	for _, n := range []*testNode{a, b} {
		if err := <-n.ended; err == nil || !strings.Contains(n.log.String(), "is fenced") {
			t.Errorf("a node whose metadata was given up ended with %v:\n%s", err, n.log)
		}
		n.cmd = nil
	}
	a.expectFenced("is fenced", "--join "+c.flags[3])
	remove := []string{"node", "remove", c.nodes()[at].ID, "--lost"}
	if _, stderr, code := c.run(remove...); code != exitFailed || !strings.Contains(stderr, "--lose-files") {
		t.Errorf("giving up a disk that files need: exit %d, %s", code, stderr)
	}
	c.ok(append(remove, "--lose-files")...) // the disk returns after all, below
	a.rejoin(c, c.flags[3])
	b.rejoin(c, c.flags[3])
	checkIntact(t, []*testNode{c, a, b}, files)
}

// logEnd returns the term and the index that `wakefs recover` prints for a stopped node.
func (n *testNode) logEnd() []uint64 {
	n.t.Helper()
	out := n.ok("recover")
	_, position, _ := strings.Cut(out, "Its log ends at ")
	var term, index uint64
	if _, err := fmt.Sscanf(position, "term %d, index %d.", &term, &index); err != nil {
		n.t.Fatalf("recover does not say where the log ends (%v):\n%s", err, out)
	}
	return []uint64{term, index}
}

// TestRecoverShowsNewestReplica has two replicas that are one file apart. The advice of recover
// must lead to the one with that file, although its node was killed right after the close.
func TestRecoverShowsNewestReplica(t *testing.T) {
	nodes, files := threeNodesWithFiles(t, testkit.Addr(t))
	lost, behind, newest := nodes[0], nodes[1], nodes[2]
	behind.kill()
	newest.write("last", "acknowledged") // no quorum is left without newest
	newest.kill()
	lost.kill()
	end := newest.logEnd()
	if other := behind.logEnd(); slices.Compare(other, end) >= 0 {
		t.Fatalf("the log without the last file ends at %v, and the one with it at %v", other, end)
	}
	newest.ok("recover", "--yes")
	if after := newest.logEnd(); !slices.Equal(after, end) {
		t.Errorf("the log ended at %v, but the raft snapshot that replaced it at %v", end, after)
	}
	newest.start()
	behind.rejoin(newest, newest.flags[3])
	behind.expect("last", "acknowledged")
	for _, name := range files {
		behind.expect(name, block(name))
	}
}
