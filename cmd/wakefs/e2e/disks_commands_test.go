package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// clusterDisks returns what `wakefs disk list` prints, by path.
func (n *testNode) clusterDisks() map[string]admin.ClusterDisk {
	n.t.Helper()
	var list []admin.ClusterDisk
	if err := json.Unmarshal([]byte(n.ok("disk", "list", "--json")), &list); err != nil {
		n.t.Fatal(err)
	}
	byPath := map[string]admin.ClusterDisk{}
	for _, d := range list {
		byPath[d.Path] = d
	}
	return byPath
}

// writeBlocks writes files that are too large to be inline, and returns their names.
func (n *testNode) writeBlocks(prefix string) (names []string) {
	n.t.Helper()
	for i := range 12 {
		names = append(names, fmt.Sprint(prefix, i))
		n.write(names[i], block(names[i]))
	}
	return names
}

// readBlocks checks the files of writeBlocks, at once.
func (n *testNode) readBlocks(names []string) {
	n.t.Helper()
	for _, name := range names {
		b, err := os.ReadFile(n.path(name))
		if err != nil || string(b) != block(name) {
			n.t.Fatalf("%s has %d bytes, %v", name, len(b), err)
		}
	}
}

// destroy deletes the folders of disks.
func destroy(t *testing.T, disks ...string) {
	t.Helper()
	for _, d := range disks {
		mustMove(t, d, d+".gone") // at once, while a node may be writing
		testkit.RemoveInUse(t, d+".gone")
	}
}

// checkReleased fails if the node has a file open that would keep a disk from being unmounted.
func (n *testNode) checkReleased(disk string) {
	n.t.Helper()
	open, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.cmd.Process.Pid))
	if err != nil {
		n.t.Fatal(err)
	}
	for _, fd := range open {
		if to, _ := os.Readlink(fd); strings.HasPrefix(to+"/", disk+"/") {
			n.t.Errorf("the node still has %s open", to)
		}
	}
}

// TestDiskJourney changes all disks of a node that always starts with its first flags. In the end
// the files must be there without any of the first disks, and without one of the new ones.
func TestDiskJourney(t *testing.T) {
	detectRaces(t)
	n, old := diskNode(t)
	added, other := n.dir+"/added", n.dir+"/other"
	n.start()
	files := n.writeBlocks("first")
	n.stop()
	n.start() // now the disks have copies of the metadata

	n.says(exitOK, []string{"disk", "add", added}, "is now disk 4")
	n.says(exitOK, []string{"disk", "remove", old[0]}, "can be taken out")
	n.checkReleased(old[0])
	destroy(t, old[0])
	files = append(files, n.writeBlocks("second")...)

	// A removal goes on after a crash.
	n.ok("disk", "replace", old[1], other, "--wait=false")
	n.kill()
	n.start()
	n.eventually("the removal has ended", func() error {
		if _, listed := n.clusterDisks()[old[1]]; listed {
			return errors.New("the disk is still listed")
		}
		return nil
	})
	destroy(t, old[1])

	// The last of the first disks fails, and the status names the cure.
	destroy(t, old[2])
	n.eventually("the status names the command", func() error {
		n.write("probe", block("probe"))
		problems := n.status().Problems
		names := func(p admin.Problem) bool { return strings.Contains(p.Advice, "`wakefs disk replace 3 ") }
		if !slices.ContainsFunc(problems, names) || !strings.Contains(n.log.String(), "wakefs disk replace 3") {
			return fmt.Errorf("the problems are %v", problems)
		}
		return nil
	})
	var r admin.DiskReplacement
	err := json.Unmarshal([]byte(n.ok("disk", "replace", "3", "--json")), &r)
	if err != nil || r.Old.State != admin.DiskRemoved || r.New.Path != old[2] {
		t.Fatalf("%+v, %v", r, err)
	}

	n.stop()
	destroy(t, added)
	n.start()
	n.readBlocks(files)
	for _, d := range old[:2] {
		if _, err := os.Stat(d); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the start has made the removed disk %s again: %v", d, err)
		}
	}
}

// TestDiskRefusals tries what would lose files or protection, and folders that are no disks.
func TestDiskRefusals(t *testing.T) {
	n, disks := diskNode(t)
	n.start()
	files := n.writeBlocks("f")
	foreign := startNode(t, "--disks", "1")
	foreign.stop()
	for path, want := range map[string]string{
		disks[0]: "is disk 1 already", disks[0] + "/below": "contain one another", n.path("disk"): "below the mount point",
		n.dir + "/no/such": "is the disk mounted", n.data: "is not empty", foreign.data + "/disks/0": "another file system",
	} {
		n.says(exitFailed, []string{"disk", "add", path}, want)
	}
	n.says(exitFailed, []string{"disk", "remove", "9"}, "no disk has this ID")
	n.says(exitFailed, []string{"disk", "replace", "1"}, "it is still in")

	n.stop()
	mustMove(t, disks[0], disks[0]+".away")
	mustMove(t, disks[1], disks[1]+".away")
	n.start()
	n.says(exitFailed, []string{"disk", "remove", "1"}, "--lose-files")
	n.says(exitFailed, []string{"disk", "replace", "1"}, "--lose-files")
	n.says(exitFailed, []string{"disk", "replace", "1", n.dir + "/new"}, "--lose-files")
	n.says(exitFailed, []string{"disk", "add", disks[1] + ".away"}, "has not been removed")

	// A disk that was given up by mistake can be taken back.
	n.ok("disk", "remove", "1", "--lose-files", "--wait=false")
	n.says(exitFailed, []string{"disk", "remove", "1", "--lose-files"}, "other disks that have failed")
	n.says(exitFailed, []string{"disk", "remove", "3"}, "--less-protection")
	n.says(exitOK, []string{"disk", "add", disks[0] + ".away"}, "is now disk 1")
	for _, name := range files {
		n.expect(name, block(name))
	}
}

// TestOnlyDiskOfAnotherNode replaces a disk through a node that does not have it. The files must
// then be on the new disk, which is all that remains.
func TestOnlyDiskOfAnotherNode(t *testing.T) {
	first, second, at := newNode(t), newNode(t), testkit.Addr(t)
	first.flags = append(first.ownDisk(), "--listen", at)
	first.start()
	second.rejoin(first, at)
	first.spread(2)
	files := first.writeBlocks("f")
	disk := fmt.Sprint(first.clusterDisks()[second.dir+"/disk"].ID)
	first.says(exitFailed, []string{"disk", "remove", disk}, "no disk left")
	first.ok("disk", "replace", disk, second.dir+"/new")

	second.stop()
	first.says(exitFailed, []string{"disk", "add", second.dir + "/more", "--node", second.flags[3]}, "does not respond")
	first.stop()
	destroy(t, first.dir+"/disk", second.dir+"/disk")
	startAll(first, second)
	second.readBlocks(files)
}
