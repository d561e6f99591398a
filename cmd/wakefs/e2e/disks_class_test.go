package e2e

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// mountLoopDisk returns a folder on a loop device of its own, with the given flag rotational.
func mountLoopDisk(t *testing.T, rotates bool) string {
	t.Helper()
	testkit.NeedRoot(t)
	dir := t.TempDir()
	sh := func(script string) string {
		t.Helper()
		out, err := exec.Command("sh", "-ec", "cd "+dir+"; "+script).CombinedOutput()
		if err != nil {
			t.Skipf("this machine cannot make a loop device: %v: %s", err, out)
		}
		return strings.TrimSpace(string(out))
	}
	sh("truncate -s 1G img; mkfs.ext4 -q -O ^has_journal img; mkdir disk; mount -o loop img disk")
	t.Cleanup(func() { sh("umount -l disk") })

	flag := filepath.Join("/sys/block", filepath.Base(sh("losetup -n -O NAME -j img")), "queue/rotational")
	before := sh("cat " + flag)
	sh(fmt.Sprintf("echo %d >%s", map[bool]int{true: 1}[rotates], flag))
	t.Cleanup(func() { sh("echo " + before + " >" + flag) }) // the device outlives its file
	return filepath.Join(dir, "disk/wakefs")
}

// disksWithNewFile writes a file, and counts the disks whose segments then have some of its bytes.
func (n *testNode) disksWithNewFile(name string, sets ...[]string) (counts []int) {
	n.t.Helper()
	mark := "the content of " + name + "."
	n.write(name, strings.Repeat(mark, 10_000))
	for _, folders := range sets {
		count := 0
		for _, folder := range folders {
			segments, err := filepath.Glob(folder + "/*.seg")
			succeed(n.t, err)
			for _, segment := range segments {
				if b, _ := os.ReadFile(segment); bytes.Contains(b, []byte(mark)) { // a segment may be gone
					count++
					break
				}
			}
		}
		counts = append(counts, count)
	}
	return counts
}

// awaitNewFilesOn waits until ten new files in a row are stored only on the first disks.
func (n *testNode) awaitNewFilesOn(fast, bulk []string) {
	n.t.Helper()
	n.eventually("new files go to the fast disks", func() error {
		for range 10 {
			if on := n.disksWithNewFile(rand.Text(), fast, bulk); on[0] < 2 || on[1] > 0 {
				return fmt.Errorf("a file is on %d fast and %d bulk disks", on[0], on[1])
			}
		}
		return nil
	})
}

// TestClassesOfRealDevices reads the classes from the kernel, and overrides them in both ways.
func TestClassesOfRealDevices(t *testing.T) {
	ssd1, ssd2, hard1, hard2 := mountLoopDisk(t, false), mountLoopDisk(t, false), mountLoopDisk(t, true), mountLoopDisk(t, true)
	n := startNode(t, "--disk", ssd1, "--disk", hard1, "--disk", hard2, "--metrics", "127.0.0.1:0")
	expect := func(classes ...string) {
		t.Helper()
		listed := n.clusterDisks()
		for i, class := range classes {
			if d := listed[[]string{ssd1, hard1, hard2, ssd2}[i]]; d.Class != class {
				t.Errorf("%+v should be %s", d, class)
			}
		}
	}
	expect("fast", "bulk", "bulk")
	n.says(exitOK, []string{"status"}, "not in use", "1 more fast disk")

	n.ok("disk", "add", ssd2)
	expect("fast", "bulk", "bulk", "fast")
	n.awaitNewFilesOn([]string{ssd1, ssd2}, []string{hard1, hard2})
	n.says(exitOK, []string{"status"}, "tiers       fast ", ", bulk 0 % of")
	if _, body := n.get("/metrics"); !strings.Contains(body, `wakefs_tier_used_bytes{class="bulk"}`) {
		t.Error("the metrics lack the tiers")
	}

	n.ok("disk", "class", ssd1, "bulk")
	n.ok("disk", "class", hard1, "fast")
	n.stop()
	n.start()
	expect("bulk", "fast", "bulk", "fast")
	n.awaitNewFilesOn([]string{hard1, ssd2}, []string{ssd1, hard2})

	n.stop()
	n.flags = append(n.flags, "--disk-class", "fast")
	n.start()
	expect("fast", "fast", "fast", "fast")
	n.says(exitFailed, []string{"disk", "class", hard1, "bulk"}, "--disk-class fast")
	if out := n.ok("status"); strings.Contains(out, "\ntiers") {
		t.Errorf("one class has tiers:\n%s", out)
	}
}
