package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// ownDisk gives a node a disk outside of its data directory.
func (n *testNode) ownDisk() []string { return []string{"--disk", n.dir + "/disk"} }

// again starts a node anew that is let in by a token of another one.
func (n *testNode) again(by *testNode, at string) {
	n.t.Helper()
	n.flags = append(n.ownDisk(), "--listen", testkit.Addr(n.t), "--join", at, "--token", strings.TrimSpace(by.ok("token", "--role", "node")))
	n.start()
}

// passed starts a node whose metadata was given up, and checks what it says.
func (n *testNode) passed(want ...string) {
	n.t.Helper()
	_, stderr, code := n.run(append([]string{"up", "--mount", n.mnt}, n.ownDisk()...)...)
	for _, w := range want {
		if code != exitRemoved || !strings.Contains(stderr, w) {
			n.t.Errorf("exit %d, and it does not say %q:\n%s", code, w, stderr)
		}
	}
}

// trio is three nodes with a disk each, of one file system that has files, of which each bears the loss of a node.
func trio(t *testing.T, at string) (nodes []*testNode, files []string) {
	t.Helper()
	for i := range 3 {
		n := newNode(t)
		if nodes = append(nodes, n); i > 0 {
			n.again(nodes[0], at)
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

// whole checks that all nodes have all files, and that nothing is lost or listed twice.
func whole(t *testing.T, nodes []*testNode, files []string) {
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

// TestClusterRestored: the metadata of a cluster is lost. One node restores it, and the others bring their disks, with their old data directories and without.
// What has old metadata serves it no more.
func TestClusterRestored(t *testing.T) {
	t.Parallel()
	at := testkit.Addr(t)
	nodes, files := trio(t, at)
	a, b, c := nodes[0], nodes[1], nodes[2]
	backup := a.dir + "/backup"
	a.ok("backup", backup)
	a.kill()
	if err := os.RemoveAll(a.data); err != nil {
		t.Fatal(err)
	}
	restore := append([]string{"restore", backup}, a.ownDisk()...)
	if _, stderr, code := a.run(restore...); code != exitFailed || !strings.Contains(stderr, "runs, and is of this file system") {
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
		if !strings.Contains(log.String(), "waiting for a majority") {
			return errors.New(log.String())
		}
		return nil
	})
	a.passed("goes on without the metadata")
	_ = old.Process.Kill() // it does not serve anything
	_ = old.Wait()
	a.start()
	b.passed("goes on without the metadata", "--join "+at)
	b.again(a, at)
	c.again(a, at)
	whole(t, nodes, files)
	for _, n := range nodes {
		if after := n.layout().SweepAfter; time.Until(after) < 6*24*time.Hour {
			t.Errorf("strays are deleted from %v on", after)
		}
	}
}

// TestRestoredFromBefore: a backup is from before other nodes joined, who have got part of the data since. It comes back to where the backup has it.
func TestRestoredFromBefore(t *testing.T) {
	t.Parallel()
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
		n.again(a, at)
	}
	a.eventually("each node has part of every file", func() error {
		var st admin.Status
		if err := json.Unmarshal([]byte(a.ok("status", "--json")), &st); err != nil {
			return err
		}
		if len(st.Disks) != len(disks) || st.Disks[0].Shards+st.Disks[1].Shards+st.Disks[2].Shards > uint64(len(files)) {
			return fmt.Errorf("%+v", st.Disks)
		}
		return nil
	})
	a.stop() // killed, it might still have what has moved
	for _, n := range nodes {
		n.kill()
		if err := os.RemoveAll(n.data); err != nil {
			t.Fatal(err)
		}
	}
	a.ok(append([]string{"restore", backup}, alone...)...)
	a.start()
	for _, n := range nodes[1:] {
		n.again(a, at)
	}
	a.eventually("every shard is in its place", func() error {
		if out, _, code := a.run("fsck"); code != 0 {
			return errors.New(out)
		}
		return nil
	})
	whole(t, nodes, files)
}

// TestMetadataLostOfOne: a node that lost only its metadata does not vote again under the name that it had, and joins the others again with its disk.
func TestMetadataLostOfOne(t *testing.T) {
	t.Parallel()
	at := testkit.Addr(t)
	nodes, files := trio(t, at)
	a, b := nodes[0], nodes[1]
	b.kill()
	if err := os.RemoveAll(b.data + "/meta"); err != nil {
		t.Fatal(err)
	}
	if _, stderr, code := b.run(append([]string{"up"}, b.ownDisk()...)...); code != exitFailed || !strings.Contains(stderr, "is gone, and other nodes have it") {
		t.Errorf("a start without metadata: exit %d, %s", code, stderr)
	}
	b.again(a, at)
	whole(t, nodes, files)

	b.kill()
	b.start() // by the same command, whose token was used
	whole(t, nodes, files)
}

// TestRecoveredAlone: two of three nodes that vote are lost, and the third goes on alone. When the two are back, which were the majority, they do not
// go on without it, and come back with their disks.
func TestRecoveredAlone(t *testing.T) {
	t.Parallel()
	at := testkit.Addr(t)
	nodes, files := trio(t, at)
	a, b, c := nodes[0], nodes[1], nodes[2]
	c.kill()
	if _, stderr, code := c.run("recover", "--yes"); code != exitFailed || !strings.Contains(stderr, "runs, and is of this file system") {
		t.Errorf("recover beside nodes that are well: exit %d, %s", code, stderr)
	}
	a.kill()
	b.kill()
	c.ok("recover", "--yes")

	for _, n := range []*testNode{a, b} { // nobody tells them yet
		n.flags = n.flags[:4]
	}
	startAll(a, b)
	c.start()
	for _, n := range []*testNode{a, b} {
		if err := <-n.ended; err == nil || !strings.Contains(n.log.String(), "goes on without the metadata") {
			t.Errorf("a node whose metadata was given up ended with %v:\n%s", err, n.log)
		}
		n.cmd = nil
	}
	a.passed("goes on without the metadata", "--join "+c.flags[3])
	remove := []string{"node", "remove", c.nodes()[at].ID, "--lost"}
	if _, stderr, code := c.run(remove...); code != exitFailed || !strings.Contains(stderr, "--lose-files") {
		t.Errorf("giving up a disk that files need: exit %d, %s", code, stderr)
	}
	c.ok(append(remove, "--lose-files")...) // and then it is there after all
	a.again(c, c.flags[3])
	b.again(c, c.flags[3])
	whole(t, []*testNode{c, a, b}, files)
}
