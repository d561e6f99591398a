package e2e

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// diskNode is a node with three disks outside of its data directory.
func diskNode(t *testing.T) (n *testNode, disks []string) {
	t.Helper()
	testkit.NeedFUSE(t)
	n = newNode(t)
	for _, d := range []string{"d0", "d1", "d2"} {
		disks = append(disks, filepath.Join(n.dir, d))
		n.flags = append(n.flags, "--disk", filepath.Join(n.dir, d))
	}
	return n, disks
}

// refused runs `up` and returns why it refuses to start.
func (n *testNode) refused(flags ...string) string {
	n.t.Helper()
	args := append([]string{"up", "--data", n.data, "--mount", n.mnt}, n.flags...)
	_, stderr, code := runWakefs(n.t, append(args, flags...)...)
	if code != exitFailed {
		n.t.Fatalf("the node ended with code %d, it should refuse to start:\n%s", code, stderr)
	}
	return stderr
}

func mustMove(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
}

// layout reads the data directory's node.json.
func (n *testNode) layout() (l struct {
	Node       string      `json:"node"`
	System     fs.SystemID `json:"system"`
	SweepAfter time.Time   `json:"sweep_after"`
}) {
	n.t.Helper()
	b, err := os.ReadFile(filepath.Join(n.data, "node.json"))
	if err == nil {
		err = json.Unmarshal(b, &l)
	}
	if err != nil || !l.System.Valid() {
		n.t.Fatalf("the data directory is of file system %q, %v", l.System, err)
	}
	return l
}

// system is the ID that the data directory has.
func (n *testNode) system() string { return string(n.layout().System) }

// TestWrongDataDirectory: a mistyped --data, or one whose disk is not mounted, changes nothing on
// the disks.
func TestWrongDataDirectory(t *testing.T) {
	n, disks := diskNode(t)
	n.start()
	n.write("f", strings.Repeat("precious", 10_000))
	n.stop()
	system := n.system()
	right := n.data
	n.data += ".typo"
	output := n.refused()
	for _, want := range append([]string{system, "wakefs restore", "--wipe " + disks[1]}, disks...) {
		if !strings.Contains(output, want) {
			t.Errorf("it does not say %q:\n%s", want, output)
		}
	}
	if _, err := os.Stat(n.data); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it left something behind: %v", err)
	}
	n.data = right
	n.start()
	n.expect("f", strings.Repeat("precious", 10_000))
	n.stop()

	// The metadata alone is gone.
	mustMove(t, filepath.Join(n.data, "meta"), n.dir+"/away")
	if output := n.refused(); !strings.Contains(output, system) {
		t.Errorf("without metadata: %s", output)
	}
	// With --wipe for each disk, it starts a new file system.
	n.flags = append(n.flags, "--wipe", disks[0], "--wipe", disks[1], "--wipe", disks[2])
	n.start()
	if _, err := os.Stat(n.path("f")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the old file in a new file system: %v", err)
	}
	n.write("g", strings.Repeat("new", 20_000))
	n.stop()
	if n.system() == system {
		t.Error("the new file system has the ID of the old one")
	}
	n.start() // with the flags still there
	n.expect("g", strings.Repeat("new", 20_000))
	n.stop()
}

// TestForeignDisk: disks of two nodes are mixed up.
func TestForeignDisk(t *testing.T) {
	a, disksA := diskNode(t)
	b, disksB := diskNode(t)
	for _, n := range []*testNode{a, b} {
		n.start()
		n.write("f", strings.Repeat(n.dir, 2000))
		n.stop()
	}
	mustMove(t, disksA[1], a.dir+"/mine")
	mustMove(t, disksB[1], disksA[1])
	output := a.refused()
	for _, want := range []string{a.system(), b.system(), "--wipe " + disksA[1]} {
		if !strings.Contains(output, want) {
			t.Errorf("it does not say %q:\n%s", want, output)
		}
	}
	// Disks identify themselves, so their order and paths may change.
	mustMove(t, disksA[1], disksB[1])
	mustMove(t, a.dir+"/mine", disksA[1])
	mustMove(t, disksA[2], a.dir+"/moved")
	a.flags = []string{"--disk", a.dir + "/moved", "--disk", disksA[0], "--disk", disksA[1]}
	for _, n := range []*testNode{a, b} {
		n.start()
		n.expect("f", strings.Repeat(n.dir, 2000))
		if out := n.ok("fsck"); !strings.Contains(out, "clean") {
			t.Error(out)
		}
		n.stop()
	}
	// A copy of a disk beside the disk itself, as of a cloned machine.
	if err := os.CopyFS(a.dir+"/copy", os.DirFS(disksA[0])); err != nil {
		t.Fatal(err)
	}
	if output := a.refused("--disk", a.dir+"/copy"); !strings.Contains(output, "copies of one another") {
		t.Error(output)
	}
	// One that is forgotten on the command line.
	a.flags = a.flags[2:]
	if output := a.refused(); !strings.Contains(output, "give all of them") {
		t.Error(output)
	}
}

func TestUpWarnsOfDisksOnOneFileSystem(t *testing.T) {
	dir := t.TempDir()
	n := startNode(t, "--disk", filepath.Join(dir, "x"), "--disk", filepath.Join(dir, "y"))
	if !strings.Contains(n.log.String(), "lost together") {
		t.Error("the node says nothing of two folders on one disk")
	}
	n.stop()
}
